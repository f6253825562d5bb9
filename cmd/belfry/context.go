package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

func contextCommand(c *client) *cobra.Command {
	cmd := noun("context", "Name clusters, and choose the one that commands are for",
		contextAdd(c), contextUse(c), contextList(c), contextShow(c), contextRemove(c))
	cmd.Long = "Name clusters, and choose the one that commands are for.\n\n" +
		"The chosen context counts where neither flags nor the environment name a cluster; --context\n" +
		"names another one for a single command. A context keeps the addresses of brokers and of a console,\n" +
		"and the paths of the files with the client's properties, the token and the authority, not what is in them."
	return cmd
}

// contextName is what a name looks like, so that it needs no quotes in a shell.
var contextName = regexp.MustCompile(`^[\pL\pN][\pL\pN._@:-]*$`)

func contextAdd(c *client) *cobra.Command {
	var api apiPlace
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Name a cluster", Args: exactly(1, "one name"),
		Long: "Name a cluster: that of --bootstrap-server, or of bootstrap.servers in the file of --command-config.\n" +
			"--console, --token-file and --ca-file are for the commands that use the management API.",
		Example: "  belfry context add prod --bootstrap-server kafka-1:9093 --command-config client.properties\n" +
			"  belfry context add local --bootstrap-server 127.0.0.1:9092",
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
			if !contextName.MatchString(name) {
				return usageError{fmt.Errorf("cannot name a context %q: want letters, digits and . _ @ : -", name)}
			}
			p, err := c.newPlace(api)
			if err != nil {
				return err
			}
			all, err := loadContexts()
			if err != nil {
				return err
			}
			if _, there := all.Named[name]; there {
				return usageError{fmt.Errorf("there is a context %s already: remove it first with `belfry context remove %s`", name, name)}
			}
			all.Named[name] = p
			if err := all.save(); err != nil {
				return err
			}
			c.say(cmd.OutOrStdout(), "context %s added; `belfry context use %s` chooses it for all commands", name, name)
			return c.done(cmd.OutOrStdout(), all.body(name))
		},
	}
	api.flags(cmd.Flags())
	return cmd
}

// checked returns the place with absolute paths, if its address and its files can be used.
func (p *apiPlace) checked() (apiPlace, error) {
	if *p == (apiPlace{}) {
		return *p, nil
	}
	if p.URL == "" {
		return *p, usageError{errors.New("--token-file, --ca-file and --instance need --console https://HOST:PORT")}
	}
	_, err := p.client("")
	if err == nil {
		_, err = p.token()
	}
	if err == nil {
		err = makeAbsolute(&p.Authority, &p.TokenFile)
	}
	return *p, err
}

// newPlace returns the cluster that the flags name. The file with its properties is read, so that a fault in it is found now.
func (c *client) newPlace(api apiPlace) (p place, err error) {
	if c.given("context") {
		return p, usageError{errors.New("--context names a context that there is; a new one takes --bootstrap-server and --command-config")}
	}
	if c.given("command-config") {
		if p.File, err = filepath.Abs(c.commandConfig); err != nil {
			return p, err
		}
	}
	if c.given("bootstrap-server") {
		p.Servers = c.bootstrap
	}
	if p.API, err = api.checked(); err != nil {
		return p, err
	}
	o, err := c.load(p.File)
	if err == nil && len(p.Servers)+len(o.Seeds) == 0 && api.URL == "" {
		err = usageError{errors.New("no broker is named: add --bootstrap-server HOST:PORT, or a --command-config FILE that has " +
			"bootstrap.servers")}
	}
	return p, err
}

func contextUse(c *client) *cobra.Command {
	var none bool
	cmd := &cobra.Command{
		Use: "use NAME", Short: "Choose the cluster that commands are for",
		Example:           "  belfry context use prod\n  belfry context use --none",
		ValidArgsFunction: completeContexts,
		Args: func(cmd *cobra.Command, args []string) error {
			if none {
				return noArgs(cmd, args)
			}
			return exactly(1, "one name")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			all, err := loadContexts()
			if err != nil {
				return err
			}
			if none {
				all.Current = ""
				if err := all.save(); err != nil {
					return err
				}
				c.say(cmd.OutOrStdout(), "no context is chosen: commands are for %s", defaultServer)
				return c.done(cmd.OutOrStdout(), contextBody{BootstrapServers: []string{defaultServer}})
			}
			if _, err := all.find(args[0]); err != nil {
				return err
			}
			all.Current = args[0]
			if err := all.save(); err != nil {
				return err
			}
			c.say(cmd.OutOrStdout(), "commands are for %s from now on", args[0])
			return c.done(cmd.OutOrStdout(), all.body(args[0]))
		},
	}
	cmd.Flags().BoolVar(&none, "none", false, "choose none: commands are for "+defaultServer)
	return cmd
}

// contextBody is a context as programs read it.
type contextBody struct {
	Name             string   `json:"name"`
	Chosen           bool     `json:"chosen"`
	BootstrapServers []string `json:"bootstrapServers"`
	CommandConfig    string   `json:"commandConfig"`
	Console          string   `json:"console,omitempty"`
	TokenFile        string   `json:"tokenFile,omitempty"`
	CAFile           string   `json:"caFile,omitempty"`
	Instance         string   `json:"instance,omitempty"`
}

func (c *contexts) body(name string) contextBody {
	p := c.Named[name]
	return contextBody{
		Name: name, Chosen: name == c.Current, BootstrapServers: append([]string{}, p.Servers...), CommandConfig: p.File,
		Console: p.API.URL, TokenFile: p.API.TokenFile, CAFile: p.API.Authority, Instance: p.API.Instance,
	}
}

func contextList(c *client) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the contexts", Args: noArgs,
		Example: "  belfry context list",
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := loadContexts()
			if err != nil {
				return err
			}
			v := view{columns: columns("NAME", "CHOSEN", "BOOTSTRAP-SERVER", "COMMAND-CONFIG", "CONSOLE")}
			body := []contextBody{}
			for _, name := range all.names() {
				b := all.body(name)
				body = append(body, b)
				v.rows = append(v.rows, []string{name, yesOrNo(b.Chosen), strings.Join(b.BootstrapServers, ","), b.CommandConfig, b.Console})
			}
			v.body = body
			return c.show(cmd.OutOrStdout(), v)
		},
	}
}

func yesOrNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// targetBody is the cluster that commands are for, and how they connect.
type targetBody struct {
	Context          string   `json:"context"`
	From             string   `json:"from"`
	BootstrapServers []string `json:"bootstrapServers"`
	TLS              bool     `json:"tls"`
	Mechanism        string   `json:"mechanism"`
	CommandConfig    string   `json:"commandConfig"`
	Console          string   `json:"console,omitempty"`
}

func contextShow(c *client) *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show which cluster commands are for, and how they connect", Args: noArgs,
		Long:    "Show which cluster commands with these flags are for, what names it, and how they connect. Nothing is asked of it.",
		Example: "  belfry context show\n  belfry context show --context prod",
		RunE: func(cmd *cobra.Command, _ []string) error {
			t, err := c.target()
			if err != nil {
				return err
			}
			o, err := c.options(t)
			if err != nil {
				return err
			}
			b := targetBody{Context: t.context, From: t.from, BootstrapServers: o.Seeds, TLS: o.TLS != nil, CommandConfig: t.File, Console: t.API.URL}
			if o.SASL != nil {
				b.Mechanism = o.SASL.Name()
			}
			return c.show(cmd.OutOrStdout(), view{
				columns: columns("BOOTSTRAP-SERVER", "TLS", "LOG-IN", "CONTEXT", "NAMED BY", "COMMAND-CONFIG", "CONSOLE"), body: b,
				rows: [][]string{{
					strings.Join(b.BootstrapServers, ","), yesOrNo(b.TLS), orNone(b.Mechanism), orNone(b.Context), b.From, orNone(b.CommandConfig),
					orNone(b.Console),
				}},
			})
		},
	}
}

func orNone(text string) string {
	if text == "" {
		return unknownNumber
	}
	return text
}

func contextRemove(c *client) *cobra.Command {
	return &cobra.Command{
		Use: "remove NAME", Short: "Remove a context; its cluster and its file stay", Args: exactly(1, "one name"),
		Example:           "  belfry context remove local",
		ValidArgsFunction: completeContexts,
		RunE: func(cmd *cobra.Command, args []string) error {
			all, err := loadContexts()
			if err != nil {
				return err
			}
			if _, err := all.find(args[0]); err != nil {
				return err
			}
			body := all.body(args[0])
			delete(all.Named, args[0])
			if body.Chosen {
				all.Current = ""
			}
			if err := all.save(); err != nil {
				return err
			}
			c.say(cmd.OutOrStdout(), "context %s removed", args[0])
			if body.Chosen {
				c.say(cmd.OutOrStdout(), "it was the chosen one: commands are for %s now", defaultServer)
			}
			return c.done(cmd.OutOrStdout(), body)
		},
	}
}

// completeContexts offers the names of contexts.
func completeContexts(_ *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	all, err := loadContexts()
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return all.names(), cobra.ShellCompDirectiveNoFileComp
}

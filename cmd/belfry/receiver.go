package main

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/belfry-mq/belfry/agent/receiver"
	"github.com/belfry-mq/belfry/broker/textfile"
)

const receiversPath = instancePath + "receivers"

// addedNames has the names of added receivers in its first column.
var addedNames = apiTable{rows: "receivers", columns: []apiColumn{{"NAME", "added.name", nil}}}

func receiverCommand(c *client) *cobra.Command {
	return apiNoun(c, "receiver", "List, add, change and delete the receivers of notifications",
		receiverList, receiverCreate, receiverAlter, receiverDelete)
}

func receiverList(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the receivers, and whether notifications reach them", Example: "  belfry receiver list"}
	return newQuery(cmd, to.ask).lists(to.c, receiversPath, apiTable{rows: "receivers", warnings: "missing", columns: []apiColumn{
		{"NAME", "name", nil}, {"TO", "to", nil}, {"STATE", "state", nil}, {"WAITING", "waiting", nil}, {"GIVEN UP", "given_up", nil},
		{"DELIVERED", "delivered_at", asTime}, {"+FAILED", "failed_at", asTime}, {"+NODE", "node", nil},
		{"+MIN SEVERITY", "added.min_severity", nil}, {"+CHANGED BY", "added.changed_by", nil}, {"ERROR", "error", nil},
	}})
}

// receiverFlags adds a flag for each setting of a receiver, and returns what puts those that were given into settings.
func receiverFlags(cmd *cobra.Command) func(*receiver.Settings) error {
	f := cmd.Flags()
	f.String("kind", "", "webhook, email or sms")
	f.String("min-severity", "", "it gets no alarm below this severity: critical, major, minor or info")
	named := f.Bool("only-named", false, "it gets only the alarms of rules that name it")
	f.String("url", "", "webhook: its `URL`")
	f.String("url-file", "", "webhook: `FILE` with a URL that has a secret")
	f.String("bearer-token-file", "", "webhook: `FILE` with a token that is sent to it")
	to := f.StringSlice("to", nil, "email: addresses; sms: recipients")
	f.String("from", "", "email: the sender's address")
	f.String("smarthost", "", "email: the server, `HOST:PORT`")
	f.String("tls", "", "email: starttls (default), tls or none")
	f.String("username", "", "email: user at the server")
	f.String("password-file", "", "email: `FILE` with that user's password")
	f.String("gateway-file", "", "sms: `FILE` with the gateway's settings in YAML, as in one block of notify.sms.config")
	cmd.MarkFlagsMutuallyExclusive("url", "url-file")
	completeFixed(cmd, "kind", []string{receiver.Webhook, receiver.Email, receiver.SMS})
	return func(s *receiver.Settings) (failed error) {
		texts := map[string]*string{
			"kind": &s.Kind, "min-severity": &s.MinSeverity, "url": &s.URL, "from": &s.From, "smarthost": &s.Smarthost, "tls": &s.TLS, "username": &s.Username,
		}
		secrets := map[string]*string{"url-file": &s.URL, "bearer-token-file": &s.Token, "password-file": &s.Password}
		f.Visit(func(flag *pflag.Flag) {
			var err error
			switch value := flag.Value.String(); {
			case texts[flag.Name] != nil:
				*texts[flag.Name] = value
			case secrets[flag.Name] != nil:
				*secrets[flag.Name], err = passwordIn(value)
			case flag.Name == "gateway-file":
				var text []byte
				text, err = textfile.Read(value)
				s.Gateway = string(text)
			case flag.Name == "to":
				s.To = *to
			case flag.Name == "only-named":
				s.OnlyNamed = *named
			}
			if err != nil {
				failed = usageError{fmt.Errorf("cannot read --%s: %w", flag.Name, err)}
			}
		})
		return failed
	}
}

func receiverCreate(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Add a receiver to all nodes of a running cluster", Args: exactly(1, "one name"),
		Long:    "Add a receiver to all nodes of a running cluster. It gets the alarms whose rule names it, or names no receiver.\n`belfry alarm test` tries it.",
		Example: "  belfry receiver create on-call --kind webhook --url https://alarms.example/hook --min-severity critical",
	}
	given := receiverFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		body := struct {
			Name string `json:"name"`
			receiver.Settings
		}{Name: args[0]}
		if err := given(&body.Settings); err != nil {
			return err
		}
		return to.c.actOnEach(cmd, args, "created receiver %s", func(string) error {
			return to.ask(cmd.Context(), http.MethodPost, receiversPath, body, nil)
		})
	}
	return cmd
}

func receiverAlter(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "alter NAME", Short: "Change an added receiver", Args: exactly(1, "one name"),
		Long:    "Change an added receiver. What is not given stays, but a token or password is not kept for another server.",
		Example: "  belfry receiver alter on-call --only-named", ValidArgsFunction: completeFrom(to.ask, receiversPath, addedNames),
	}
	given := receiverFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return to.c.actOnEach(cmd, args, "changed receiver %s", func(name string) error {
			var s receiver.Settings
			path := receiversPath + "/" + url.PathEscape(name)
			if err := to.ask(cmd.Context(), http.MethodGet, path, nil, &s); err != nil {
				return err
			}
			if cmd.Flags().Changed("kind") && cmd.Flag("kind").Value.String() != s.Kind {
				s = receiver.Settings{MinSeverity: s.MinSeverity, OnlyNamed: s.OnlyNamed}
			}
			if err := given(&s); err != nil {
				return err
			}
			return to.ask(cmd.Context(), http.MethodPut, path, s, nil)
		})
	}
	return cmd
}

func receiverDelete(to *apiTarget) *cobra.Command {
	return to.deletes(&cobra.Command{
		Use: "delete NAME…", Short: "Delete added receivers that no rule names",
		Example: "  belfry receiver delete on-call --yes", ValidArgsFunction: completeFrom(to.ask, receiversPath, addedNames),
	}, "receiver", receiversPath, ", and notifications that wait for it are not sent")
}

package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"
)

const accountsPath = instancePath + "api-users"

var accountTable = apiTable{rows: "api_users", columns: []apiColumn{
	{"NAME", "user_name", nil}, {"POLICIES", "policies", nil}, {"TOKENS", "token_count", nil}, {"ACCESS KEYS", "access_key_count", nil},
	{"LAST SIGN-IN", "last_login_at", asTime}, {"+CREATED", "created_at", asTime}, {"+IDENTITY PROVIDER", "provided", asYesOrNo},
	{"+DESCRIPTION", "user_desc", nil},
}}

func consoleCommand(c *client) *cobra.Command {
	return apiNoun(c, "console", "Manage the users, tokens and access keys of the console and the management API",
		accountCommand, apiTokenCommand, accessKeyCommand, consoleWhoami, consolePassword)
}

func consoleWhoami(to *apiTarget) *cobra.Command {
	return &cobra.Command{
		Use: "whoami", Short: "Show which console commands ask, and as which user", Args: noArgs, Example: "  belfry console whoami",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := newQuery(cmd, to.ask).show(to.c, instancePath+"me/permissions", apiTable{columns: []apiColumn{
				{"USER", "user_name", nil}, {"POLICIES", "policies", nil}, {"MANAGER", "manages_instances", asYesOrNo},
			}})
			if err == nil {
				to.c.say(cmd.OutOrStdout(), "at %s, with the token in %s", to.api.url, to.TokenFile)
			}
			return err
		},
	}
}

func accountCommand(to *apiTarget) *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List the users of the console", Example: "  belfry console user list"}
	cmd := noun("user", "Manage the users of the console; `belfry user` has those of Kafka's clients",
		accountAlter(to), accountPassword(to), accountRevoke(to),
		to.deletes(&cobra.Command{
			Use: "delete NAME…", Short: "Delete users of the console", Example: "  belfry console user delete ann --yes",
		}, "console user", accountsPath, ", with all tokens and access keys"))
	for _, verb := range cmd.Commands() {
		verb.ValidArgsFunction = completeFrom(to.ask, accountsPath, accountTable)
	}
	cmd.AddCommand(accountCreate(to), newQuery(list, to.ask).lists(to.c, accountsPath, accountTable))
	return cmd
}

// accountFlags returns what makes the body of a request from the flags that were given.
func accountFlags(to *apiTarget, cmd *cobra.Command, usual ...string) func() map[string]any {
	body := map[string]any{}
	textFlag(cmd, body, "description", "user_desc", "free text")
	policies := cmd.Flags().StringSlice("policies", usual, "all policies of the user: FullAccess, UserAccess, ReadOnlyAccess, or your own")
	completeWith(cmd, "policies", completeFrom(to.ask, policiesPath, policyTable))
	return func() map[string]any {
		if len(usual) > 0 || cmd.Flags().Changed("policies") {
			body["policies"] = append([]string{}, *policies...)
		}
		return body
	}
}

// accountBody names a user who has a new password, and has that if the command has made it.
type accountBody struct {
	Name     string `json:"user_name"`
	Password string `json:"password,omitempty"`
}

// setsPassword has a command read a new password for the user that its argument names, and send it.
func (c *client) setsPassword(cmd *cobra.Command, done string, send func(name, password string) error) *cobra.Command {
	var from passwordSource
	from.flags(cmd)
	cmd.Args, cmd.Long = exactly(1, "one user name"), cmd.Short+"."+cmd.Long+"\n\n"+passwordHelp
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		password, err := from.read(cmd, args[0])
		if err != nil {
			return err
		}
		if err := send(args[0], password); err != nil {
			return err
		}
		c.say(cmd.OutOrStdout(), done, args[0])
		if from.generate {
			c.say(cmd.OutOrStdout(), "password: %s", password)
		}
		return c.done(cmd.OutOrStdout(), accountBody{args[0], from.made(password)})
	}
	return cmd
}

func accountCreate(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a user of the console",
		Example: "  belfry console user create ann --policies UserAccess --password-file ann.password",
	}
	given := accountFlags(to, cmd, "ReadOnlyAccess")
	return to.c.setsPassword(cmd, "created console user %s", func(name, password string) error {
		body := given()
		body["user_name"], body["user_passwd"] = name, password
		return to.ask(cmd.Context(), http.MethodPost, accountsPath, body, nil)
	})
}

func (t *apiTarget) changeAccount(cmd *cobra.Command, name string, body map[string]any) error {
	return t.ask(cmd.Context(), http.MethodPut, accountsPath+"/"+url.PathEscape(name), body, nil)
}

func accountPassword(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "password NAME", Short: "Reset a user's password, which ends the user's sessions",
		Long:    " On the node's machine it needs no other password,\nso it also replaces a lost one of admin.",
		Example: "  belfry console user password admin --generate",
	}
	return to.c.setsPassword(cmd, "reset the password of console user %s", func(name, password string) error {
		return to.changeAccount(cmd, name, map[string]any{"user_passwd": password})
	})
}

func accountAlter(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "alter NAME…", Short: "Change the policies or the description of users", Args: atLeastOne("user name"),
		Example: "  belfry console user alter ann --policies ReadOnlyAccess",
	}
	given := accountFlags(to, cmd)
	cmd.RunE = func(cmd *cobra.Command, names []string) error {
		body := given()
		if len(body) == 0 {
			return usageError{errors.New("nothing to change: give --policies or --description")}
		}
		return to.c.actOnEach(cmd, names, "changed console user %s", func(name string) error { return to.changeAccount(cmd, name, body) })
	}
	return cmd
}

func accountRevoke(to *apiTarget) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "revoke NAME", Short: "End a user's sessions, tokens and access keys; the password stays", Args: exactly(1, "one user name"),
		Example: "  belfry console user revoke ann --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := confirm(cmd, yes, fmt.Sprintf("All sessions, tokens and access keys of %s will end.", args[0]), args[0]); err != nil {
				return err
			}
			return to.c.actOnEach(cmd, args, "ended the sessions, tokens and access keys of %s", func(name string) error {
				return to.changeAccount(cmd, name, map[string]any{"revoke": true})
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return cmd
}

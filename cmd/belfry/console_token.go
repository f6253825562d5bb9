package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"os"

	"github.com/spf13/cobra"
)

const (
	apiTokensPath  = instancePath + "me/tokens"
	accessKeysPath = instancePath + "me/access-keys"
)

// signInHelp says why a command asks for a password.
const signInHelp = "\n\nThe command signs in as --user, with the password from the terminal or --password-file: a token cannot make others.\n" +
	"The secret is shown only once, has the user's policies, and counts at this console only."

func apiTokenCommand(to *apiTarget) *cobra.Command {
	list := newQuery(&cobra.Command{
		Use: "list", Short: "List one's own tokens", Example: "  belfry console token list --token-file ann.token",
	}, to.ask).lists(to.c, apiTokensPath, apiTable{rows: "tokens", columns: []apiColumn{
		{"ID", "id", nil}, {"NAME", "name", nil}, {"CREATED", "created_at", asTime}, {"EXPIRES", "expires_at", asTime},
	}})
	remove := to.deletes(&cobra.Command{
		Use: "delete ID…", Short: "Delete one's own tokens", Example: "  belfry console token delete $TOKEN_ID --token-file ann.token --yes",
	}, "token", apiTokensPath, "")
	create := &cobra.Command{
		Use: "create NAME", Short: "Make a token for commands and programs", Args: exactly(1, "one name for the token"),
		Example: "  belfry console token create laptop --user ann --password-file ann.password --hours 720 --file ann.token",
	}
	hours := create.Flags().Int("hours", 0, "how long it is valid (default: until it is deleted)")
	to.makesSecret(create, apiTokensPath, func(args []string) any { return map[string]any{"name": args[0], "hours": *hours} },
		apiColumn{"ID", "id", nil}, apiColumn{"EXPIRES", "expires_at", asTime}, apiColumn{"TOKEN", "token", nil})
	return noun("token", "Make, list and delete tokens of the management API", create, to.asUser(list, ""), to.asUser(remove, ""))
}

func accessKeyCommand(to *apiTarget) *cobra.Command {
	key := apiColumn{"ACCESS KEY", "access_key", nil}
	list := newQuery(&cobra.Command{
		Use: "list", Short: "List one's own access keys", Example: "  belfry console access-key list --user ann --password-file ann.password",
	}, to.ask).lists(to.c, accessKeysPath, apiTable{rows: "access_keys", columns: []apiColumn{key, {"CREATED", "created_at", asTime}}})
	remove := to.deletes(&cobra.Command{
		Use: "delete KEY…", Short: "Delete one's own access keys", Example: "  belfry console access-key delete $KEY --token-file ann.token --yes",
	}, "access key", accessKeysPath, "")
	create := &cobra.Command{
		Use: "create", Short: "Make an access key, with which SDKs sign requests", Args: noArgs,
		Example: "  belfry console access-key create --user ann --password-file ann.password",
	}
	to.makesSecret(create, accessKeysPath, func([]string) any { return nil }, key, apiColumn{"SECRET KEY", "secret_key", nil})
	return noun("access-key", "Make, list and delete access keys of the management API", create, to.asUser(list, ""), to.asUser(remove, ""))
}

// makesSecret has a command create a token or an access key. The last column is the secret.
func (t *apiTarget) makesSecret(cmd *cobra.Command, path string, body func(args []string) any, all ...apiColumn) {
	file := cmd.Flags().String("file", "", "write the secret to this new `FILE`, which only you may read, and do not print it")
	cmd.Long = cmd.Short + "." + signInHelp
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var raw json.RawMessage
		if *file == "" {
			if err := t.ask(cmd.Context(), http.MethodPost, path, body(args), &raw); err != nil {
				return err
			}
			return t.c.showObject(cmd, raw, all)
		}
		var made map[string]any
		secret := all[len(all)-1].field
		err := intoFile(*file, cmd.Parent().CommandPath()+" list", func() (string, error) {
			err := t.ask(cmd.Context(), http.MethodPost, path, body(args), &made)
			return textAt(made, secret) + "\n", err
		})
		if err != nil {
			return err
		}
		delete(made, secret)
		defer t.c.say(cmd.OutOrStdout(), "the secret is in %s", *file)
		return t.c.showObject(cmd, made, all[:len(all)-1])
	}
	t.asUser(cmd, "admin")
}

// asUser has a command run in a session of --user, or without one by a user's token.
func (t *apiTarget) asUser(cmd *cobra.Command, usual string) *cobra.Command {
	user := cmd.Flags().String("user", usual, "sign in as this user of the console")
	file := cmd.Flags().String("password-file", "", "`FILE` with that user's password; - is standard input (default: ask at the terminal)")
	act := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *user != "" {
			return t.inSession(cmd, *user, "--password-file", *file, func(string) error { return act(cmd, args) })
		}
		if err := t.open(cmd.Context()); err != nil {
			return err
		}
		if t.ownToken || *file != "" {
			return usageError{errors.New("no user is named: sign in with --user, or name a user's token with --token-file")}
		}
		return act(cmd, args)
	}
	return cmd
}

// inSession signs in with the password in a file that a flag names, runs f, and signs out.
func (t *apiTarget) inSession(cmd *cobra.Command, user, flag, file string, f func(password string) error) error {
	ctx := cmd.Context()
	api, err := t.connect(ctx)
	if err != nil {
		return err
	}
	password, err := knownPassword(cmd, user, flag, file)
	if err != nil {
		return err
	}
	if api.http.Jar, err = cookiejar.New(nil); err != nil {
		return err
	}
	if err := api.ask(ctx, http.MethodPost, "/v2/sessions", map[string]string{"user_name": user, "user_passwd": password}, nil); err != nil {
		return fmt.Errorf("cannot sign in as %s: %w", user, err)
	}
	t.api = api
	err = f(password)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), agentLimit)
	defer cancel()
	_ = api.ask(ctx, http.MethodDelete, "/v2/sessions/current", nil, nil) // the session also ends when it is idle
	return err
}

// knownPassword reads a password that a user has already.
func knownPassword(cmd *cobra.Command, user, flag, file string) (string, error) {
	switch in := cmd.InOrStdin(); {
	case file == "-":
		return firstLine(until(cmd.Context(), in), "standard input")
	case file != "":
		return (&passwordSource{file: file}).fromFile(cmd.ErrOrStderr())
	case terminal(in):
		fmt.Fprintf(cmd.ErrOrStderr(), "Current password of console user %s: ", printable(user))
		defer fmt.Fprintln(cmd.ErrOrStderr())
		return readHidden(cmd.Context(), in.(*os.File))
	}
	return "", usageError{fmt.Errorf("no password of console user %s: without a terminal to ask at, give %s FILE", user, flag)}
}

func consolePassword(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "password NAME", Short: "Change one's own password, given the current one",
		Example: "  belfry console password ann --current-password-file ann.password --generate",
	}
	file := cmd.Flags().String("current-password-file", "", "`FILE` with the current password (default: ask at the terminal)")
	return to.c.setsPassword(cmd, "changed the password of console user %s", func(name, password string) error {
		return to.inSession(cmd, name, "--current-password-file", *file, func(current string) error {
			return to.ask(cmd.Context(), http.MethodPut, instancePath+"me/password", map[string]string{"user_passwd": current, "new_passwd": password}, nil)
		})
	})
}

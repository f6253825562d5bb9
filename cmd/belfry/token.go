package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/belfry-mq/belfry/agent/admin"
)

func tokenCommand(c *client) *cobra.Command {
	return noun("token", "Create, list, renew and expire delegation tokens, with which other clients log in as you",
		tokenCreate(c), tokenList(c), tokenRenew(c), tokenExpire(c))
}

// newTokenBody is a new token. Its password is left out where a file has it.
type newTokenBody struct {
	ID       string    `json:"id"`
	Owner    string    `json:"owner"`
	Expires  time.Time `json:"expires"`
	Latest   time.Time `json:"latest"`
	Password string    `json:"password,omitempty"`
	File     string    `json:"file,omitempty"`
}

func tokenCreate(c *client) *cobra.Command {
	var owner, file string
	var renewers []string
	var lifetime time.Duration
	cmd := &cobra.Command{
		Use: "create", Short: "Create a delegation token", Args: noArgs,
		Long: "Create a delegation token, with which another client logs in as you without your password.\n\n" +
			"Its password is printed now and never again. With --file it is written into a new file that only you can read, as the\n" +
			"lines of a Kafka client's properties that log in with the token.",
		Example: "  belfry token create --file job.properties\n  belfry token create --renewer scheduler --lifetime 48h",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if lifetime < 0 || lifetime > 0 && lifetime < time.Millisecond {
				return usageError{fmt.Errorf("--lifetime %v: want a time such as 48h", lifetime)}
			}
			if owner != "" {
				owner = principalOf(owner)
			}
			for i := range renewers {
				renewers[i] = principalOf(renewers[i])
			}
			return c.withCluster(cmd.Context(), func(ctx context.Context, a *admin.Client) error {
				var made newTokenBody
				create := func() error {
					t, password, err := a.CreateDelegation(ctx, owner, renewers, lifetime)
					made = newTokenBody{t.ID, t.Owner, t.Expires, t.Latest, password, ""}
					return tokenError(err)
				}
				if file == "" {
					if err := create(); err != nil {
						return err
					}
					return c.tellToken(cmd, &made)
				}
				if err := intoFile(file, "belfry token list", func() (string, error) { err := create(); return loginLines(made), err }); err != nil {
					return err
				}
				made.Password, made.File = "", file
				return c.tellToken(cmd, &made)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&owner, "owner", "", "the `USER` as whom clients log in, instead of you; needs a right to it")
	flags.StringSliceVar(&renewers, "renewer", nil, "`USER` who may renew the token, too; may be repeated")
	flags.DurationVar(&lifetime, "lifetime", 0, "how long it can be renewed at most; default delegation.token.max.lifetime.ms")
	flags.StringVar(&file, "file", "", "new `FILE` that gets the log-in, instead of the terminal")
	completeWith(cmd, "owner", c.completeUsers)
	completeWith(cmd, "renewer", c.completeUsers)
	return cmd
}

func (c *client) tellToken(cmd *cobra.Command, t *newTokenBody) error {
	out := cmd.OutOrStdout()
	c.say(out, "created token %s of %s, valid until %s, renewable until %s", t.ID, t.Owner, localTime(t.Expires), localTime(t.Latest))
	if t.File != "" {
		c.say(out, "the log-in is in %s", t.File)
	} else {
		c.say(out, "password, shown only now: %s", t.Password)
	}
	return c.done(out, *t)
}

func localTime(t time.Time) string { return t.Local().Format(time.DateTime) }

// loginLines are the lines of a client's properties with which it logs in with a token.
func loginLines(t newTokenBody) string {
	return "sasl.mechanism=SCRAM-SHA-512\n" + fmt.Sprintf(
		"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q tokenauth=\"true\";\n", t.ID, t.Password)
}

// intoFile writes a secret into a new file that only its owner can read. Why it is opened before there is a secret: one that cannot be written is
// lost.
func intoFile(name, listCommand string, secret func() (string, error)) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return fmt.Errorf("cannot write the token: %w", err)
	}
	text, err := secret()
	if err != nil {
		return errors.Join(err, f.Close(), os.Remove(name))
	}
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("cannot write the token, which exists now; `%s` shows it: %w", listCommand, err)
	}
	return nil
}

func tokenList(c *client) *cobra.Command {
	var owners []string
	cmd := &cobra.Command{
		Use: "list", Short: "List the delegation tokens that you may see, without their passwords", Args: noArgs,
		Example: "  belfry token list\n  belfry token list --owner alice -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			for i := range owners {
				owners[i] = principalOf(owners[i])
			}
			return c.withCluster(cmd.Context(), func(ctx context.Context, a *admin.Client) error {
				all, err := a.Delegations(ctx, owners...)
				if err != nil {
					return tokenError(err)
				}
				v := view{columns: columns("ID", "OWNER", "EXPIRES", "RENEWABLE UNTIL", "RENEWERS", "+CREATED", "+CREATED BY"), body: all}
				for _, t := range all {
					v.rows = append(v.rows, []string{
						t.ID, t.Owner, localTime(t.Expires), localTime(t.Latest), strings.Join(t.Renewers, ","), localTime(t.Created), t.Requester,
					})
				}
				return c.show(cmd.OutOrStdout(), v)
			})
		},
	}
	cmd.Flags().StringSliceVar(&owners, "owner", nil, "only those of this `USER`; may be repeated")
	completeWith(cmd, "owner", c.completeUsers)
	return cmd
}

// renewedBody says until when a token is valid.
type renewedBody struct {
	ID      string    `json:"id"`
	Expires time.Time `json:"expires"`
}

func tokenRenew(c *client) *cobra.Command {
	var lasts time.Duration
	cmd := &cobra.Command{
		Use: "renew ID", Short: "Have a delegation token expire later", Args: exactly(1, "one token's ID"),
		Long:              "Have a delegation token expire later, but not after the time until which it is renewable. Its owner and its renewers can do it.",
		Example:           "  belfry token renew q1w2e3 --for 12h",
		ValidArgsFunction: c.completeTokens,
		RunE: func(cmd *cobra.Command, ids []string) error {
			if lasts < 0 || lasts > 0 && lasts < time.Millisecond {
				return usageError{fmt.Errorf("--for %v: want a time such as 12h", lasts)}
			}
			return c.withCluster(cmd.Context(), func(ctx context.Context, a *admin.Client) error {
				expires, err := a.RenewDelegation(ctx, ids[0], lasts)
				if err != nil {
					return tokenError(err)
				}
				c.say(cmd.OutOrStdout(), "token %s is valid until %s", ids[0], localTime(expires))
				return c.done(cmd.OutOrStdout(), renewedBody{ids[0], expires})
			})
		},
	}
	cmd.Flags().DurationVar(&lasts, "for", 0, "how long from now; default delegation.token.expiry.time.ms, which is also the most")
	return cmd
}

func tokenExpire(c *client) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "expire ID…", Short: "End delegation tokens at once", Args: atLeastOne("token's ID"),
		Long: "End delegation tokens at once: no client can log in with them any more. Their owner and their renewers can do it. Connections that are\n" +
			"open go on until they have to log in again.",
		Example:           "  belfry token expire q1w2e3 --yes",
		ValidArgsFunction: c.completeTokens,
		RunE: func(cmd *cobra.Command, ids []string) error {
			if err := confirm(cmd, yes, "No client will be able to log in with "+strings.Join(ids, ", ")+" any more.", ids[0]); err != nil {
				return err
			}
			return c.withCluster(cmd.Context(), func(ctx context.Context, a *admin.Client) error {
				all := []deletedBody{}
				err := each(cmd, ids, func(id string) error {
					err := tokenError(a.ExpireDelegation(ctx, id))
					all = append(all, deletedBody{Name: id, Deleted: err == nil, Error: errorText(err)})
					if err == nil {
						c.say(cmd.OutOrStdout(), "token %s has ended", id)
					}
					return err
				})
				return cmp.Or(c.done(cmd.OutOrStdout(), all), err)
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return cmd
}

// tokenError returns an error about delegation tokens with what helps.
func tokenError(err error) error {
	switch {
	case errors.As(err, new(*admin.UnknownTokenError)):
		return fmt.Errorf("%w; `belfry token list` shows those there are", err)
	case errors.Is(err, kerr.DelegationTokenAuthDisabled):
		return errors.New("the cluster has no delegation tokens: set delegation.token.secret.key to the same long random text on all nodes, and restart them")
	case errors.Is(err, kerr.DelegationTokenRequestNotAllowed):
		return errors.New("the cluster refuses: log in with a password or a certificate for this, not with a delegation token and not without log-in")
	case errors.Is(err, kerr.DelegationTokenOwnerMismatch):
		return errors.New("the cluster refuses: only the owner of the token and its renewers can do this")
	case errors.Is(err, kerr.DelegationTokenAuthorizationFailed):
		return errors.New("the cluster refuses: a token for another user needs an access rule with the operation CreateTokens on that user")
	}
	return err
}

// completeTokens offers the delegation tokens that the user may see for completion.
func (c *client) completeTokens(cmd *cobra.Command, _ []string, _ string) (ids []cobra.Completion, _ cobra.ShellCompDirective) {
	err := c.withCluster(cmd.Context(), func(ctx context.Context, a *admin.Client) error {
		all, err := a.Delegations(ctx)
		for _, t := range all {
			ids = append(ids, cobra.CompletionWithDesc(t.ID, t.Owner))
		}
		return err
	})
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return ids, cobra.ShellCompDirectiveNoFileComp
}

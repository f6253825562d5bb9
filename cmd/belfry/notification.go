package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/notify"
)

func notificationCommand(c *client) *cobra.Command {
	return noun("notification", "See and handle notifications that did not arrive", notificationList(c),
		notificationAct(c, "resend", "Send given-up notifications again", "sent again"),
		notificationAct(c, "drop", "Forget given-up notifications", "dropped"))
}

func notificationList(c *client) *cobra.Command {
	var agents agentTargets
	cmd := &cobra.Command{
		Use: "list", Short: "List notifications that wait or were given up, with the reason", Args: noArgs,
		Long:    "List notifications that wait or were given up, with the reason.\n\nOne is given up when its receiver refuses it for what it says, or after a day. It is kept until it is\nsent again or dropped. Each node has its own: name them all with --agent.",
		Example: "  belfry notification list\n  belfry notification list -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			pages, err := askAll[[]notify.Notification](cmd.Context(), agents, cmd.ErrOrStderr(), http.MethodGet, "/notifications", nil)
			if err != nil {
				return err
			}
			all := []notify.Notification{}
			for _, page := range pages {
				all = append(all, page...)
			}
			if len(all) == 0 && c.output == "table" {
				_, err := fmt.Fprintln(cmd.OutOrStdout(), "no notification waits, none was given up")
				return err
			}
			v := view{columns: columns("KEY", "STATE", "RECEIVER", "CREATED", "SEVERITY", "ALARMS", "+ATTEMPTS", "REASON"), body: all}
			for _, n := range all {
				alarms := strings.Join(n.Alarms, "; ")
				if len(n.Alarms) > 1 && c.output == "table" {
					alarms = fmt.Sprintf("%s; and others", n.Alarms[0])
				}
				created := n.Created.Local().Format(time.DateTime)
				v.rows = append(v.rows, []string{n.Key, n.State, n.Queue, created, n.Severity, alarms, strconv.Itoa(n.Attempts), n.Error})
			}
			return c.show(cmd.OutOrStdout(), v)
		},
	}
	agentFlag(cmd, &agents)
	return cmd
}

type countBody struct {
	Notifications int `json:"notifications"`
}

// notificationAct makes the command that does verb to given-up notifications.
func notificationAct(c *client, verb, short, done string) *cobra.Command {
	var agents agentTargets
	var all bool
	cmd := &cobra.Command{
		Use: verb + " KEY…|--all", Short: short,
		Args: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return usageError{fmt.Errorf("%s wants keys of `belfry notification list`, or --all", cmd.CommandPath())}
			}
			return nil
		},
		Example: "  belfry notification " + verb + " 5f0c2a51c7d84be2a0f4b6f7a7c3c0de\n  belfry notification " + verb + " --all",
		RunE: func(cmd *cobra.Command, args []string) error {
			if all {
				args = []string{""}
			}
			n := 0
			for _, key := range args {
				did, err := actOn(cmd.Context(), agents, verb, key)
				if err != nil {
					return err
				}
				n += did
			}
			c.say(cmd.OutOrStdout(), "%s %s", plural(n, "notification"), done)
			return c.done(cmd.OutOrStdout(), countBody{n})
		},
	}
	agentFlag(cmd, &agents)
	cmd.Flags().BoolVar(&all, "all", false, "all that were given up")
	return cmd
}

// actOn asks every agent, of which one has the notification; an empty key means all.
func actOn(ctx context.Context, agents agentTargets, verb, key string) (n int, err error) {
	body := map[string]any{"key": key}
	if key == "" {
		body = map[string]any{"all": true}
	}
	answers, err := askAll[map[string]int](ctx, agents, io.Discard, http.MethodPost, "/notifications/"+verb, body)
	for _, a := range answers {
		n += a["notifications"]
	}
	return n, err
}

// testWait bounds the wait for the answers of all receivers.
const testWait = time.Minute

func alarmTest(c *client) *cobra.Command {
	var agents agentTargets
	var every bool
	cmd := &cobra.Command{
		Use: "test", Short: "Send a test alarm through every receiver and say what became of it", Args: noArgs,
		Long:    "Send a test alarm through every receiver and say what became of it, also through those that silences,\nroutes or a least severity would spare. The exit status is 3 if some receivers did not take it.\n\nWith --every-node each node of the cluster sends it, which finds a firewall in front of one.",
		Example: "  belfry alarm test\n  belfry alarm test --every-node",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), testWait)
			defer cancel()
			trials := []notify.Trial{}
			path, node := "/notifications/test", "+NODE"
			if every {
				path, node = path+"?"+everyNode+"=true", "NODE"
			}
			if err := askAny(ctx, agents, http.MethodPost, path, nil, &trials); err != nil {
				return err
			}
			if len(trials) == 0 {
				return errors.New("no receiver is configured: add one with `belfry receiver create`, or see notify.webhook.url, notify.email.to, notify.sms.config and notify.config in `belfry config print`")
			}
			failed := 0
			v := view{columns: columns("RECEIVER", node, "RESULT", "SECONDS", "REASON"), body: trials}
			for _, t := range trials {
				result := "delivered"
				if !t.Delivered {
					result = "failed"
					failed++
				}
				v.rows = append(v.rows, []string{cmp.Or(t.Queue, unknownNumber), t.Node, result, strconv.FormatFloat(t.Seconds, 'f', 1, 64), t.Error})
			}
			if err := c.show(cmd.OutOrStdout(), v); err != nil {
				return err
			}
			if failed > 0 {
				return partialError{fmt.Errorf("%d of %d test alarms were not taken", failed, len(trials))}
			}
			return nil
		},
	}
	agentFlag(cmd, &agents)
	cmd.Flags().BoolVar(&every, "every-node", false, "send it from each node of the cluster")
	return cmd
}

package main

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/belfry-mq/belfry/rules"
)

// ruleWait bounds the wait until a changed rule is in force at the node that was asked.
const ruleWait = 15 * time.Second

// whereRules says where these commands keep what they change.
const whereRules = "\n\nAll nodes of the cluster take it over within ten seconds, and keep it over restarts. What is changed so goes before\nthe files of alarm.rules."

// ruleTexts are the fields of a rule that are texts, each with its help.
var ruleTexts = [][2]string{
	{"metric", "what is measured, e.g. topic_messages_remained"},
	{"match", "only objects with these labels, e.g. 'kafka_topics=\"orders\"'"},
	{"condition", "when it fires, e.g. \"> 80 %\""},
	{"aggregation", "which value of a period counts: raw, avg, max, min, sum, increase"},
	{"period", "time that the aggregation looks at, e.g. 5m"},
	{"severity", "critical, major, minor or info"},
	{"summary", "one line that says what is wrong"},
	{"advice", "what to do"},
	{"window", "time of day in which an alarm can begin, e.g. 08:00-20:00"},
	{"repeat", "sent again after this time, e.g. 4h, or once"},
}

// ruleFlags adds a flag for each field of a rule, and returns what reads those that were given.
func ruleFlags(cmd *cobra.Command) func() rules.Fields {
	f := cmd.Flags()
	text := map[string]*string{}
	for _, flag := range ruleTexts {
		text[flag[0]] = f.String(flag[0], "", flag[1])
	}
	periods := f.Int("for", 0, "periods in a row until the alarm")
	calm := f.Int("for-ok", 0, "periods in a row until its end")
	on := f.Bool("enabled", true, "false switches the rule off")
	changes := f.StringSlice("notify-on", nil, "which changes are sent: alarm, ok")
	receivers := f.StringSlice("receivers", nil, "names of receivers")
	return func() (r rules.Fields) {
		to := map[string]any{
			"metric": &r.Metric, "match": &r.Match, "condition": &r.Condition, "aggregation": &r.Aggregation, "period": &r.Period, "severity": &r.Severity,
			"summary": &r.Summary, "advice": &r.Advice, "window": &r.Window, "repeat": &r.Repeat,
		}
		f.Visit(func(flag *pflag.Flag) {
			switch flag.Name {
			case "for":
				r.For = periods
			case "for-ok":
				r.ForOK = calm
			case "enabled":
				r.Enabled = on
			case "notify-on":
				r.NotifyOn = append([]string{}, *changes...)
			case "receivers":
				r.Receivers = append([]string{}, *receivers...)
			default:
				if field, ok := to[flag.Name].(**string); ok {
					*field = text[flag.Name]
				}
			}
		})
		return r
	}
}

// editRule asks an agent to change a rule.
func editRule(ctx context.Context, agents agentTargets, method, name string, body any) error {
	ctx, cancel := context.WithTimeout(ctx, ruleWait)
	defer cancel()
	return askAny(ctx, agents, method, "/rules/"+url.PathEscape(name)+"?by="+url.QueryEscape(userName()), body, nil)
}

// editedRule is the answer of these commands for programs.
type editedRule struct {
	Name string `json:"name"`
}

func ruleCreate(c *client) *cobra.Command {
	var agents agentTargets
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Add an alarm rule to a running cluster", Args: exactly(1, "the name of a rule"),
		Long:    "Add an alarm rule to a running cluster. It needs a metric and a condition." + whereRules,
		Example: "  belfry rule create orders_lag --metric topic_messages_remained --match 'kafka_topics=\"orders\"' --condition \"> 100_000\" --for 3",
	}
	given := ruleFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := editRule(cmd.Context(), agents, http.MethodPost, args[0], given()); err != nil {
			return err
		}
		c.say(cmd.OutOrStdout(), "created rule %s", args[0])
		return c.done(cmd.OutOrStdout(), editedRule{args[0]})
	}
	agentFlag(cmd, &agents)
	return cmd
}

func ruleAlter(c *client) *cobra.Command {
	var agents agentTargets
	cmd := &cobra.Command{
		Use: "alter NAME", Short: "Change an alarm rule of a running cluster, or switch it off", Args: exactly(1, "the name of a rule"),
		Long: "Change an alarm rule of a running cluster: one that was added, a built-in one, or one of a file. An empty value goes back to\n" +
			"the default, or to what the file says." + whereRules,
		Example: "  belfry rule alter broker_disk_usage --condition \"> 70 %\"\n  belfry rule alter broker_cpu_core_load --enabled=false",
	}
	given := ruleFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		fields := given()
		if fields.Empty() {
			return usageError{errors.New("nothing is to be changed: name a field, such as --condition")}
		}
		if err := editRule(cmd.Context(), agents, http.MethodPut, args[0], fields); err != nil {
			return err
		}
		c.say(cmd.OutOrStdout(), "changed rule %s", args[0])
		return c.done(cmd.OutOrStdout(), editedRule{args[0]})
	}
	agentFlag(cmd, &agents)
	return cmd
}

func ruleDelete(c *client) *cobra.Command {
	var agents agentTargets
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete an added alarm rule, or take the changes of another back", Args: exactly(1, "the name of a rule"),
		Long: "Delete an alarm rule that was added with `belfry rule create` or in the console. Of a built-in rule, or one of a file, the\n" +
			"changes are taken back.",
		Example: "  belfry rule delete orders_lag",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := editRule(cmd.Context(), agents, http.MethodDelete, args[0], nil); err != nil {
				return err
			}
			c.say(cmd.OutOrStdout(), "deleted rule %s, or its changes", args[0])
			return c.done(cmd.OutOrStdout(), editedRule{args[0]})
		},
	}
	agentFlag(cmd, &agents)
	return cmd
}

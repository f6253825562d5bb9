package main

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/rules"
)

func ruleCommand(c *client) *cobra.Command {
	return noun("rule", "Check, list and change alarm rules", ruleCheck(c), ruleList(c), ruleCreate(c), ruleAlter(c), ruleDelete(c), rulePreview(c), rulePrometheus())
}

// loadRules reads the built-in rules, the configuration's files and those named here.
func loadRules(file string, more []string) (*rules.Set, *config.Values, error) {
	v, err := loadConfig(file)
	if err != nil {
		return nil, nil, err
	}
	set, err := loadRuleFiles(append(v.List("alarm.rules"), more...), ruleEnv(v, 1, nil))
	return set, v, err
}

func configFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "config", "", "configuration file, for limits and periods")
}

// checkedRules says that rule files are in order.
type checkedRules struct {
	Files   []string `json:"files"`
	Rules   int      `json:"rules"`
	InForce int      `json:"in_force"` // with the built-in ones
}

func ruleCheck(c *client) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use: "check FILE…", Short: "Tell what is wrong with rule files", Args: atLeastOne("rule file"),
		Example: "  belfry rule check rules.yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			set, _, err := loadRules(file, args)
			if err != nil {
				return err
			}
			body := checkedRules{Files: args, InForce: set.Active()}
			for _, r := range set.All() {
				if !r.Builtin || slices.ContainsFunc(args, func(file string) bool { return strings.HasPrefix(r.Source, file+":") }) {
					body.Rules++
				}
			}
			c.say(cmd.OutOrStdout(), "%s: %s, no fault; in force with the built-in ones: %d", strings.Join(args, ", "), plural(body.Rules, "rule"), body.InForce)
			return c.done(cmd.OutOrStdout(), body)
		},
	}
	configFlag(cmd, &file)
	return cmd
}

type ruleBody struct {
	Name     string `json:"name"`
	Text     string `json:"condition"`
	For      int    `json:"for"`
	Severity string `json:"severity"`
	State    string `json:"state"`
	Advice   string `json:"advice"`
	Source   string `json:"source"`
}

// rulesPage is what an agent says about its rules.
type rulesPage struct {
	Rules   []ruleBody `json:"rules"`
	Refused string     `json:"refused,omitempty"` // why the files on the disk are not in force
}

func ruleBodies(set *rules.Set) []ruleBody {
	all := []ruleBody{}
	for _, r := range set.All() {
		b := ruleBody{Name: r.Name, Text: r.Text(), For: r.For, Severity: string(r.Severity), State: "on", Advice: r.Advice, Source: r.Origin()}
		switch {
		case !r.Enabled:
			b.State = "off"
		case r.Off != "":
			b.State = "off: " + r.Off
		case r.Fault != "":
			b.State = "on without its change: " + r.Fault
		}
		all = append(all, b)
	}
	return all
}

func ruleList(c *client) *cobra.Command {
	var file string
	var inForce bool
	var agents agentTargets
	cmd := &cobra.Command{
		Use: "list", Short: "List all rules, the built-in ones included", Args: noArgs,
		Long:    "List all rules, the built-in ones included: those that a node with the configuration would have,\nor with --in-force those that a running node has.",
		Example: "  belfry rule list\n  belfry rule list --in-force\n  belfry rule list -o yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var body []ruleBody
			if inForce || cmd.Flags().Changed("agent") {
				var p rulesPage
				if err := askAny(cmd.Context(), agents, http.MethodGet, "/rules", nil, &p); err != nil {
					return err
				}
				if p.Refused != "" {
					fmt.Fprintf(cmd.ErrOrStderr(), "belfry: the rule files on the disk are refused, these are the rules before: %s\n", p.Refused)
				}
				body = p.Rules
			} else {
				set, _, err := loadRules(file, nil)
				if err != nil {
					return err
				}
				body = ruleBodies(set)
			}
			v := view{columns: columns("NAME", "CONDITION", "PERIODS", "SEVERITY", "STATE", "+ADVICE", "+SOURCE"), body: body}
			for _, b := range body {
				v.rows = append(v.rows, []string{b.Name, b.Text, strconv.Itoa(b.For), b.Severity, b.State, b.Advice, b.Source})
			}
			return c.show(cmd.OutOrStdout(), v)
		},
	}
	configFlag(cmd, &file)
	cmd.Flags().BoolVar(&inForce, "in-force", false, "ask a running node for its rules")
	agentFlag(cmd, &agents)
	return cmd
}

func rulePrometheus() *cobra.Command {
	var file, job string
	cmd := &cobra.Command{
		Use: "prometheus", Short: "Write the rules as a Prometheus rule file", Args: noArgs,
		Long: "Write the rules as a rule file for a Prometheus server (2.42 or later) that scrapes the nodes.\n" +
			"Its alerts begin and end as the alarms of the nodes do. Two more tell of nodes that do not answer.",
		Example: "  belfry rule prometheus > belfry-rules.yaml\n  belfry rule prometheus --config node.yaml --job kafka",
		RunE: func(cmd *cobra.Command, _ []string) error {
			set, v, err := loadRules(file, nil)
			if err != nil {
				return err
			}
			period := v.Duration("agent.period")
			_, err = cmd.OutOrStdout().Write(rules.Prometheus(set, rules.PrometheusOptions{Period: period, Quiet: alarm.QuietTime(period), Job: job}))
			return err
		},
	}
	configFlag(cmd, &file)
	cmd.Flags().StringVar(&job, "job", "belfry", "`NAME` of the scrape configuration (job_name) of the nodes")
	return cmd
}

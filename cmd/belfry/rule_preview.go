package main

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"
)

var previewTable = apiTable{rows: "alarms", warnings: "warnings", columns: []apiColumn{
	{"FIRED", "fired", asTime}, {"ENDED", "ended", asTime}, {"VALUE", "value", nil}, {"OBJECT", "object", nil},
}}

func rulePreview(c *client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "preview", Short: "Show when a rule would have fired, by the history; changes nothing", Args: noArgs,
		Example: "  belfry rule preview --metric broker_disk_usage --condition \"> 70 %\" --for 3 --hours 48",
	}
	q := newQuery(cmd, newAPITarget(c, cmd).ask)
	for _, flag := range ruleTexts {
		if slices.Contains([]string{"metric", "match", "condition", "aggregation", "period", "window"}, flag[0]) {
			q.text(flag[0], flag[0], flag[1])
		}
	}
	q.number("for", "for", 1, "periods in a row until the alarm")
	q.number("for-ok", "for_ok", 1, "periods in a row until its end")
	q.number("hours", "hours", 1, "how far to look back (default 24)")
	q.number("limit", "limit", 1, "show at most so many alarms (default 50)")
	completeWith(cmd, "metric", completeMetrics)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !q.values.Has("metric") || !q.values.Has("condition") {
			return usageError{errors.New("a rule needs --metric and --condition; `belfry metric list` has the metrics")}
		}
		answer, err := q.show(c, instancePath+"alarm-previews", previewTable)
		if err != nil {
			return err
		}
		if from := textAt(answer, "from"); from == "" {
			c.say(cmd.OutOrStdout(), "the history has no values for this rule")
		} else {
			c.say(cmd.OutOrStdout(), "alarms by the values since %s: %s", asTime(from), textAt(answer, "total"))
		}
		return nil
	}
	return cmd
}

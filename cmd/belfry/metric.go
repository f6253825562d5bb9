package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/metric"
)

func metricCommand(c *client) *cobra.Command {
	return noun("metric", "List metrics, and query their present and past values", metricList(c), metricQuery(c))
}

type metricBody struct {
	Name   string   `json:"name"`
	Unit   string   `json:"unit"`
	Labels []string `json:"labels"`
	Help   string   `json:"help"`
}

func metricList(c *client) *cobra.Command {
	return &cobra.Command{
		Use: "list [TEXT…]", Short: "List the metrics of this program: all, or those with each text in name or description",
		Example: "  belfry metric list\n  belfry metric list disk -o wide",
		RunE: func(cmd *cobra.Command, texts []string) error {
			v, all := view{columns: columns("NAME", "UNIT", "+LABELS", "DESCRIPTION")}, []metricBody{}
			for _, m := range metric.Catalog() {
				has := strings.ToLower(string(m.ID) + " " + m.Help)
				if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(has, strings.ToLower(text)) }) {
					continue
				}
				all = append(all, metricBody{string(m.ID), m.Unit, append([]string{}, m.Labels...), m.Help})
				v.rows = append(v.rows, []string{string(m.ID), m.Unit, strings.Join(m.Labels, ","), m.Help})
			}
			v.body = all
			return c.show(cmd.OutOrStdout(), v)
		},
	}
}

func completeMetrics(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
	for _, m := range metric.Catalog() {
		names = append(names, string(m.ID))
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// queryTime is the moment or the range of a query.
type queryTime struct {
	at, since, until string
	step             time.Duration
}

// usualSteps is into how many steps a range is divided without --step.
const usualSteps = 60

// apply sets the parameters of a query, and returns its operation.
func (t queryTime) apply(q *apiQuery) (string, error) {
	at, err1 := parseMoment("--at", t.at)
	from, err2 := parseMoment("--since", t.since)
	to, err3 := parseMoment("--until", cmp.Or(t.until, "0s"))
	switch err := cmp.Or(err1, err2, err3); {
	case err != nil:
		return "", err
	case t.since == "" && (t.until != "" || t.step != 0):
		return "", usageError{errors.New("--until and --step need --since; --at names a single moment")}
	case t.since == "":
		if t.at != "" {
			q.values.Set("time", at.Format(time.RFC3339Nano))
		}
		return "query", nil
	case t.at != "":
		return "", usageError{errors.New("give --at or --since, not both")}
	case to.Before(from):
		return "", usageError{fmt.Errorf("--since %s is after the end, %s", t.since, to.Format(time.RFC3339))}
	}
	step := cmp.Or(t.step, max(time.Second, (to.Sub(from)/usualSteps).Round(time.Second)))
	q.values.Set("start", from.Format(time.RFC3339Nano))
	q.values.Set("end", to.Format(time.RFC3339Nano))
	q.values.Set("step", strconv.FormatFloat(step.Seconds(), 'f', -1, 64))
	return "query_range", nil
}

func metricQuery(c *client) *cobra.Command {
	var when queryTime
	cmd := &cobra.Command{
		Use: "query EXPRESSION", Short: "Show the values of a metric or of PromQL: now, at a time, or over a range",
		Args: exactly(1, "one metric or expression, in quotes"), ValidArgsFunction: completeMetrics,
		Example: "  belfry metric query broker_disk_usage\n  belfry metric query 'sum(broker_bytes_in_rate)' --since 6h --step 10m -o csv",
	}
	q := newQuery(cmd, newAPITarget(c, cmd).ask)
	cmd.Flags().StringVar(&when.at, "at", "", "at this `TIME`, such as 2026-05-01T12:00:00Z, or 2h for two hours ago (default: now)")
	cmd.Flags().StringVar(&when.since, "since", "", "over the range from this `TIME` on")
	cmd.Flags().StringVar(&when.until, "until", "", "`TIME` at which the range ends (default: now)")
	cmd.Flags().DurationVar(&when.step, "step", 0, "time from one value to the next (default: a 60th of the range)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		operation, err := when.apply(q)
		if err != nil {
			return err
		}
		q.values.Set("query", args[0])
		var raw json.RawMessage
		if err := q.get(instancePath+"metrics/api/v1/"+operation, &raw); err != nil {
			return err
		}
		answer := parsed(raw)
		warnMissing(cmd, listAt(answer, "warnings"))
		v := c.viewOf(pointsOf(answer), []apiColumn{{"TIME", "time", asTime}, {"VALUE", "value", nil}, {"SERIES", "series", nil}})
		if v.body = raw; len(v.rows) == 0 && c.people() {
			c.say(cmd.OutOrStdout(), "no values: `belfry metric list` has the names, and a new node has its first values after agent.period")
			return nil
		}
		return c.show(cmd.OutOrStdout(), v)
	}
	return cmd
}

// pointsOf returns a row for each value in an answer of Prometheus' API.
func pointsOf(answer any) (rows []any) {
	all := listAt(answer, "data.result")
	if kind := textAt(answer, "data.resultType"); kind == "scalar" || kind == "string" {
		all = []any{map[string]any{"value": all}}
	}
	for _, series := range all {
		labels, _ := valueAt(series, "metric").(map[string]any)
		name := seriesName(labels)
		for _, point := range append(listAt(series, "values"), valueAt(series, "value")) {
			if pair, _ := point.([]any); len(pair) == 2 {
				second, _ := strconv.ParseFloat(textOf(pair[0]), 64) // a number of JSON
				at := time.UnixMilli(int64(math.Round(second * 1000))).UTC()
				rows = append(rows, map[string]any{"time": at.Format(time.RFC3339Nano), "value": pair[1], "series": name})
			}
		}
	}
	return rows
}

// seriesName returns labels as a selector of PromQL, without the instance, which all have in common.
func seriesName(labels map[string]any) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		if name != "__name__" && name != metric.LabelInstance {
			parts = append(parts, fmt.Sprintf("%s=%q", name, textOf(labels[name])))
		}
	}
	if len(parts) == 0 {
		return textOf(labels["__name__"])
	}
	return textOf(labels["__name__"]) + "{" + strings.Join(parts, ",") + "}"
}

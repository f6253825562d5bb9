package main

import (
	"encoding/json"

	"github.com/spf13/cobra"
)

const diskPath = instancePath + "topics/diskusage"

var diskTable = apiTable{rows: "broker_list", warnings: "missing", columns: []apiColumn{
	{"BROKER", "broker_name", nil}, {"SIZE", "data_disk_size_bytes", asSize}, {"MESSAGES", "data_disk_use_bytes", asSize},
	{"FREE", "data_disk_free_bytes", asSize}, {"FULL", "data_disk_use_percentage", nil}, {"FAILED DIRECTORIES", "failed_directories", nil},
}}

func diskCommand(c *client) *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "Show how full each broker's disk is", Example: "  belfry disk list"}
	return noun("disk", "See what uses the brokers' disks", newQuery(list, c.askBrokers).lists(c, diskPath, diskTable), diskUsage(c))
}

func diskUsage(c *client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "usage", Short: "List the largest partitions of each broker", Args: noArgs,
		Example: "  belfry disk usage --top 10\n  belfry disk usage --min-size 1GB\n  belfry disk usage --min-percent 5",
	}
	q := newQuery(cmd, c.askBrokers)
	q.number("top", "top", 1, "only so many of each broker (default 50)")
	q.text("min-size", "minSize", "only partitions of at least this `SIZE`, such as 100MB or 1GB, in units of 1024")
	q.text("min-percent", "percentage", "only partitions that use at least so many `PERCENT` of the disk")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var raw json.RawMessage
		if err := q.get(diskPath, &raw); err != nil {
			return err
		}
		answer := parsed(raw)
		var rows []any
		for _, broker := range listAt(answer, diskTable.rows) {
			for _, replica := range listAt(broker, "topic_list") {
				rows = append(rows, map[string]any{"broker": broker, "replica": replica})
			}
		}
		v := c.viewOf(rows, []apiColumn{
			{"BROKER", "broker.broker_name", nil}, {"TOPIC", "replica.topic_name", nil}, {"PARTITION", "replica.topic_partition", nil},
			{"SIZE", "replica.size_bytes", asSize}, {"OF DISK", "replica.percentage", asPercent},
		})
		v.body = raw
		warnMissing(cmd, listAt(answer, diskTable.warnings))
		return c.show(cmd.OutOrStdout(), v)
	}
	return cmd
}

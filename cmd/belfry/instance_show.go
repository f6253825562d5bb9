package main

import (
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/console"
)

func instanceList(c *client, to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the clusters with their states", Args: noArgs,
		Example: "  belfry instance list\n  belfry instance list --tag team=shop --state running",
	}
	q := newQuery(cmd, to.ask)
	q.text("name", "name", "only with this text in the name")
	q.text("id", "instance_id", "only the one with this ID")
	q.text("address", "address", "only with this text in the address of a listener")
	q.text("tag", "tag", "only with this tag: `KEY` or KEY=VALUE")
	q.state(console.Running, console.Faulty, console.Creating, console.CreateFailed, console.Restarting, console.Extending,
		console.ExtendFailed, console.Deleting)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var list struct{ Instances []instanceBody }
		if err := q.get("/v2/-/instances", &list); err != nil {
			return err
		}
		v := view{columns: columns("NAME", "STATE", "BROKERS", "FLAVOR", "USED", "BOOTSTRAP SERVERS", "+ID", "+REASON"), body: list.Instances}
		for _, i := range list.Instances {
			v.rows = append(v.rows, []string{i.Name, i.Status, strconv.Itoa(i.Brokers), i.Flavor, size(i.Used), i.bootstrap(), i.ID, i.Reason})
		}
		return c.show(cmd.OutOrStdout(), v)
	}
	return cmd
}

var instanceTable = apiTable{columns: []apiColumn{
	{"NAME", "name", nil}, {"ID", "instance_id", nil}, {"DESCRIPTION", "description", nil}, {"STATE", "status", nil}, {"REASON", "status_reason", nil},
	{"CREATED", "created_at", asTime}, {"KAFKA VERSION", "engine_version", nil}, {"FLAVOR", "specification", nil}, {"BROKERS", "broker_num", nil},
	{"ZONES", "available_zones", nil}, {"PARTITION LIMIT", "partition_num", nil}, {"STORAGE", "total_storage_bytes", asSize},
	{"USED", "used_storage_bytes", asSize}, {"WHEN FULL", "retention_policy", nil}, {"SECURED", "ssl_enable", asYesOrNo},
	{"ENCRYPTED", "disk_encrypted", nil}, {"AUTO-CREATE TOPICS", "enable_auto_topic", asYesOrNo}, {"TAGS", "tags", nil},
}}

func instanceDescribe(c *client, to *apiTarget) *cobra.Command {
	return &cobra.Command{
		Use: "describe [NAME]", Short: "Show a cluster; at the console of a node it needs no name", Example: "  belfry instance describe",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return exactly(1, "one name")(cmd, args)
			}
			if to.manager = false; len(args) == 1 { // from here on it is a command about one cluster
				to.Instance = args[0]
			}
			answer, err := newQuery(cmd, to.ask).show(c, "/v2/-/instances/"+instanceMark, instanceTable)
			if errors.Is(err, errWhichInstance) {
				return exactly(1, "the name of one of the manager's clusters")(cmd, args)
			}
			if err != nil {
				return err
			}
			return c.showListeners(cmd, answer, apiColumn{"BOOTSTRAP SERVERS", "bootstrap_servers", nil})
		},
	}
}

func instanceFlavors(c *client, to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{Use: "flavors", Short: "List the flavors with their limits", Example: "  belfry instance flavors"}
	return newQuery(cmd, to.ask).lists(c, "/v2/kafka/products", apiTable{rows: "products", columns: []apiColumn{
		{"FLAVOR", "product_id", nil}, {"MIN BROKERS", "properties.min_broker", nil}, {"MAX BROKERS", "properties.max_broker", nil},
		{"PARTITIONS/BROKER", "properties.max_partition_per_broker", nil}, {"MB/S/BROKER", "properties.max_bandwidth_per_broker", nil},
		{"+GROUPS/BROKER", "properties.max_consumer_per_broker", nil}, {"+TPS/BROKER", "properties.max_tps_per_broker", nil},
		{"MIN GB", "properties.min_storage", nil}, {"MAX GB", "properties.max_storage", nil},
	}})
}

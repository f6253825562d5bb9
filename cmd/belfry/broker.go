package main

import (
	"fmt"
	"maps"
	"net/http"

	"github.com/spf13/cobra"
)

const brokersPath = instancePath + "management/cluster"

var brokerTable = apiTable{rows: "cluster.brokers", warnings: "cluster.unknown", columns: []apiColumn{
	{"ID", "broker_id", nil}, {"HOST", "host", nil}, {"PORT", "port", nil}, {"RACK", "rack", nil}, {"CONTROLLER", "is_controller", asYesOrNo},
	{"IN SERVICE", "is_health", asYesOrNo}, {"LEADERS", "leaders", nil}, {"REPLICAS", "replicas", nil}, {"NOT IN SYNC", "under_replicated", nil},
	{"SAFE TO STOP", "safe_to_stop", asYesOrNo}, {"+WHY NOT", "reasons", nil},
}}

func brokerCommand(c *client) *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List the brokers, and whether each can be stopped", Example: "  belfry broker list -o wide"}
	return noun("broker", "List and describe brokers", newQuery(list, c.askBrokers).lists(c, brokersPath, brokerTable), brokerDescribe(c))
}

func brokerDescribe(c *client) *cobra.Command {
	return &cobra.Command{
		Use: "describe ID", Short: "Show a broker with its listeners", Args: exactly(1, "one broker ID"),
		Example: "  belfry broker describe 0", ValidArgsFunction: c.completeBrokers,
		RunE: func(cmd *cobra.Command, args []string) error {
			one, err := findRow(cmd, c.askBrokers, brokersPath, brokerTable, "broker", args[0])
			if err != nil {
				return err
			}
			more := map[string]any{"listeners": nil}
			if one["is_health"] == true { // only the broker itself knows them
				if err := c.askBrokers(cmd.Context(), http.MethodGet, instancePath+"brokers/"+args[0]+"/listeners", nil, &more); err != nil {
					complain(cmd.ErrOrStderr(), fmt.Errorf("warning: cannot read the listeners: %w", err))
				}
			}
			maps.Copy(one, more)
			if err := c.showObject(cmd, one, brokerTable.columns); err != nil {
				return err
			}
			return c.showListeners(cmd, one, apiColumn{"ADVERTISED", "advertised_address", nil})
		},
	}
}

// showListeners adds those of a broker or instance as a second table, for people.
func (c *client) showListeners(cmd *cobra.Command, of any, last apiColumn) error {
	all := listAt(of, "listeners")
	if !c.people() || len(all) == 0 {
		return nil
	}
	fmt.Fprintln(cmd.OutOrStdout())
	return c.show(cmd.OutOrStdout(), c.viewOf(all, []apiColumn{{"LISTENER", "name", nil}, {"PROTOCOL", "protocol", nil}, {"ADDRESS", "address", nil}, last}))
}

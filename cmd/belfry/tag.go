package main

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

const tagsPath = "/v2/-/kafka/" + instanceMark + "/tags"

var tagTable = apiTable{rows: "tags", columns: []apiColumn{{"KEY", "key", nil}, {"VALUE", "value", nil}}}

type tagBody struct {
	Key   string `json:"key"`
	Value string `json:"value,omitempty"`
}

func tagCommand(c *client) *cobra.Command {
	list := &cobra.Command{Use: "list", Short: "List the tags", Example: "  belfry tag list"}
	set := &cobra.Command{
		Use: "set KEY=VALUE…", Short: "Add tags, or change their values", Args: atLeastOne("KEY=VALUE"),
		Example: "  belfry tag set team=shop stage=test",
		RunE: func(cmd *cobra.Command, args []string) error {
			tags, err := parseTags("tag", args)
			if err != nil {
				return err
			}
			return c.changeTags(cmd, "create", "set", tags)
		},
	}
	remove := &cobra.Command{
		Use: "remove KEY…", Short: "Remove tags", Args: atLeastOne("key"),
		Example: "  belfry tag remove stage", ValidArgsFunction: completeFrom(c.askBrokers, tagsPath, tagTable),
		RunE: func(cmd *cobra.Command, keys []string) error {
			var tags []tagBody
			for _, key := range keys {
				tags = append(tags, tagBody{Key: key})
			}
			return c.changeTags(cmd, "delete", "removed", tags)
		},
	}
	return noun("tag", "List, set and remove the cluster's tags", newQuery(list, c.askBrokers).lists(c, tagsPath, tagTable), set, remove)
}

func (c *client) changeTags(cmd *cobra.Command, action, done string, tags []tagBody) error {
	if err := c.askBrokers(cmd.Context(), http.MethodPost, tagsPath+"/action", map[string]any{"action": action, "tags": tags}, nil); err != nil {
		return err
	}
	c.say(cmd.OutOrStdout(), "%s %s", done, plural(len(tags), "tag"))
	return c.done(cmd.OutOrStdout(), tags)
}

func parseTags(what string, pairs []string) ([]tagBody, error) {
	tags := []tagBody{}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, usageError{fmt.Errorf("%s %q: want KEY=VALUE", what, pair)}
		}
		if slices.ContainsFunc(tags, func(t tagBody) bool { return t.Key == key }) {
			return nil, usageError{fmt.Errorf("%s %q: the key is given twice, and can have one value", what, pair)}
		}
		tags = append(tags, tagBody{key, value})
	}
	return tags, nil
}

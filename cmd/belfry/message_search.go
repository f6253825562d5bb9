package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
)

var foundTable = apiTable{rows: "messages", columns: []apiColumn{
	{"PARTITION", "partition", nil}, {"OFFSET", "message_offset", nil}, {"TIME", "timestamp", asTime}, {"SIZE", "size", asSize}, {"KEY", "key", nil},
	{"VALUE", "value", nil}, {"+HEADERS", "headers", nil}, {"+KEY BASE64", "key_base64", nil}, {"+VALUE BASE64", "value_base64", nil},
}}

func messageSearch(c *client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "search TOPIC", Short: "Find messages by time, offset and text, the newest first", Args: exactly(1, "one topic name"),
		Long: "Find messages by time, offset and text, the newest first. Upper and lower case count alike.\n\n" +
			"Keys and values are cut at 4096 bytes, and those that are no text are shown by -o wide. `belfry message consume` prints them whole.",
		Example:           "  belfry message search orders --since 1h --text 42\n  belfry message search orders --partition 0 --offset 0 --limit 3",
		ValidArgsFunction: c.completeTopics,
	}
	q := newQuery(cmd, c.askBrokers)
	q.period("start_time", "end_time")
	q.number("partition", "partition", 0, "only this partition")
	q.number("offset", "message_offset", 0, "from this offset on, the oldest first")
	q.text("text", "keyword", "only with this text in key, value or headers")
	q.text("key", "key", "only with this text in the key")
	q.text("exclude", "exclude", "only with none of these texts in the value; commas separate them")
	q.number("limit", "limit", 1, "at most so many (default 10)")
	q.number("max-messages", "max_messages", 1, "how many messages are looked at (default 10000)")
	q.number("max-bytes", "max_bytes", 1, "how many bytes are looked at (default 64 MiB)")
	oldest := cmd.Flags().Bool("oldest", false, "the oldest first")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		q.values.Set("topic", args[0])
		q.values.Set("asc", strconv.FormatBool(*oldest))
		answer, err := q.show(c, instancePath+"messages", foundTable)
		if err != nil && strings.HasSuffix(err.Error(), kerr.UnknownTopicOrPartition.Error()) { // the API's errors are texts
			return ofTopic(args[0], kerr.UnknownTopicOrPartition)
		}
		if unread := textAt(answer, "scanned.missing_partitions"); unread != "" {
			return partialError{fmt.Errorf("these partitions could not be read: %s", unread)}
		}
		if valueAt(answer, "scanned.complete") == false {
			fmt.Fprintf(c.notes(cmd), "the search ended after %s messages: raise --max-messages or --max-bytes\n", textAt(answer, "scanned.messages"))
		}
		return err
	}
	return cmd
}

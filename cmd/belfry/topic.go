package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/agent/admin"
	"github.com/belfry-mq/belfry/broker/config"
)

func topicCommand(c *client) *cobra.Command {
	return noun("topic", "Create, list, describe, alter and delete topics",
		topicCreate(c), topicList(c), topicExport(c), topicDescribe(c), topicAlter(c), topicAccess(c), topicDelete(c), topicLead(c), topicDamage(c))
}

// settings reads NAME=VALUE arguments.
func settings(pairs []string) (map[string]*string, error) {
	m := map[string]*string{}
	for _, p := range pairs {
		name, value, ok := strings.Cut(p, "=")
		if !ok || name == "" {
			return nil, usageError{fmt.Errorf("--set %q: want NAME=VALUE", p)}
		}
		m[name] = &value
	}
	return m, nil
}

// createdBody says what became of a topic that was to be created.
type createdBody struct {
	Name       string `json:"name"`
	Created    bool   `json:"created"`
	ID         string `json:"topic_id,omitempty"`
	Partitions int32  `json:"partitions,omitempty"`
	Replicas   int16  `json:"replicas,omitempty"`
	Error      string `json:"error,omitempty"`
}

func topicCreate(c *client) *cobra.Command {
	var partitions int32
	var replicas int16
	var set []string
	cmd := &cobra.Command{
		Use: "create NAME…", Short: "Create topics", Args: atLeastOne("topic name"),
		Example: "  belfry topic create orders --partitions 6 --set retention.ms=3600000",
		RunE: func(cmd *cobra.Command, names []string) error {
			configs, err := settings(set)
			if err != nil {
				return err
			}
			return c.withCluster(cmd.Context(), func(ctx context.Context, a *admin.Client) error {
				created, err := a.CreateTopics(ctx, admin.NewTopics{Names: names, Partitions: partitions, Replicas: replicas, Settings: configs})
				if err != nil {
					return err
				}
				all := []createdBody{}
				err = each(cmd, names, func(n string) error {
					t := created[len(all)]
					if t.Err != nil {
						all = append(all, createdBody{Name: n, Error: t.Err.Error()})
						return t.Err
					}
					all = append(all, createdBody{Name: n, ID: t.ID, Created: true, Partitions: t.Partitions, Replicas: t.Replicas})
					c.say(cmd.OutOrStdout(), "created topic %s: %s, %s", n, plural(t.Partitions, "partition"), plural(t.Replicas, "replica"))
					return nil
				})
				return cmp.Or(c.done(cmd.OutOrStdout(), all), err)
			})
		},
	}
	cmd.Flags().Int32Var(&partitions, "partitions", -1, "number of partitions; -1 = the broker's num.partitions")
	cmd.Flags().Int16Var(&replicas, "replicas", -1, "number of replicas; -1 = the broker's default.replication.factor")
	cmd.Flags().StringArrayVar(&set, "set", nil, "topic setting NAME=VALUE; may be given again")
	completeWith(cmd, "set", settingNames(config.Topic, "="))
	return cmd
}

type topicBody struct {
	Name       string               `json:"name"`
	ID         string               `json:"topic_id"`
	Partitions int                  `json:"partition"`
	Replicas   int                  `json:"replication"`
	Internal   bool                 `json:"internal"`
	Detail     []partitionBody      `json:"partitions,omitempty"`
	Configs    []admin.TopicSetting `json:"configs,omitempty"`
}

// listedTopic is a topic in a list, where partitions is a number.
type listedTopic struct {
	Name     string `json:"name"`
	ID       string `json:"topic_id"`
	Count    int    `json:"partition"` // as partitions; what reads it goes on working
	Parts    int    `json:"partitions"`
	Replicas int    `json:"replication"`
	Internal bool   `json:"internal"`
}

type partitionBody struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Epoch     int32   `json:"leader_epoch"`
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
	Start     string  `json:"start_offset"`
	End       string  `json:"end_offset"`
	Earliest  number  `json:"earliest_offset"` // start_offset as a number
	Latest    number  `json:"latest_offset"`   // end_offset as a number
}

func topicList(c *client) *cobra.Command {
	var internal bool
	cmd := &cobra.Command{
		Use: "list", Short: "List topics", Args: noArgs,
		Example: "  belfry topic list -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.withCluster(cmd.Context(), func(ctx context.Context, a *admin.Client) error {
				ts, err := a.Topics(ctx)
				if err != nil {
					return err
				}
				v := view{columns: columns("NAME", "PARTITIONS", "REPLICAS", "+ID")}
				body := []listedTopic{}
				for _, t := range ts {
					if t.Internal && !internal {
						continue
					}
					n := len(t.Partitions)
					b := listedTopic{Name: t.Name, ID: t.ID, Count: n, Parts: n, Replicas: t.Replicas, Internal: t.Internal}
					body = append(body, b)
					v.rows = append(v.rows, []string{b.Name, strconv.Itoa(n), strconv.Itoa(b.Replicas), b.ID})
				}
				v.body = body
				return c.show(cmd.OutOrStdout(), v)
			})
		},
	}
	cmd.Flags().BoolVar(&internal, "internal", false, "also the broker's own topics")
	return cmd
}

func topicExport(c *client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "export", Short: "Write the topics with their main settings as CSV, or the first 5000 as XLSX", Args: noArgs,
		Example: "  belfry topic export\n  belfry topic export --file topics.xlsx",
	}
	cmd.RunE = newQuery(cmd, c.askBrokers).download(c, instancePath+"topics/export", 0o644, "csv", "xlsx")
	return cmd
}

func topicDescribe(c *client) *cobra.Command {
	return &cobra.Command{
		Use: "describe NAME", Short: "Show a topic's partitions and settings", Args: exactly(1, "one topic name"),
		Example:           "  belfry topic describe orders",
		ValidArgsFunction: c.completeTopics,
		RunE: func(cmd *cobra.Command, names []string) error {
			return c.withCluster(cmd.Context(), func(ctx context.Context, a *admin.Client) error {
				t, err := a.Topic(ctx, names[0])
				if err != nil {
					return inWords(err)
				}
				return c.showTopic(cmd, bodyOfTopic(t))
			})
		},
	}
}

func bodyOfTopic(t *admin.Topic) topicBody {
	b := topicBody{Name: t.Name, ID: t.ID, Partitions: len(t.Partitions), Replicas: t.Replicas, Internal: t.Internal, Configs: t.Settings}
	for _, p := range t.Partitions {
		b.Detail = append(b.Detail, partitionBody{
			Partition: p.Number, Leader: p.Leader, Epoch: p.Epoch, Replicas: p.Replicas, ISR: p.ISR,
			Start: numberOr(p.Start), End: numberOr(p.End), Earliest: number(p.Start), Latest: number(p.End),
		})
	}
	return b
}

func (c *client) showTopic(cmd *cobra.Command, b topicBody) error {
	v := view{columns: columns("PARTITION", "LEADER", "+EPOCH", "REPLICAS", "ISR", "START", "END"), body: b}
	for _, p := range b.Detail {
		v.rows = append(v.rows, []string{strconv.Itoa(int(p.Partition)), strconv.Itoa(int(p.Leader)), strconv.Itoa(int(p.Epoch)), ids(p.Replicas), ids(p.ISR), p.Start, p.End})
	}
	c.say(cmd.OutOrStdout(), "topic %s (%s): %s, %s", b.Name, b.ID, plural(b.Partitions, "partition"), plural(b.Replicas, "replica"))
	if err := c.show(cmd.OutOrStdout(), v); err != nil || !c.people() {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout())
	s := view{columns: columns("SETTING", "VALUE", "SOURCE")}
	for _, cfg := range b.Configs {
		if c.output == "wide" || !strings.Contains(strings.ToUpper(cfg.Source), "DEFAULT_CONFIG") {
			s.rows = append(s.rows, []string{cfg.Name, cfg.Value, cfg.Source})
		}
	}
	if len(s.rows) == 0 {
		fmt.Fprintln(cmd.OutOrStdout(), "all settings have their defaults; -o wide shows them")
		return nil
	}
	return c.show(cmd.OutOrStdout(), s)
}

func ids(in []int32) string {
	var out []string
	for _, i := range in {
		out = append(out, strconv.Itoa(int(i)))
	}
	return strings.Join(out, ",")
}

func topicAlter(c *client) *cobra.Command {
	var partitions int
	var set, unset []string
	cmd := &cobra.Command{
		Use: "alter NAME", Short: "Add partitions, change settings", Args: exactly(1, "one topic name"),
		Example:           "  belfry topic alter orders --partitions 12\n  belfry topic alter orders --set retention.ms=60000 --unset segment.bytes",
		ValidArgsFunction: c.completeTopics,
		RunE: func(cmd *cobra.Command, names []string) error {
			changes, err := settings(set)
			if err != nil {
				return err
			}
			if partitions == 0 && len(set)+len(unset) == 0 {
				return usageError{errors.New("nothing to change: give --partitions, --set or --unset")}
			}
			return c.withCluster(cmd.Context(), func(ctx context.Context, a *admin.Client) error {
				return c.alterTopic(ctx, cmd, a, admin.TopicChange{Name: names[0], Partitions: partitions, Set: changes, Unset: unset})
			})
		},
	}
	cmd.Flags().IntVar(&partitions, "partitions", 0, "new number of partitions; it only grows")
	cmd.Flags().StringArrayVar(&set, "set", nil, "setting NAME=VALUE; may be given again")
	cmd.Flags().StringArrayVar(&unset, "unset", nil, "setting that goes back to its default; may be given again")
	completeWith(cmd, "set", settingNames(config.Topic, "="))
	completeWith(cmd, "unset", settingNames(config.Topic, ""))
	return cmd
}

func (c *client) alterTopic(ctx context.Context, cmd *cobra.Command, a *admin.Client, change admin.TopicChange) error {
	done, err := a.AlterTopic(ctx, change)
	if done.Partitions != 0 {
		c.say(cmd.OutOrStdout(), "topic %s has %s", done.Name, plural(done.Partitions, "partition"))
	}
	if unknown := (*admin.UnknownSettingError)(nil); errors.As(err, &unknown) {
		return usageError{fmt.Errorf("--unset %s: topic %q has no such setting; `belfry topic describe %s -o wide` shows those there are", unknown.Setting, unknown.Topic, unknown.Topic)}
	}
	if err != nil {
		return inWords(err)
	}
	if n := len(done.Set) + len(done.Unset); n > 0 {
		c.say(cmd.OutOrStdout(), "changed %s of topic %s", plural(n, "setting"), done.Name)
	}
	return c.done(cmd.OutOrStdout(), change)
}

// deletedBody says what became of something that was to be deleted.
type deletedBody struct {
	Name    string `json:"name"`
	Deleted bool   `json:"deleted"`
	Error   string `json:"error,omitempty"`
}

// deletedTopic says what became of a topic that was to be deleted.
type deletedTopic struct {
	Name    string  `json:"name"`
	Deleted bool    `json:"deleted"`
	Free    float64 `json:"space_free_in_seconds"`
	Error   string  `json:"error,omitempty"`
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func topicDelete(c *client) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "delete NAME…", Short: "Delete topics with all their messages", Args: atLeastOne("topic name"),
		Example:           "  belfry topic delete orders --yes",
		ValidArgsFunction: c.completeTopics,
		RunE: func(cmd *cobra.Command, names []string) error {
			what := fmt.Sprintf("All messages of %s will be lost.", strings.Join(names, ", "))
			if err := confirm(cmd, yes, what, names[0]); err != nil {
				return err
			}
			return c.withCluster(cmd.Context(), func(ctx context.Context, a *admin.Client) error {
				deleted, err := a.DeleteTopics(ctx, names)
				if err != nil {
					return err
				}
				all := []deletedTopic{}
				err = each(cmd, names, func(n string) error {
					t := deleted[len(all)]
					all = append(all, deletedTopic{Name: n, Deleted: t.Err == nil, Free: t.Delay.Seconds(), Error: errorText(t.Err)})
					switch {
					case t.Err != nil:
					case t.Delay > 0:
						c.say(cmd.OutOrStdout(), "deleted topic %s; its disk space is free in %.0f s (file.delete.delay.ms)", n, t.Delay.Seconds())
					default:
						c.say(cmd.OutOrStdout(), "deleted topic %s", n)
					}
					return t.Err
				})
				return cmp.Or(c.done(cmd.OutOrStdout(), all), err)
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return cmd
}

package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/belfry-mq/belfry/agent/admin"
)

func (s *Server) topicRoutes() []route {
	const base = "/v2/{project_id}/instances/{instance_id}/"
	return []route{
		read(base+"topics", "dms:topic:list", "List the topics", s.topics),
		change(http.MethodPost, base+"topics", "dms:topic:create", "Kafka_create_topic", "Create a topic", s.createTopic),
		change(http.MethodPut, base+"topics", "dms:topic:modify", "Kafka_update_topics", "Change topics", s.changeTopics),
		change(http.MethodPost, base+"topics/delete", "dms:topic:delete", "Kafka_delete_topics", "Delete topics with all their messages", s.deleteTopics),
		read(base+"topics/export", "dms:topic:list", "The topics as a file for spreadsheets", s.exportTopics),
		change(http.MethodPost, base+"topics/leaders", "dms:partition:reassign", "Kafka_elect_leaders", "Have partitions of a topic be led by their preferred replicas, or one by another broker", s.leaders),
		read(base+"management/topics/{topic}", "dms:topic:get", "Show a topic with its partitions and replicas", s.topic),
		read("/v2/{project_id}/kafka/instances/{instance_id}/topics/{topic}/partitions", "dms:topic:get", "List the partitions of a topic", s.partitions),
	}
}

// Settings of a topic that the API has names of its own for.
const (
	retentionSetting = "retention.ms"
	inSyncSetting    = "min.insync.replicas"
	flushSetting     = "flush.messages"
)

// shownSettings are those that a list of topics has beside them.
var shownSettings = []string{"cleanup.policy", "max.message.bytes", "message.timestamp.type", "retention.bytes"}

const hour = 3_600_000 // ms

type topicSetting struct {
	Name   string `json:"name"`
	Value  string `json:"value"`
	Source string `json:"source,omitempty" doc:"where the value comes from"`
}

type topicBody struct {
	Name            string         `json:"name"`
	Partitions      int            `json:"partition"`
	Replicas        int            `json:"replication"`
	Retention       int64          `json:"retention_time" doc:"hours; -1: for ever"`
	SyncReplication bool           `json:"sync_replication" doc:"acks=all waits for all replicas"`
	SyncFlush       bool           `json:"sync_message_flush" doc:"each batch is on the disk before it is acknowledged"`
	Settings        []topicSetting `json:"topic_other_configs"`
	Internal        bool           `json:"internal"`
	UnderReplicated int            `json:"under_replicated" doc:"partitions with a replica that is not in sync"`
	Offline         int            `json:"offline" doc:"partitions without a leader"`
	Size            int64          `json:"size" doc:"bytes of all replicas"`
}

type topicList struct {
	Total     int         `json:"total"`
	Size      int         `json:"size" doc:"how many are in this answer"`
	Remaining int64       `json:"remain_partitions" doc:"that may still be created; -1: no limit"`
	Most      int64       `json:"max_partitions" doc:"-1: no limit"`
	Topics    []topicBody `json:"topics"`
	Missing   []string    `json:"missing" doc:"brokers that did not answer; the sizes leave their replicas out"`
}

type topicsIn struct {
	page
	Internal bool `query:"internal" doc:"internal topics, too"`
}

func (s *Server) topics(c *call, in *topicsIn) (*topicList, error) {
	found, err := s.admin.Topics(c)
	if err != nil {
		return nil, err
	}
	sizes, silent, err := s.topicSizes(c)
	if err != nil {
		return nil, err
	}
	list := &topicList{Most: -1, Remaining: -1, Missing: silentBrokers(silent)}
	used := int64(0)
	var all []topicBody
	for _, t := range found {
		if !t.Internal {
			used += int64(len(t.Partitions))
		}
		if !t.Internal || in.Internal {
			all = append(all, summary(t, sizes[t.Name]))
		}
	}
	if most := s.o.Instance().PartitionLimit; most > 0 {
		list.Most, list.Remaining = most, max(0, most-used)
	}
	list.Topics, list.Total, err = paged(&in.page, all, func(t topicBody) string { return t.Name }, order[topicBody]{
		"name":             func(a, b topicBody) int { return strings.Compare(a.Name, b.Name) },
		"partition":        func(a, b topicBody) int { return cmp.Compare(a.Partitions, b.Partitions) },
		"replication":      func(a, b topicBody) int { return cmp.Compare(a.Replicas, b.Replicas) },
		"size":             func(a, b topicBody) int { return cmp.Compare(a.Size, b.Size) },
		"under_replicated": func(a, b topicBody) int { return cmp.Compare(a.UnderReplicated, b.UnderReplicated) },
	})
	if err != nil {
		return nil, err
	}
	list.Size = len(list.Topics)
	return list, s.fillSettings(c, list.Topics)
}

func summary(t admin.Topic, size int64) topicBody {
	b := topicBody{Name: t.Name, Partitions: len(t.Partitions), Replicas: t.Replicas, Internal: t.Internal, Size: size, Settings: []topicSetting{}}
	for _, p := range t.Partitions {
		if len(p.ISR) < len(p.Replicas) {
			b.UnderReplicated++
		}
		if p.Leader < 0 {
			b.Offline++
		}
	}
	return b
}

// topicSizes returns the bytes of all replicas of each topic.
func (s *Server) topicSizes(ctx context.Context) (map[string]int64, []int32, error) {
	disks, silent, err := s.disks(ctx)
	sizes := map[string]int64{}
	for _, d := range disks {
		for _, r := range d.Replicas {
			sizes[r.Topic] += r.Bytes
		}
	}
	return sizes, silent, err
}

// fillSettings asks for the settings of the topics that are shown, and of no others.
func (s *Server) fillSettings(ctx context.Context, all []topicBody) error {
	names := make([]string, len(all))
	for i := range all {
		names[i] = all[i].Name
	}
	values, err := s.admin.TopicValues(ctx, names, append([]string{retentionSetting, inSyncSetting, flushSetting}, shownSettings...)...)
	if err != nil {
		return err
	}
	for i := range all {
		of := values[all[i].Name]
		all[i].apply(of)
		for _, name := range shownSettings {
			if value, ok := of[name]; ok {
				all[i].Settings = append(all[i].Settings, topicSetting{Name: name, Value: value})
			}
		}
	}
	return nil
}

// apply sets what the API has names of its own for.
func (t *topicBody) apply(values map[string]string) {
	t.Retention = -1
	if ms, err := strconv.ParseInt(values[retentionSetting], 10, 64); err == nil && ms >= 0 {
		t.Retention = ms / hour
	}
	t.SyncReplication = t.Replicas > 1 && values[inSyncSetting] == strconv.Itoa(t.Replicas)
	t.SyncFlush = values[flushSetting] == "1"
}

// topicChanges are the fields that creating and changing a topic have in common.
type topicChanges struct {
	Retention       *int64         `json:"retention_time,omitempty" doc:"hours"`
	SyncReplication *bool          `json:"sync_replication,omitempty"`
	SyncFlush       *bool          `json:"sync_message_flush,omitempty" doc:"false: the default, which is true for topics with fewer than 3 replicas"`
	Settings        []topicSetting `json:"topic_other_configs,omitempty"`
}

// longestRetention is what a topic's retention in hours may be, so that it is a number of milliseconds.
const longestRetention = 1 << 40

// settings returns the settings of a topic with so many replicas, and those that go back to their defaults.
func (t topicChanges) settings(replicas int) (set map[string]*string, unset []string, err error) {
	set = map[string]*string{}
	put := func(name, value string) { set[name] = &value }
	for _, one := range t.Settings {
		put(one.Name, one.Value)
	}
	if t.Retention != nil {
		if *t.Retention < 1 || *t.Retention > longestRetention {
			return nil, nil, outOfRange("retention_time", *t.Retention, 1, longestRetention)
		}
		put(retentionSetting, strconv.FormatInt(*t.Retention*hour, 10))
	}
	if t.SyncReplication != nil {
		switch {
		case *t.SyncReplication && replicas < 2:
			return nil, nil, problemOf(badValue, "sync_replication is true, and the topic has one replica: want at least 2")
		case *t.SyncReplication:
			put(inSyncSetting, strconv.Itoa(replicas))
		default:
			unset = append(unset, inSyncSetting)
		}
	}
	if t.SyncFlush != nil {
		if *t.SyncFlush {
			put(flushSetting, "1")
		} else {
			unset = append(unset, flushSetting)
		}
	}
	return set, unset, nil
}

type createTopicRequest struct {
	Body struct {
		Name       string `json:"id"`
		Partitions *int32 `json:"partition,omitempty" doc:"default: the setting num.partitions"`
		Replicas   *int16 `json:"replication,omitempty" doc:"default: the setting default.replication.factor, at most as many as there are brokers"`
		topicChanges
	}
}

type createdTopic struct {
	Name string `json:"name"`
}

func (s *Server) createTopic(c *call, in *createTopicRequest) (*createdTopic, error) {
	b := in.Body
	c.object = b.Name
	if b.Name == "" {
		return nil, problemOf(badValue, "id is empty: want the topic's name")
	}
	wanted := admin.NewTopics{Names: []string{b.Name}, Partitions: -1, Replicas: -1}
	if b.Partitions != nil {
		if wanted.Partitions = *b.Partitions; wanted.Partitions < 1 {
			return nil, problemOf(badValue, "partition is %d: want 1 or more", wanted.Partitions)
		}
	}
	if b.Replicas != nil {
		if wanted.Replicas = *b.Replicas; wanted.Replicas < 1 {
			return nil, problemOf(badValue, "replication is %d: want 1 or more", wanted.Replicas)
		}
	}
	if wanted.Replicas < 0 && b.SyncReplication != nil && *b.SyncReplication {
		usual, err := s.usualReplicas(c)
		if err != nil {
			return nil, err
		}
		wanted.Replicas = int16(usual)
	}
	var err error
	if wanted.Settings, _, err = b.settings(int(wanted.Replicas)); err != nil {
		return nil, err
	}
	created, err := s.admin.CreateTopics(c, wanted)
	if err == nil {
		err = created[0].Err
	}
	return &createdTopic{b.Name}, err
}

// usualReplicas returns how many replicas a topic has that is created without a number.
func (s *Server) usualReplicas(ctx context.Context) (int, error) {
	values, err := s.settings(ctx)
	if err != nil {
		return 0, err
	}
	brokers, err := s.admin.Brokers(ctx)
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(values["default.replication.factor"].Value)
	if err != nil {
		return 0, fmt.Errorf("cannot read the setting default.replication.factor: %w", err)
	}
	return min(n, len(brokers)), nil
}

type topicChange struct {
	Name       string `json:"id"`
	Partitions int    `json:"new_partition_numbers,omitempty" doc:"how many it has then; a topic only grows"`
	topicChanges
}

type changeTopicsRequest struct {
	Body struct {
		Topics []topicChange `json:"topics"`
	}
}

func (s *Server) changeTopics(c *call, in *changeTopicsRequest) (none, error) {
	var names []string
	var errs []error
	for _, change := range in.Body.Topics {
		names = append(names, change.Name)
		if err := s.changeTopic(c, change); err != nil {
			errs = append(errs, err)
		}
	}
	c.object = strings.Join(names, ",")
	switch {
	case len(names) == 0:
		return none{}, problemOf(badValue, "topics is empty: want at least one")
	case len(errs) == 1:
		return none{}, errs[0]
	case len(errs) > 1:
		p := explain(errs[0])
		return none{}, &problem{p.status, p.Code, errors.Join(errs...).Error()}
	}
	return none{}, nil
}

func (s *Server) changeTopic(ctx context.Context, change topicChange) error {
	t, err := s.admin.Topic(ctx, change.Name)
	if err != nil {
		return err
	}
	set, unset, err := change.settings(t.Replicas)
	if err != nil {
		return err
	}
	_, err = s.admin.AlterTopic(ctx, admin.TopicChange{Name: change.Name, Partitions: change.Partitions, Set: set, Unset: unset})
	if err != nil {
		return fmt.Errorf("topic %s: %w", change.Name, err)
	}
	return nil
}

type deleteTopicsRequest struct {
	Body struct {
		Topics []string `json:"topics"`
	}
}

type deletedTopic struct {
	Name string `json:"id"`
	Done bool   `json:"success"`
	Why  string `json:"error_msg,omitempty"`
}

type deletedTopics struct {
	Topics []deletedTopic `json:"topics"`
}

func (s *Server) deleteTopics(c *call, in *deleteTopicsRequest) (*deletedTopics, error) {
	names := in.Body.Topics
	c.object = strings.Join(names, ",")
	if len(names) == 0 {
		return nil, problemOf(badValue, "topics is empty: want at least one")
	}
	answers, err := s.admin.DeleteTopics(c, names)
	if err != nil {
		return nil, err
	}
	all := &deletedTopics{}
	for _, a := range answers {
		d := deletedTopic{Name: a.Name, Done: a.Err == nil}
		if a.Err != nil {
			d.Why = a.Err.Error()
			c.failures = append(c.failures, fmt.Errorf("%s: %w", a.Name, a.Err))
		}
		all.Topics = append(all.Topics, d)
	}
	if len(c.failures) == len(names) {
		return nil, c.failures[0]
	}
	return all, nil
}

type replicaBody struct {
	Broker int32 `json:"broker"`
	Leader bool  `json:"leader"`
	InSync bool  `json:"in_sync"`
	Size   int64 `json:"size" doc:"bytes; -1: its broker does not answer"`
	Lag    int64 `json:"lag" doc:"messages behind the leader; -1: its broker does not answer"`
}

type partitionDetail struct {
	Number   int32         `json:"partition"`
	Leader   int32         `json:"leader" doc:"-1: none"`
	End      int64         `json:"leo" doc:"offset after the last message that consumers can read; -1: no leader tells it"`
	HighMark int64         `json:"hw" doc:"the same"`
	Start    int64         `json:"lso" doc:"offset of the first message"`
	Size     int64         `json:"size" doc:"bytes of the largest replica"`
	Replicas []replicaBody `json:"replicas" doc:"the preferred leader first"`
}

type topicDetail struct {
	Name       string            `json:"topic"`
	Partitions []partitionDetail `json:"partitions"`
	Groups     []string          `json:"group_subscribed" doc:"groups that have members for it, or have committed offsets"`
	Settings   []topicSetting    `json:"topic_other_configs"`
}

type topicIn struct {
	Name string `path:"topic"`
}

// shownTopic returns a topic with the offsets that leaders tell soon.
func (s *Server) shownTopic(ctx context.Context, name string) (*admin.Topic, error) {
	ctx, cancel := context.WithTimeout(ctx, listLimit)
	defer cancel()
	return s.admin.Topic(ctx, name)
}

func (s *Server) topic(c *call, in *topicIn) (*topicDetail, error) {
	var t *admin.Topic
	var disks []admin.BrokerDisk
	var readers []admin.Reader
	// Why at the same time: each waits for a broker that is frozen.
	var all errgroup.Group
	all.Go(func() (err error) { t, err = s.shownTopic(c, in.Name); return err })
	all.Go(func() (err error) { disks, _, err = s.disks(c); return err }) // replicas without an answer have the size -1
	all.Go(func() (err error) {
		short, cancel := context.WithTimeout(c, listLimit)
		defer cancel()
		readers, _, err = s.admin.Readers(short, in.Name)
		return err
	})
	if err := all.Wait(); err != nil {
		return nil, err
	}
	d := &topicDetail{Name: t.Name, Partitions: detailsOf(t, disks), Groups: []string{}, Settings: []topicSetting{}}
	for _, one := range t.Settings {
		d.Settings = append(d.Settings, topicSetting(one))
	}
	for _, r := range readers {
		d.Groups = append(d.Groups, r.Group)
	}
	return d, nil
}

// detailsOf returns the partitions of a topic, with what the brokers' disks tell of their replicas.
func detailsOf(t *admin.Topic, disks []admin.BrokerDisk) []partitionDetail {
	type place struct{ broker, partition int32 }
	stored := map[place]replicaBody{}
	for _, disk := range disks {
		for _, have := range disk.Replicas {
			if have.Topic == t.Name {
				stored[place{disk.Broker, have.Partition}] = replicaBody{Size: have.Bytes, Lag: have.Lag}
			}
		}
	}
	all := make([]partitionDetail, len(t.Partitions))
	for i, p := range t.Partitions {
		d := partitionDetail{Number: p.Number, Leader: p.Leader, End: p.End, HighMark: p.End, Start: p.Start, Replicas: []replicaBody{}}
		for _, id := range p.Replicas {
			r, ok := stored[place{id, p.Number}]
			if !ok {
				r = replicaBody{Size: -1, Lag: -1}
			}
			r.Broker, r.Leader, r.InSync = id, id == p.Leader, slices.Contains(p.ISR, id)
			d.Size = max(d.Size, r.Size)
			d.Replicas = append(d.Replicas, r)
		}
		all[i] = d
	}
	return all
}

type partitionBody struct {
	Number   int32         `json:"partition"`
	Start    int64         `json:"start_offset"`
	End      int64         `json:"last_offset"`
	Messages int64         `json:"message_count" doc:"offsets, which are at least as many as messages"`
	Leader   int32         `json:"leader" doc:"-1: none"`
	Size     int64         `json:"size" doc:"bytes of the largest replica"`
	Replicas []replicaBody `json:"replicas" doc:"the preferred leader first"`
}

// health ranks a partition, the worst first: no leader, a replica out of sync, another leader than the preferred one, nothing wrong.
func (p partitionBody) health() int {
	switch {
	case p.Leader < 0:
		return 0
	case slices.ContainsFunc(p.Replicas, func(r replicaBody) bool { return !r.InSync }):
		return 1
	case len(p.Replicas) > 0 && !p.Replicas[0].Leader:
		return 2
	}
	return 3
}

type partitionList struct {
	Total      int             `json:"total"`
	Partitions []partitionBody `json:"partitions"`
}

type partitionsIn struct {
	topicIn
	page
}

func (s *Server) partitions(c *call, in *partitionsIn) (*partitionList, error) {
	var t *admin.Topic
	var disks []admin.BrokerDisk
	var both errgroup.Group
	both.Go(func() (err error) { t, err = s.shownTopic(c, in.Name); return err })
	both.Go(func() error { disks, _, _ = s.disks(c); return nil }) // the offsets are of use without the sizes
	if err := both.Wait(); err != nil {
		return nil, err
	}
	all := make([]partitionBody, len(t.Partitions))
	for i, p := range detailsOf(t, disks) {
		all[i] = partitionBody{p.Number, p.Start, p.End, max(0, p.End-max(0, p.Start)), p.Leader, p.Size, p.Replicas}
	}
	shown, total, err := paged(&in.page, all, func(p partitionBody) string { return strconv.Itoa(int(p.Number)) }, order[partitionBody]{
		"partition":     func(a, b partitionBody) int { return cmp.Compare(a.Number, b.Number) },
		"message_count": func(a, b partitionBody) int { return cmp.Compare(a.Messages, b.Messages) },
		"leader": func(a, b partitionBody) int {
			return cmp.Or(cmp.Compare(a.Leader, b.Leader), cmp.Compare(a.Number, b.Number))
		},
		"size": func(a, b partitionBody) int { return cmp.Compare(a.Size, b.Size) },
		"state": func(a, b partitionBody) int {
			return cmp.Or(cmp.Compare(a.health(), b.health()), cmp.Compare(a.Number, b.Number))
		},
	})
	return &partitionList{total, shown}, err
}

// sortedNames returns the names of a map in order.
func sortedNames[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/belfry-mq/belfry/agent/admin"
)

func (s *Server) groupRoutes() []route {
	const base = "/v2/{project_id}/instances/{instance_id}/"
	const ofGroup = "/v2/kafka/{project_id}/instances/{instance_id}/groups/{group}"
	return []route{
		read(base+"groups", "dms:group:list", "List the consumer groups", s.groups),
		change(http.MethodPost, base+"groups/batch-delete", "dms:group:delete", "Kafka_delete_groups", "Delete groups without members, with their committed offsets", s.deleteGroups),
		change(http.MethodDelete, base+"groups/{group}", "dms:group:delete", "Kafka_delete_groups", "Delete a group without members", s.deleteGroup),
		read(base+"management/groups/{group}", "dms:group:get", "Show a group with its members and offsets", s.group),
		read(ofGroup+"/members", "dms:group:get", "List the members of a group", s.members),
		read(ofGroup+"/message-offset", "dms:group:get", "List the committed offsets of a group", s.offsets),
		read(ofGroup+"/topics", "dms:group:get", "List the topics of a group", s.groupTopics),
		change(http.MethodPost, base+"management/groups/{group}/reset-message-offset", "dms:group:reset", "Kafka_reset_consumer_offset",
			"Set the committed offsets of a group without members, or show what would change", s.resetOffsets),
		change(http.MethodPut, base+"groups/{group}/reset-message-offset", "dms:group:reset", "Kafka_reset_consumer_offset", "The same", s.resetOffsets),
	}
}

type groupBody struct {
	Name        string `json:"group_id"`
	State       string `json:"state"`
	Coordinator int32  `json:"coordinator_id"`
	Lag         int64  `json:"lag" doc:"messages that the group can still read; -1: not known, or it has committed nothing"`
}

type groupList struct {
	Total   int         `json:"total"`
	Groups  []groupBody `json:"groups"`
	Missing []string    `json:"missing" doc:"brokers that did not answer; their groups are missing"`
}

type groupsIn struct {
	page
	Group string `query:"group" doc:"the same as search"`
	State string `query:"state"`
	Topic string `query:"topic" doc:"only groups that read this topic, with their lag in it"`
}

func (s *Server) groups(c *call, in *groupsIn) (*groupList, error) {
	in.Search = cmp.Or(in.Search, in.Group)
	byLag := strings.TrimPrefix(in.Sort, "-") == "lag"
	list := s.admin.GroupList
	if byLag { // then all have to be measured, otherwise those that are shown
		list = s.admin.GroupLags
	}
	if in.Topic != "" {
		list = func(ctx context.Context) ([]admin.Group, []int32, error) { return s.groupsOfTopic(ctx, in.Topic) }
	}
	found, silent, err := inTime(c, list)
	if err != nil {
		return nil, err
	}
	var all []groupBody
	for _, g := range found {
		if in.State == "" || strings.EqualFold(g.State, in.State) {
			all = append(all, groupBody{g.Name, g.State, g.Coordinator, g.Lag})
		}
	}
	shown, total, err := paged(&in.page, all, func(g groupBody) string { return g.Name }, order[groupBody]{
		"group_id": func(a, b groupBody) int { return strings.Compare(a.Name, b.Name) },
		"state":    func(a, b groupBody) int { return strings.Compare(a.State, b.State) },
		"lag":      func(a, b groupBody) int { return cmp.Compare(a.Lag, b.Lag) },
	})
	answer := &groupList{total, shown, silentBrokers(silent)}
	if err != nil || byLag || in.Topic != "" || len(shown) == 0 {
		return answer, err
	}
	return answer, s.measure(c, shown)
}

// groupsOfTopic returns the groups that read a topic, each with its lag in that topic, and the brokers that did not answer.
func (s *Server) groupsOfTopic(ctx context.Context, topic string) (found []admin.Group, silent []int32, err error) {
	var readers []admin.Reader
	// Why at the same time: each waits for a broker that is frozen.
	var both errgroup.Group
	both.Go(func() (err error) { readers, _, err = s.admin.Readers(ctx, topic); return err })
	both.Go(func() (err error) { found, silent, err = s.admin.GroupLags(ctx); return err })
	if err := both.Wait(); err != nil {
		return nil, nil, err
	}
	reads := make(map[string]bool, len(readers))
	for _, r := range readers {
		reads[r.Group] = true
	}
	found = slices.DeleteFunc(found, func(g admin.Group) bool { return !reads[g.Name] })
	for i := range found {
		found[i].Lag = lagInTopic(found[i].Progress, topic)
	}
	return found, silent, nil
}

// lagInTopic returns -1 if the lag of a partition is not known, or nothing is committed in the topic.
func lagInTopic(all []admin.Progress, topic string) int64 {
	sum := int64(-1)
	for _, p := range all {
		if p.Topic != topic {
			continue
		}
		if p.Lag < 0 {
			return -1
		}
		sum = max(sum, 0) + p.Lag
	}
	return sum
}

// measure fills in the lag of groups.
func (s *Server) measure(ctx context.Context, all []groupBody) error {
	names := make([]string, len(all))
	for i := range all {
		names[i] = all[i].Name
	}
	// Why a limit of its own: the list is shown without lag if a group coordinator does not answer.
	short, cancel := context.WithTimeout(ctx, listLimit)
	defer cancel()
	measured, err := s.admin.Groups(short, names...)
	if err != nil && ctx.Err() != nil {
		return err
	}
	for _, g := range measured {
		if i := slices.Index(names, g.Name); i >= 0 {
			all[i].Lag = g.Lag
		}
	}
	return nil
}

// listLimit bounds the wait for what a page can do without, such as the answer of a broker that is frozen.
const listLimit = 3 * time.Second

// inTime asks all brokers, and waits so long for those that do not answer.
func inTime[T any](ctx context.Context, ask func(context.Context) (T, []int32, error)) (T, []int32, error) {
	ctx, cancel := context.WithTimeout(ctx, listLimit)
	defer cancel()
	return ask(ctx)
}

func (s *Server) groupList(ctx context.Context) ([]admin.Group, []int32, error) {
	return inTime(ctx, s.admin.GroupList)
}

func (s *Server) disks(ctx context.Context) ([]admin.BrokerDisk, []int32, error) {
	return inTime(ctx, s.admin.Disks)
}

type groupIn struct {
	Name string `path:"group"`
}

func (s *Server) oneGroup(ctx context.Context, name string) (*admin.Group, error) {
	short, cancel := context.WithTimeout(ctx, 2*listLimit)
	defer cancel()
	found, err := s.admin.Groups(short, name)
	if err != nil && short.Err() != nil && ctx.Err() == nil {
		return nil, problemOf(noAnswer, "the coordinator of group %q does not answer: only it knows the group", name)
	}
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, problemOf(notFound, "there is no group %q", name)
	}
	return &found[0], nil
}

type assignmentBody struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

type memberBody struct {
	ID         string           `json:"member_id"`
	Host       string           `json:"host"`
	ClientID   string           `json:"client_id"`
	Instance   string           `json:"instance_id,omitempty"`
	Assignment []assignmentBody `json:"assignment"`
}

func membersOf(g *admin.Group) []memberBody {
	all := make([]memberBody, len(g.Members))
	for i, m := range g.Members {
		all[i] = memberBody{ID: m.ID, Host: m.Host, ClientID: m.ClientID, Instance: m.Instance, Assignment: []assignmentBody{}}
		for _, p := range g.Progress {
			if p.Member == nil || p.Member.ID != m.ID {
				continue
			}
			has := &all[i].Assignment
			if n := len(*has); n == 0 || (*has)[n-1].Topic != p.Topic { // they are in the order of topics
				*has = append(*has, assignmentBody{Topic: p.Topic})
			}
			last := &(*has)[len(*has)-1]
			last.Partitions = append(last.Partitions, p.Partition)
		}
	}
	return all
}

type offsetBody struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Committed int64  `json:"message_current_offset" doc:"-1: none"`
	End       int64  `json:"message_log_end_offset"`
	Lag       int64  `json:"lag" doc:"-1: not known"`
	Member    string `json:"consumer_id"`
	Host      string `json:"host"`
	ClientID  string `json:"client_id"`
}

func offsetsOf(g *admin.Group) []offsetBody {
	all := make([]offsetBody, len(g.Progress))
	for i, p := range g.Progress {
		all[i] = offsetBody{Topic: p.Topic, Partition: p.Partition, Committed: p.Committed, End: p.End, Lag: p.Lag}
		if m := p.Member; m != nil {
			all[i].Member, all[i].Host, all[i].ClientID = m.ID, m.Host, m.ClientID
		}
	}
	return all
}

type groupDetail struct {
	groupBody
	Strategy string       `json:"assignment_strategy"`
	Members  []memberBody `json:"members"`
	Offsets  []offsetBody `json:"group_message_offsets"`
}

type groupAnswer struct {
	Group groupDetail `json:"group"`
}

func (s *Server) group(c *call, in *groupIn) (*groupAnswer, error) {
	g, err := s.oneGroup(c, in.Name)
	if err != nil {
		return nil, err
	}
	return &groupAnswer{groupDetail{groupBody{g.Name, g.State, g.Coordinator, g.Lag}, g.Protocol, membersOf(g), offsetsOf(g)}}, nil
}

type memberList struct {
	Total   int          `json:"total"`
	Members []memberBody `json:"members"`
}

type groupPageIn struct {
	groupIn
	page
}

func (s *Server) members(c *call, in *groupPageIn) (*memberList, error) {
	g, err := s.oneGroup(c, in.Name)
	if err != nil {
		return nil, err
	}
	shown, total, err := paged(&in.page, membersOf(g), func(m memberBody) string { return m.ID }, order[memberBody]{
		"member_id": func(a, b memberBody) int { return strings.Compare(a.ID, b.ID) },
		"host":      func(a, b memberBody) int { return strings.Compare(a.Host, b.Host) },
	})
	return &memberList{total, shown}, err
}

type offsetList struct {
	Total   int          `json:"total"`
	Offsets []offsetBody `json:"group_message_offsets"`
}

type offsetsIn struct {
	groupPageIn
	Topic   string `query:"topic" doc:"only this one"`
	OnlyLag bool   `query:"only_lag" doc:"only partitions with messages that the group can still read"`
}

func (s *Server) offsets(c *call, in *offsetsIn) (*offsetList, error) {
	g, err := s.oneGroup(c, in.Name)
	if err != nil {
		return nil, err
	}
	all := slices.DeleteFunc(offsetsOf(g), func(o offsetBody) bool {
		return in.Topic != "" && o.Topic != in.Topic || in.OnlyLag && o.Lag <= 0
	})
	shown, total, err := paged(&in.page, all, func(o offsetBody) string { return o.Topic }, order[offsetBody]{
		"topic":     func(a, b offsetBody) int { return strings.Compare(a.Topic, b.Topic) },
		"partition": func(a, b offsetBody) int { return cmp.Compare(a.Partition, b.Partition) },
		"lag":       func(a, b offsetBody) int { return cmp.Compare(a.Lag, b.Lag) },
	})
	return &offsetList{total, shown}, err
}

type groupTopic struct {
	Topic      string `json:"topic"`
	Partitions int    `json:"partitions"`
	Lag        int64  `json:"lag" doc:"of the partitions where it is known"`
}

type groupTopicList struct {
	Total  int          `json:"total"`
	Topics []groupTopic `json:"topics"`
}

func (s *Server) groupTopics(c *call, in *groupPageIn) (*groupTopicList, error) {
	g, err := s.oneGroup(c, in.Name)
	if err != nil {
		return nil, err
	}
	var all []groupTopic
	for _, p := range g.Progress {
		if n := len(all); n == 0 || all[n-1].Topic != p.Topic {
			all = append(all, groupTopic{Topic: p.Topic})
		}
		last := &all[len(all)-1]
		last.Partitions++
		last.Lag += max(0, p.Lag)
	}
	shown, total, err := paged(&in.page, all, func(t groupTopic) string { return t.Topic }, order[groupTopic]{
		"topic": func(a, b groupTopic) int { return strings.Compare(a.Topic, b.Topic) },
		"lag":   func(a, b groupTopic) int { return cmp.Compare(a.Lag, b.Lag) },
	})
	return &groupTopicList{total, shown}, err
}

type deleteGroupsRequest struct {
	Body struct {
		Groups []string `json:"group_ids"`
	}
}

type failedGroup struct {
	Name string `json:"group_id"`
	Why  string `json:"error_message"`
}

type failedGroups struct {
	Total  int           `json:"total" doc:"groups that were not deleted"`
	Groups []failedGroup `json:"failed_groups"`
}

func (s *Server) deleteGroups(c *call, in *deleteGroupsRequest) (*failedGroups, error) {
	names := in.Body.Groups
	c.object = strings.Join(names, ",")
	if len(names) == 0 {
		return nil, problemOf(badValue, "group_ids is empty: want at least one")
	}
	answers, err := s.admin.DeleteGroups(c, names)
	if err != nil {
		return nil, err
	}
	all := &failedGroups{Groups: []failedGroup{}}
	for _, a := range answers {
		if a.Err != nil {
			all.Groups = append(all.Groups, failedGroup{a.Name, a.Err.Error()})
			c.failures = append(c.failures, fmt.Errorf("%s: %w", a.Name, a.Err))
		}
	}
	all.Total = len(all.Groups)
	return all, nil
}

func (s *Server) deleteGroup(c *call, in *groupIn) (none, error) {
	answers, err := s.admin.DeleteGroups(c, []string{in.Name})
	if err == nil {
		err = answers[0].Err
	}
	return none{}, err
}

type resetRequest struct {
	Name string `path:"group"`
	Body struct {
		Topic     string `json:"topic" doc:"empty: every topic for which the group has committed offsets"`
		Partition *int32 `json:"partition,omitempty" doc:"-1 or missing: all"`
		Offset    *int64 `json:"message_offset,omitempty"`
		Time      *int64 `json:"timestamp,omitempty" doc:"ms since 1970: the first message that is not older"`
		To        string `json:"to,omitempty" doc:"earliest or latest"`
		Shift     *int64 `json:"shift,omitempty" doc:"so many messages after the committed offset, or with a negative number before it"`
		DryRun    bool   `json:"dry_run,omitempty" doc:"only show what would change"`
	}
}

type resetOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Before    int64  `json:"before" doc:"-1: none"`
	After     int64  `json:"after"`
	End       int64  `json:"end" doc:"offset after the last message"`
}

type resetAnswer struct {
	Offsets []resetOffset `json:"offsets"`
}

// position returns where the offsets go. One of the fields has to say it.
func (r *resetRequest) position() (to admin.Position, err error) {
	b := r.Body
	given := 0
	if b.Offset != nil {
		if *b.Offset < 0 {
			return to, problemOf(badValue, "message_offset is %d: want 0 or more", *b.Offset)
		}
		to, given = admin.Position{Kind: admin.AtOffset, Offset: *b.Offset}, given+1
	}
	if b.Time != nil {
		to, given = admin.Position{Kind: admin.AtTime, Time: time.UnixMilli(*b.Time)}, given+1
	}
	if b.Shift != nil {
		to, given = admin.Position{Kind: admin.AtShift, Offset: *b.Shift}, given+1
	}
	if b.To != "" {
		if err := oneOf("to", b.To, "earliest", "latest"); err != nil {
			return to, err
		}
		to, given = admin.Position{Kind: admin.AtStart}, given+1
		if b.To == "latest" {
			to.Kind = admin.AtEnd
		}
	}
	if given != 1 {
		return to, problemOf(badValue, "%d of message_offset, timestamp, to and shift are given: want one", given)
	}
	return to, nil
}

func (s *Server) resetOffsets(c *call, in *resetRequest) (*resetAnswer, error) {
	to, err := in.position()
	if err != nil {
		return nil, err
	}
	r := admin.ResetRequest{Group: in.Name, Topic: in.Body.Topic, Partition: -1, To: to}
	if in.Body.Partition != nil {
		r.Partition = *in.Body.Partition
	}
	plan, err := s.admin.PlanReset(c, r)
	if err != nil {
		return nil, err
	}
	answer := &resetAnswer{Offsets: make([]resetOffset, len(plan.Offsets))}
	for i, o := range plan.Offsets {
		answer.Offsets[i] = resetOffset{o.Topic, o.Partition, o.Before, o.After, o.End}
	}
	if c.unchanged = in.Body.DryRun; in.Body.DryRun {
		return answer, nil
	}
	return answer, s.admin.Reset(c, plan)
}

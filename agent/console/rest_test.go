package console

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/belfry-mq/belfry/agent/audit"
	"github.com/belfry-mq/belfry/broker/brokertest"
	"github.com/belfry-mq/belfry/broker/config"
)

// produce sends messages with the values 0, 1, 2 … to one partition, a minute apart, the first at the time 0.
func (a *api) produce(topic string, partition int32, n int) {
	a.t.Helper()
	k, err := kgo.NewClient(kgo.SeedBrokers(a.broker.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		a.t.Fatal(err)
	}
	defer k.Close()
	for i := range n {
		r := &kgo.Record{
			Topic: topic, Partition: partition, Key: fmt.Append(nil, "key-", i%3), Value: fmt.Append(nil, i), Timestamp: time.UnixMilli(int64(i+1) * 60_000),
			Headers: []kgo.RecordHeader{{Key: "source", Value: []byte("test")}},
		}
		if err := k.ProduceSync(a.t.Context(), r).FirstErr(); err != nil {
			a.t.Fatal(err)
		}
	}
}

// TestTopicsByAPI: create, list, change, show, delete, and what is refused names value and limit.
func TestTopicsByAPI(t *testing.T) {
	a := startAPI(t, nil)
	a.do(http.MethodPost, "topics", `{"id": "orders", "partition": 2, "retention_time": 24, "sync_message_flush": true, "topic_other_configs": [{"name": "cleanup.policy", "value": "compact"}]}`, http.StatusOK, nil)
	for i := range 5 {
		a.do(http.MethodPost, "topics", fmt.Sprintf(`{"id": "many-%d", "partition": %d}`, i, 5-i), http.StatusOK, nil)
	}
	var list topicList
	a.get("topics?limit=2&offset=1&search=MANY&sort=-partition", &list)
	if list.Total != 5 || list.Size != 2 || list.Topics[0].Name != "many-1" || list.Topics[1].Name != "many-2" || list.Remaining != -1 {
		t.Errorf("page %+v", list)
	}
	a.get("topics?search=orders", &list)
	if o := list.Topics[0]; o.Partitions != 2 || o.Retention != 24 || !o.SyncFlush || o.SyncReplication || o.Settings[0] != (topicSetting{Name: "cleanup.policy", Value: "compact"}) {
		t.Errorf("orders is %+v", o)
	}
	a.do(http.MethodPut, "topics", `{"topics": [{"id": "orders", "new_partition_numbers": 3, "retention_time": 48, "sync_message_flush": false}]}`, http.StatusNoContent, nil)
	a.produce("orders", 2, 4)
	var detail topicDetail
	a.get("management/topics/orders", &detail)
	if len(detail.Partitions) != 3 || detail.Partitions[2].End != 4 || !detail.Partitions[2].Replicas[0].Leader || detail.Partitions[2].Size <= 0 {
		t.Errorf("orders is %+v", detail)
	}
	var access topicAccessBody
	if a.get("/v1/p/instances/default/topics/orders/accesspolicy", &access); !access.Open || len(access.Policies) != 0 || !strings.Contains(access.Reason, "security=on") {
		t.Errorf("without access rules orders may be used by %+v", access)
	}
	for _, query := range []string{"offset=2", "sort=-size", "sort=-message_count"} {
		var part partitionList
		a.get("topics/orders/partitions?limit=1&"+query, &part)
		if p := part.Partitions; part.Total != 3 || len(p) != 1 || p[0].Number != 2 || p[0].Start != 0 || p[0].End != 4 || p[0].Messages != 4 || !p[0].Replicas[0].InSync {
			t.Errorf("partitions with %s: %+v", query, part)
		}
	}
	var deleted deletedTopics
	a.do(http.MethodPost, "topics/delete", `{"topics": ["orders", "nothing"]}`, http.StatusOK, &deleted)
	if !deleted.Topics[0].Done || deleted.Topics[1].Done || deleted.Topics[1].Why == "" {
		t.Errorf("deleted %+v", deleted)
	}
	for body, want := range map[string]int{
		`{"id": "many-0"}`: http.StatusConflict, `{"id": "a b"}`: http.StatusBadRequest, `{"id": "x", "partition": 0}`: http.StatusBadRequest,
		`{"id": "x", "replication": 2}`: http.StatusBadRequest, `{"id": "x", "sync_replication": true}`: http.StatusBadRequest, `{"id": "x", "retention_time": 0}`: http.StatusBadRequest,
	} {
		a.do(http.MethodPost, "topics", body, want, nil)
	}
	a.do(http.MethodGet, "management/topics/nothing", "", http.StatusNotFound, nil)
	events, err := a.o.Audit.Query(audit.Filter{Name: "Kafka_delete_topics"})
	if err != nil || len(events) != 1 || events[0].Name != "Kafka_delete_topicsFailure" || !strings.Contains(events[0].Response, "nothing") || events[0].User != "admin" {
		t.Errorf("a deletion of which a part failed is in the audit log as %+v, %v", events, err)
	}
}

// TestGroupsByAPI: offsets, the dry run of a reset, the reset, and deletion.
func TestGroupsByAPI(t *testing.T) {
	a := startAPI(t, nil)
	a.do(http.MethodPost, "topics", `{"id": "orders", "partition": 1}`, http.StatusOK, nil)
	a.produce("orders", 0, 10)
	member, err := kgo.NewClient(kgo.SeedBrokers(a.broker.Addr()), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.ClientID("reader"))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	fetched := member.PollRecords(t.Context(), 10)
	if err := errors.Join(fetched.Err(), member.CommitRecords(t.Context(), fetched.Records()[:4]...)); err != nil {
		t.Fatal(err)
	}
	var one groupAnswer
	a.get("management/groups/billing", &one)
	if g := one.Group; g.Lag != 6 || g.State != "Stable" || len(g.Members) != 1 || g.Members[0].ClientID != "reader" || len(g.Members[0].Assignment) != 1 || g.Offsets[0].Committed != 4 {
		t.Errorf("billing is %+v", g)
	}
	a.do(http.MethodPost, "management/groups/billing/reset-message-offset", `{"to": "earliest", "dry_run": true}`, http.StatusConflict, nil)
	if err := member.LeaveGroupContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		body  string
		after int64
	}{
		{`{"topic": "orders", "partition": -1, "message_offset": 7}`, 7}, {`{"shift": -2}`, 2}, {`{"to": "earliest"}`, 0}, {`{"to": "latest"}`, 10},
		{`{"timestamp": 180000}`, 2}, {`{"topic": "orders", "message_offset": 99}`, 10},
	} {
		var plan resetAnswer
		a.do(http.MethodPost, "management/groups/billing/reset-message-offset", strings.Replace(test.body, "{", `{"dry_run": true, `, 1), http.StatusOK, &plan)
		if len(plan.Offsets) != 1 || plan.Offsets[0] != (resetOffset{"orders", 0, 4, test.after, 10}) {
			t.Errorf("%s: %+v", test.body, plan)
		}
	}
	a.do(http.MethodPost, "management/groups/billing/reset-message-offset", `{"topic": "orders", "message_offset": 8}`, http.StatusOK, nil)
	a.same("/v2/kafka/p/instances/default/groups/billing/topics", `{"total": 1, "topics": [{"topic": "orders", "partitions": 1, "lag": 2}]}`)
	var list groupList
	for _, query := range []string{"", "?sort=-lag", "?group=bill", "?topic=orders"} {
		a.get("groups"+query, &list)
		if list.Total != 1 || list.Groups[0].Lag != 2 || list.Groups[0].State != "Empty" {
			t.Errorf("groups%s: %+v", query, list)
		}
	}
	a.do(http.MethodPost, "topics", `{"id": "refunds", "partition": 1}`, http.StatusOK, nil)
	a.produce("refunds", 0, 5)
	a.same("groups?topic=refunds", `{"total": 0, "groups": [], "missing": []}`)
	a.do(http.MethodPost, "management/groups/billing/reset-message-offset", `{"topic": "refunds", "to": "earliest"}`, http.StatusOK, nil)
	if a.get("groups?topic=refunds", &list); list.Total != 1 || list.Groups[0].Lag != 5 {
		t.Errorf("the groups of one topic have the lag of others, too: %+v", list)
	}
	a.do(http.MethodPost, "management/groups/billing/reset-message-offset", `{"topic": "orders"}`, http.StatusBadRequest, nil)
	a.do(http.MethodDelete, "groups/billing", "", http.StatusNoContent, nil)
	a.do(http.MethodGet, "management/groups/billing", "", http.StatusNotFound, nil)
}

// TestMessagesByAPI: the newest and the oldest, by offset, time and text, over partitions, within a budget.
func TestMessagesByAPI(t *testing.T) {
	a := startAPI(t, nil)
	a.do(http.MethodPost, "topics", `{"id": "orders", "partition": 2}`, http.StatusOK, nil)
	a.produce("orders", 0, 30)
	a.produce("orders", 1, 5)
	for _, test := range []struct{ query, want string }{
		{"limit=3", "0/29 0/28 0/27"},
		{"limit=3&offset=26", "0/4 1/3 0/3"},
		{"limit=4&asc=true", "0/0 1/0 0/1 1/1"},
		{"partition=1&asc=true&limit=2&offset=1", "1/1 1/2"},
		{"partition=0&message_offset=12&limit=2", "0/12 0/13"},
		{"start_time=180000&end_time=240000", "1/2 0/2"},
		{"keyword=KEY-1&partition=1", "1/4 1/1"},
		{"keyword=29", "0/29"},
		{"key=KEY-1&partition=1&include=4,", "1/4"},
		{"partition=1&exclude=4,2,1", "1/3 1/0"},
		{"keyword=nothing", ""},
	} {
		var list messageList
		a.get("messages?topic=orders&"+test.query, &list)
		var got []string
		for _, m := range list.Messages {
			got = append(got, fmt.Sprintf("%d/%s", m.Partition, *m.Value))
		}
		if strings.Join(got, " ") != test.want || !list.Scanned.Complete {
			t.Errorf("%s: %q, want %q; %+v", test.query, got, test.want, list.Scanned)
		}
	}
	var list messageList
	a.get("messages?topic=orders&keyword=nothing&max_messages=5", &list)
	if list.Scanned.Complete || list.Scanned.Messages < 5 || list.Total != 35 {
		t.Errorf("a search past its budget: %+v of %d", list.Scanned, list.Total)
	}
	if status, b := a.ask(http.MethodGet, "messages?topic=orders&partition=0&message_offset=17&download=true", ""); status != http.StatusOK || string(b) != "17" {
		t.Errorf("download: %d %q", status, b)
	}
	long := strings.Repeat("é", longestPreview) // of two bytes each
	k, err := kgo.NewClient(kgo.SeedBrokers(a.broker.Addr()), kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	if err := k.ProduceSync(t.Context(), &kgo.Record{Partition: 1, Key: []byte{0xff, 0}, Value: []byte("a" + long), Timestamp: time.UnixMilli(1e9)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	a.get("messages?topic=orders&limit=1&keyword=A%C3%A9", &list)
	if m := list.Messages[0]; !m.Huge || m.Size != 2*longestPreview+3 || *m.Value != "a"+long[:longestPreview-2] || m.Key != nil || string(m.KeyBytes) != "\xff\x00" {
		t.Errorf("a long message: huge %v, size %d, key %v %v, %d bytes", m.Huge, m.Size, m.Key, m.KeyBytes, len(*m.Value))
	}
	if _, b := a.ask(http.MethodGet, "messages?topic=orders&partition=1&message_offset=5&download=true", ""); string(b) != "a"+long {
		t.Errorf("the download has %d bytes, want %d", len(b), len(long)+1)
	}
	a.do(http.MethodGet, "messages?topic=orders&partition=0&message_offset=99&download=true", "", http.StatusNotFound, nil)
	a.do(http.MethodGet, "messages?topic=orders&partition=7", "", http.StatusNotFound, nil)
}

// TestProduceByAPI: a message to the partition that is named, or that its key chooses; and messages before an offset are deleted.
func TestProduceByAPI(t *testing.T) {
	a := startAPI(t, nil)
	a.do(http.MethodPost, "topics", `{"id": "orders", "partition": 3}`, http.StatusOK, nil)
	send := func(properties string, want int) (made producedMessage) {
		t.Helper()
		a.do(http.MethodPost, "messages/action?action_id=send", `{"topic": "orders", "body": "a customer's address", "property_list": [`+properties+`]}`, want, &made)
		return made
	}
	for i := range int64(2) {
		if got := send(`{"name": "PARTITION", "value": "2"}`, http.StatusOK); got != (producedMessage{"orders", 2, i}) {
			t.Errorf("produced %+v", got)
		}
	}
	first, second := send(`{"name": "KEY", "value": "alice"}`, http.StatusOK), send(`{"name": "KEY", "value": "alice"}`, http.StatusOK)
	if first.Partition != second.Partition {
		t.Errorf("messages of one key are in the partitions %d and %d", first.Partition, second.Partition)
	}
	a.do(http.MethodPost, "topics/delete", `{"topics": ["orders"]}`, http.StatusOK, nil)
	a.do(http.MethodPost, "topics", `{"id": "orders", "partition": 3}`, http.StatusOK, nil)
	for i := range int64(2) {
		if got := send(`{"name": "PARTITION", "value": "2"}`, http.StatusOK); got != (producedMessage{"orders", 2, i}) {
			t.Errorf("produced to the topic made anew: %+v", got)
		}
	}
	send(`{"name": "PARTITION", "value": "3"}`, http.StatusBadRequest)
	send(`{"name": "TAG", "value": "3"}`, http.StatusBadRequest)
	a.do(http.MethodPost, "messages/action", `{"topic": "nothing", "body": ""}`, http.StatusNotFound, nil)
	const remove = "/v2/p/kafka/instances/default/topics/orders/messages/delete"
	var deleted deletedMessagesList
	a.do(http.MethodPost, remove, `{"partitions": [{"partition": 2, "offset": 1}, {"partition": 7, "offset": 1}]}`, http.StatusOK, &deleted)
	if all := deleted.Partitions; len(all) != 2 || all[0] != (deletedMessages{Number: 2, Result: "success", Messages: 1, Start: 1}) || all[1].Result != "failed" || all[1].Why == "" {
		t.Errorf("deleted %+v", deleted)
	}
	a.do(http.MethodPost, remove, `{"partitions": [{"partition": 2, "offset": 99}]}`, http.StatusBadRequest, nil)
	a.do(http.MethodPost, "management/groups/audit/reset-message-offset", `{"topic": "orders", "to": "earliest"}`, http.StatusOK, nil)
	a.do(http.MethodPost, remove, `{"partitions": [{"partition": -1, "timestamp": 9000000000000}], "dry_run": true}`, http.StatusOK, &deleted)
	if len(deleted.Partitions) != 3 || deleted.Partitions[2] != (deletedMessages{Number: 2, Result: "planned", Messages: 1, Start: 2}) || !slices.Equal(deleted.Unread, []unreadMessages{{"audit", 1}}) {
		t.Errorf("would delete %+v", deleted)
	}
	a.do(http.MethodPost, remove, `{"partitions": [{"partition": 2}]}`, http.StatusBadRequest, nil)
	a.do(http.MethodPost, remove, `{"partitions": []}`, http.StatusBadRequest, nil)
	events, err := a.o.Audit.Query(audit.Filter{Name: "Kafka_produce_messageSuccess"})
	if err != nil || len(events) != 6 || strings.Contains(events[0].Request, "address") || strings.Contains(events[0].Request, "alice") {
		t.Errorf("in the audit log: %+v, %v", events, err)
	}
}

// TestUsersByAPI: Kafka's users and who may use a topic.
func TestUsersByAPI(t *testing.T) {
	a := startAPI(t, map[string]string{"authorizer.class.name": config.StandardAuthorizer, "super.users": "User:ANONYMOUS"})
	a.do(http.MethodPost, "topics", `{"id": "orders"}`, http.StatusOK, nil)
	a.do(http.MethodPost, "users", `{"user_name": "alice", "user_passwd": "Wonder-land7"}`, http.StatusNoContent, nil)
	a.do(http.MethodPost, "users", `{"user_name": "alice", "user_passwd": "Wonder-land7"}`, http.StatusConflict, nil)
	a.do(http.MethodPost, "users", `{"user_name": "bob", "user_passwd": "short"}`, http.StatusBadRequest, nil)
	a.do(http.MethodPut, "users/alice", `{"new_password": "Wonder-land8"}`, http.StatusNoContent, nil)
	a.same("users", `{"total": 1, "users": [{"user_name": "alice", "role": "guest", "default_app": false, "mechanisms": ["SCRAM-SHA-512"]}]}`)
	const access = "/v1/p/instances/default/topics/orders/accesspolicy"
	set := func(policies string, want int) {
		t.Helper()
		a.do(http.MethodPost, "/v1/p/instances/default/topics/accesspolicy", `{"topics": [{"name": "orders", "policies": [`+policies+`]}]}`, want, nil)
	}
	a.same(access, `{"name": "orders", "topic_type": 0, "open": true, "policies": []}`)
	set(`{"user_name": "alice", "access_policy": "all"}, {"user_name": "bob", "access_policy": "sub"}`, http.StatusNoContent)
	set(`{"user_name": "alice", "access_policy": "pub"}`, http.StatusNoContent)
	a.same(access, `{"name": "orders", "topic_type": 0, "open": false, "policies": [{"user_name": "alice", "access_policy": "pub", "owner": false}]}`)
	set(`{"user_name": "alice", "access_policy": "write"}`, http.StatusBadRequest)
	set(``, http.StatusNoContent)
	a.same(access, `{"name": "orders", "topic_type": 0, "open": true, "policies": []}`)
	a.do(http.MethodPut, "users", `{"action": "delete", "users": ["alice"]}`, http.StatusNoContent, nil)
	a.do(http.MethodPut, "users", `{"action": "delete", "users": ["alice"]}`, http.StatusNotFound, nil)
}

// TestLimitsParametersAndTags: quotas of clients and topics, parameters, tags.
func TestLimitsParametersAndTags(t *testing.T) {
	a := startAPI(t, nil)
	a.do(http.MethodPost, "topics", `{"id": "orders"}`, http.StatusOK, nil)
	const clients, topics = "/v2/kafka/p/instances/default/kafka-user-client-quota", "/v2/kafka/p/instances/default/kafka-topic-quota"
	a.do(http.MethodPost, clients, `{"user": "alice", "client-default": true, "producer-byte-rate": 1000, "consumer-byte-rate": 2000}`, http.StatusOK, nil)
	a.do(http.MethodPut, clients, `{"user": "alice", "client-default": true, "producer-byte-rate": 1500}`, http.StatusOK, nil)
	a.same(clients, `{"count": 1, "quotas": [{"user": "alice", "client-default": true, "producer-byte-rate": 1500, "producer_byte_rate": 1500}]}`)
	a.do(http.MethodPost, clients, `{"producer-byte-rate": 1500}`, http.StatusBadRequest, nil)
	a.do(http.MethodPost, clients, `{"user": "alice"}`, http.StatusBadRequest, nil)
	a.do(http.MethodDelete, clients, `{"user": "alice", "client-default": true}`, http.StatusOK, nil)
	a.do(http.MethodDelete, clients, `{"user": "alice", "client-default": true}`, http.StatusNotFound, nil)
	a.do(http.MethodPost, topics, `{"topic": "orders", "consumer_byte_rate": 5000}`, http.StatusOK, nil)
	a.same(topics, `{"count": 1, "quotas": [{"topic": "orders", "consumer-byte-rate": 5000, "consumer_byte_rate": 5000}]}`)
	a.do(http.MethodDelete, topics, `{"topic": "orders"}`, http.StatusOK, nil)
	a.same(topics, `{"count": 0, "quotas": []}`)

	var changed changedConfigs
	a.do(http.MethodPut, "configs", `{"kafka_configs": [{"name": "message.max.bytes", "value": "5000000"}]}`, http.StatusOK, &changed)
	var configs configList
	a.get("configs", &configs)
	if c := configs.Configs[1]; c.Name != "message.max.bytes" || c.Value != "5000000" || c.Kind != "dynamic" || changed.ID == "" || changed.Dynamic != 1 {
		t.Errorf("parameters %+v, changed %+v", configs, changed)
	}
	for body, want := range map[string]int{
		`{"name": "message.max.bytes", "value": "many"}`: http.StatusBadRequest, `{"name": "log.retention.hours", "value": "1"}`: http.StatusBadRequest, `{"name": "nothing"}`: http.StatusNotFound,
	} {
		a.do(http.MethodPut, "configs", `{"kafka_configs": [`+body+`]}`, want, nil)
	}
	var tasks taskList
	a.get("tasks?search=change", &tasks)
	if len(tasks.Tasks) != 2 || tasks.Tasks[0].Status != "FAILED" || tasks.Tasks[1].ID != changed.ID || tasks.Tasks[1].Status != "SUCCESS" || tasks.Tasks[1].User != "admin" {
		t.Errorf("tasks %+v", tasks)
	}
	a.do(http.MethodDelete, "tasks/"+changed.ID, "", http.StatusNoContent, nil)
	a.do(http.MethodGet, "tasks/"+changed.ID, "", http.StatusNotFound, nil)

	const tags = "/v2/p/kafka/default/tags"
	a.do(http.MethodPost, tags+"/action", `{"action": "create", "tags": [{"key": "stage", "value": "test"}, {"key": "owner", "value": "the team"}]}`, http.StatusNoContent, nil)
	a.do(http.MethodPost, tags+"/action", `{"action": "delete", "tags": [{"key": "stage"}]}`, http.StatusNoContent, nil)
	a.same(tags, `{"tags": [{"key": "owner", "value": "the team"}]}`)
	a.same("/v2/p/kafka/tags", `{"tags": [{"key": "owner", "values": ["the team"]}]}`)
	for _, bad := range []string{`{"key": "a=b", "value": "c"}`, `{"key": "a", "value": ""}`, `{"key": " a", "value": "c"}`, `{"key": "` + strings.Repeat("a", 37) + `", "value": "c"}`} {
		a.do(http.MethodPost, tags+"/action", `{"action": "create", "tags": [`+bad+`]}`, http.StatusBadRequest, nil)
	}
}

// TestOverviews: what shows the cluster as a whole has its numbers.
func TestOverviews(t *testing.T) {
	a := startAPI(t, nil)
	a.do(http.MethodPost, "topics", `{"id": "orders", "partition": 3}`, http.StatusOK, nil)
	a.produce("orders", 1, 3)
	var instances instanceList
	a.get("/v2/p/instances", &instances)
	if len(instances.Instances) != 1 {
		t.Fatalf("instances %+v", instances)
	}
	i := instances.Instances[0]
	if i.ID != a.broker.ClusterID() || i.Status != running || i.Brokers != 1 || i.UsedBytes <= 0 || i.TotalBytes < i.UsedBytes || i.Kind != "single" {
		t.Errorf("the instance is %+v", i)
	}
	if a.get("/v2/p/instances?instance_id=default", &instances); instances.Number != 1 {
		t.Errorf("by the ID default there are %+v", instances)
	}
	a.same("/v2/p/instances?name=other", `{"instances": [], "instance_num": 0}`)
	var brokers clusterAnswer
	a.get("management/cluster", &brokers)
	if c := brokers.Cluster; c.Topics != 1 || c.Partitions != 3 || c.OnlinePartitions != 3 || len(c.Brokers) != 1 || c.Brokers[0].Leaders != 3 || !c.Brokers[0].Healthy {
		t.Errorf("the cluster is %+v", c)
	}
	var disks diskList
	a.get("topics/diskusage?top=1", &disks)
	if d := disks.Brokers[0]; d.SizeBytes <= 0 || d.UseBytes <= 0 || len(d.Topics) != 1 || d.Topics[0].Partition != "1" {
		t.Errorf("the disk is %+v", d)
	}
	a.get("topics/diskusage?minSize=1T", &disks)
	if n := len(disks.Brokers[0].Topics); n != 0 {
		t.Errorf("%d partitions have at least 1 TB", n)
	}
	var tree hierarchyBody
	a.get("ces-hierarchy", &tree)
	if len(tree.Dimensions) != 1 || len(tree.Dimensions[0].Children) < 3 || len(tree.Queues) != 1 || len(tree.Queues[0].Partitions) != 3 {
		t.Errorf("the metrics are %+v", tree)
	}
	var rules ruleList
	a.get("alarm-rules?limit=1000", &rules)
	if rules.Total < 10 || rules.Refused != "" {
		t.Errorf("%d rules, refused %q", rules.Total, rules.Refused)
	}
	a.same("alarms", `{"total": 0, "alarms": [], "missing": ["node 3: no answer"]}`)
	status, b := a.ask(http.MethodGet, "audit-events/export?name=Kafka_create_topic", "")
	if lines := strings.Split(strings.TrimSpace(string(b)), "\n"); status != http.StatusOK || len(lines) != 2 || !strings.Contains(lines[1], "Kafka_create_topicSuccess,normal,topic,orders,admin,127.0.0.1") {
		t.Errorf("the export is %d %s", status, b)
	}
}

// TestReassignByAPI: a dry run, a task that moves partitions, and one that is cancelled before its time.
func TestReassignByAPI(t *testing.T) {
	a := startAPI(t, nil)
	a.do(http.MethodPost, "topics", `{"id": "orders", "partition": 2}`, http.StatusOK, nil)
	const path = "/v2/p/kafka/instances/default/reassign"
	a.do(http.MethodPost, path, `{"reassignments": [{"topic": "orders"}], "time_estimate": true}`, http.StatusAccepted, nil)
	a.do(http.MethodPost, path, `{"reassignments": [{"topic": "orders", "replication_factor": 2}]}`, http.StatusBadRequest, nil)
	a.do(http.MethodPost, path, `{"reassignments": [{"topic": "nothing"}]}`, http.StatusNotFound, nil)
	var begun reassignAnswer
	at := time.Now().Add(time.Hour).UnixMilli()
	a.do(http.MethodPost, path, fmt.Sprintf(`{"reassignments": [{"topic": "orders"}], "is_schedule": true, "execute_at": %d}`, at), http.StatusAccepted, &begun)
	a.do(http.MethodDelete, "tasks/"+begun.ID, "", http.StatusNoContent, nil)
	brokertest.Eventually(t, "the task is cancelled", func() bool {
		one, ok := a.o.Tasks.Find(begun.ID)
		return ok && taskStates[one.State] == "CANCELLED"
	})
	a.do(http.MethodPost, path, `{"reassignments": [{"topic": "orders"}]}`, http.StatusAccepted, &begun)
	brokertest.Eventually(t, "the task has ended", func() bool {
		one, ok := a.o.Tasks.Find(begun.ID)
		return ok && taskStates[one.State] == "SUCCESS"
	})
}

func TestDiskUsageIsOfTheStorageCapacity(t *testing.T) {
	a := startAPI(t, map[string]string{"storage_capacity": "64MB"})
	a.do(http.MethodPost, "topics", `{"id": "orders", "partition": 1}`, http.StatusOK, nil)
	a.produce("orders", 0, 3)
	var list diskList
	a.get("topics/diskusage", &list)
	if d := list.Brokers[0]; d.SizeBytes != 64<<20 || d.UseBytes == 0 || d.FreeBytes != d.SizeBytes-d.UseBytes {
		t.Errorf("the disk is %+v", d)
	}
}

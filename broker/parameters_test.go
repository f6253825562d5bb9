package broker_test

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/belfry-mq/belfry/broker/brokertest"
)

func TestParametersTakeEffectWithoutARestart(t *testing.T) {
	t.Parallel()
	c := brokertest.StartCluster(t, 3, brokertest.Set(quick))
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	a := kadm.NewClient(client)
	changed, err := a.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "num.partitions", Value: new("5")},
		{Name: "default.replication.factor", Value: new("2")},
		{Name: "connections.max.idle.ms", Value: new("5000")},
		{Name: "group.min.session.timeout.ms", Value: new("20000")},
		{Name: "group.max.session.timeout.ms", Value: new("30000")},
	})
	if err != nil || changed[0].Err != nil {
		t.Fatal(changed, err)
	}
	if made, err := a.CreateTopic(t.Context(), -1, -1, nil, "usual"); err != nil || made.NumPartitions != 5 || made.ReplicationFactor != 2 {
		t.Errorf("a topic has %d partitions and %d replicas (%v), want 5 and 2", made.NumPartitions, made.ReplicationFactor, err)
	}
	for ms, want := range map[int32]*kerr.Error{19000: kerr.InvalidSessionTimeout, 25000: kerr.MemberIDRequired, 31000: kerr.InvalidSessionTimeout} {
		join := kmsg.NewPtrJoinGroupRequest()
		join.Group, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = "readers", ms, ms
		join.ProtocolType, join.Protocols = "consumer", []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		brokertest.Eventually(t, "a member is answered "+want.Message, func() bool {
			answer, err := join.RequestWith(t.Context(), client)
			return err == nil && answer.ErrorCode == want.Code
		})
	}
	brokertest.Eventually(t, "the broker has the change", func() bool { return c.Brokers[0].Settings().Int("num.partitions") == 5 })
	idle, err := net.Dial("tcp", c.Brokers[0].Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	_ = idle.SetDeadline(time.Now().Add(time.Minute))
	if _, err := idle.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("an idle connection: %v, want it closed", err)
	}
}

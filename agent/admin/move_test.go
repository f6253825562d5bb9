package admin

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/belfry-mq/belfry/agent/cluster"
	"github.com/belfry-mq/belfry/broker/brokertest"
)

func TestAMoveThatEndsBeforeItIsCancelledIsNoFailure(t *testing.T) {
	c := open(t, cluster.Options{Seeds: []string{brokertest.Start(t).Addr()}})
	create(t, c, "orders")
	listed := []kadm.ListPartitionReassignmentsResponse{{Topic: "orders", Partition: 0}, {Topic: "unknown", Partition: 0}}
	results, err := c.cancel(t.Context(), listed)
	if err != nil || len(results) != 1 || results[0].Topic != "unknown" || results[0].Err == nil {
		t.Errorf("got %+v, %v; want only the refusal for the unknown topic", results, err)
	}
}

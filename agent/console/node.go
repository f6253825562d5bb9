package console

import (
	"context"
	"time"

	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/agent/audit"
	"github.com/belfry-mq/belfry/agent/receiver"
)

// Node is what one node says of itself, beside what Kafka's protocol has.
type Node struct {
	ID           string // empty: an agent that is beside no broker
	Certificates []Certificate
	Receivers    []receiver.Status
	Alarms       []alarm.Alarm // see NodeAlarms
}

// Certificate is one that a node uses.
type Certificate struct {
	Use       string    `json:"use" doc:"listeners (clients see it), cluster (nodes know each other by it), authority (that signed it), clients (an uploaded authority of theirs), metrics (agent.listen)"`
	File      string    `json:"file" doc:"or the setting that has it"`
	Names     []string  `json:"names" doc:"hosts and addresses that it is for"`
	Subject   string    `json:"subject"`
	Issuer    string    `json:"issuer"`
	Listeners []string  `json:"listeners" doc:"at which it is shown"`
	Expires   time.Time `json:"expires"`
	Uploaded  bool      `json:"uploaded" doc:"through this API"`
}

// EventQuery asks a node for events of its audit log.
type EventQuery struct {
	Filter audit.Filter
	Latest int // so many are returned; the others are only counted
}

// FoundEvents is the answer to an EventQuery.
type FoundEvents struct {
	Total  int
	Events []audit.Event // the latest first
}

// In returns the answer of a log.
func (q EventQuery) In(log *audit.Log) (FoundEvents, error) {
	all, err := log.Query(q.Filter)
	return FoundEvents{len(all), all[:min(len(all), max(q.Latest, 0))]}, err
}

// Nodes are those of the cluster.
type Nodes interface {
	// Connected reports whether this node tells the others of changes, or is alone.
	Connected() bool
	// Ask returns what each node says, this one first, and why others do not.
	Ask(ctx context.Context) (all []Node, missing []string)
	// OtherEvents returns what the other nodes find in their audit logs before ctx ends, and why some do not answer.
	OtherEvents(ctx context.Context, q EventQuery) (all []FoundEvents, missing []string)
	// TestReceiver sends a test alarm by the queue of this name, or by all if it is empty: from this node, or from every one. A
	// node that does not answer is a failed trial.
	TestReceiver(ctx context.Context, queue string, everyNode bool) []receiver.Trial
	// Authorities returns the certificates by which clients know the cluster's nodes, in PEM; nothing where there are none.
	Authorities() ([]byte, error)
}

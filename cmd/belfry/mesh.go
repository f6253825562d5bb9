package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"

	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/agent/gossip"
	"github.com/belfry-mq/belfry/agent/notify"
	"github.com/belfry-mq/belfry/broker"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/transport"
)

// Names of what the agents of a cluster have in common: the service that nodes announce to each
// other, and the state of the evaluators.
const (
	meshService = "AGENT"
	alarmState  = "alarms"
	ruleState   = "rules"
	uploadState = "certificates"
)

var (
	_ gossip.State = (*alarm.Evaluator)(nil)
	_ gossip.State = (*alarm.Edits)(nil)
	_ gossip.State = notify.Shared(nil)
)

// openMesh opens the way to the agents of the other nodes; nil where there is none.
func openMesh(v *config.Values, b *broker.Broker, log *slog.Logger) (*gossip.Mesh, error) {
	at := v.String("agent.cluster.listen")
	host, clustered := b.InterBrokerHost()
	if !clustered {
		if at != "" {
			log.Warn("agent.cluster.listen is not used: this node is alone")
		}
		return nil, nil
	}
	if ip := net.ParseIP(host); at == "" && (host == "localhost" || ip != nil && ip.IsLoopback()) {
		at = net.JoinHostPort(host, "0")
	}
	if at == "" {
		log.Warn("agents do not tell each other of alarms: when another node takes over, an alarm may be told twice; set agent.cluster.listen")
		return nil, nil
	}
	var secure *gossip.Secure
	if nodes := b.Nodes(); nodes != nil {
		secure = &gossip.Secure{Listen: nodes.Listen, Dial: func(ctx context.Context, at string) (net.Conn, error) { return nodes.Dial(ctx, at, transport.AnyNode) }}
	}
	mesh, err := gossip.Open(gossip.Options{
		Listen: at, Node: v.String("node.id"), Cluster: b.ClusterID,
		Peers:  func() []string { return b.Cluster().Services(meshService) },
		Name:   func(at string) string { return b.Cluster().ServiceNode(meshService, at) },
		Secret: v.String("agent.cluster.secret"), Secure: secure, Logger: log,
	})
	if errors.Is(err, gossip.ErrNoSecret) {
		return nil, fmt.Errorf("%w: set agent.cluster.secret to the same on all nodes", err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; see the setting agent.cluster.listen", err)
	}
	return mesh, b.Announce(meshService, mesh.Addr())
}

// inCluster is what joins the common parts to the cluster.
type inCluster struct {
	speaker func() alarm.Speaker
	detail  func(rule string) string // see alarm.Config.Detail
	brokers func() int               // how many the cluster has, see clusterSize
	mesh    *gossip.Mesh             // nil: the others are not told, and do not tell
}

// clusterSize returns how many brokers the cluster has. Before that is known it is more than any cluster has, so that no
// alarm says that a flavor's partitions are used up.
func clusterSize(known int) int {
	if known == 0 {
		return 1 << 20
	}
	return known
}

func (u inCluster) notifiers() notify.Peers {
	if u.mesh == nil {
		return notify.Peers{}
	}
	return notify.Peers{Tell: func(name string, b []byte) { u.mesh.Tell(name, b) }, Settled: u.mesh.AwaitSettled()}
}

func (u inCluster) evaluators(broker string, n *notify.Engine) alarm.Peers {
	p := alarm.Peers{Node: broker, Speaker: u.speaker, ToldThrough: n.ToldThrough}
	if u.mesh != nil {
		p.Tell = func(b []byte) <-chan struct{} { return u.mesh.Tell(alarmState, b) }
	}
	return p
}

// tellRules returns what tells the other nodes of changed alarm rules; nil where they are not told.
func (u inCluster) tellRules() func(b []byte) {
	if u.mesh == nil {
		return nil
	}
	return func(b []byte) { u.mesh.Tell(ruleState, b) }
}

func (u inCluster) join(o *common) {
	if u.mesh == nil {
		return
	}
	u.mesh.Add(alarmState, o.alarms)
	u.mesh.Add(ruleState, o.edits)
	for name, s := range o.notify.Shared() {
		u.mesh.Add(name, s)
	}
}

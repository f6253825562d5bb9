package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	prom "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"golang.org/x/sync/errgroup"

	"github.com/belfry-mq/belfry/agent"
	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/agent/changes"
	"github.com/belfry-mq/belfry/agent/cluster"
	"github.com/belfry-mq/belfry/agent/gossip"
	"github.com/belfry-mq/belfry/agent/guard"
	"github.com/belfry-mq/belfry/agent/metric"
	"github.com/belfry-mq/belfry/agent/volume"
	"github.com/belfry-mq/belfry/broker"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/membership"
	"github.com/belfry-mq/belfry/exporters/prometheus"
)

// node is one process: a broker with its agent.
type node struct {
	agentBase
	values  *config.Values
	broker  *broker.Broker
	guard   *guard.Guard
	mesh    *gossip.Mesh // leads to the agents of the other nodes; nil: to none
	uploads *uploads
	active  atomic.Pointer[membership.Active] // the controller in the last period; nil before the first
	sized   atomic.Int64                      // brokers in the cluster when the alarm rules were read; 0: not known then
	up      chan struct{}                     // closed when the broker is ready, or has ended
}

// newNode joins both halves. It opens the agent's state and the metrics port, and starts nothing.
func newNode(v *config.Values, log *slog.Logger) (n *node, err error) {
	if err := checkDirs(v, nodeDirs...); err != nil {
		return nil, err
	}
	v, first, err := secured(v)
	if err != nil {
		return nil, err
	}
	n = &node{values: v, agentBase: agentBase{log: log}, up: make(chan struct{})}
	if n.broker, err = broker.New(broker.Options{Values: v, Logger: log.With("component", "broker"), Now: clock(), Others: []string{agentDir, securityDir}, FirstUser: first}); err != nil {
		return nil, err
	}
	id := strconv.Itoa(int(n.broker.Node()))
	alog := log.With("component", "agent")
	mesh, err := openMesh(v, n.broker, alog)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil && mesh != nil {
			err = errors.Join(err, mesh.Close())
		}
	}()
	n.mesh = mesh
	if n.common, err = openCommon(v, stateDir(v), id, clusterOfNode(v.List("log.dirs")), inCluster{n.speaker, n.detail, n.brokers, mesh}, alog); err != nil {
		return nil, err
	}
	if n.uploads, err = openUploads(stateDir(v), n.broker, mesh, alog); err != nil {
		return nil, err
	}
	if n.guard, err = n.newGuard(id, alog); err != nil {
		return nil, err
	}
	metrics, err := prometheus.New(prometheus.Options{
		InstanceID: n.broker.ClusterID, Broker: id, Logger: alog,
		Writers:   []func(io.Writer){n.broker.Stats().WriteMetrics},
		Gatherers: []prom.Gatherer{n.broker.Stats().Gatherer(), goRuntime()},
	})
	if err != nil {
		return nil, err
	}
	kept, err := n.common.openHistory(v, stateDir(v), metrics, n.guarded, n.otherHistories(), alog)
	if err != nil {
		return nil, err
	}
	if mesh != nil {
		mesh.Serve(n.forOthers(kept.shared()))
	}
	n.agent, err = agent.New(agent.Options{
		Logger: alog, Period: v.Duration("agent.period"), Broker: id, InstanceID: n.broker.ClusterID,
		Statistics: n.broker.Stats(), Host: true, DataDirs: v.List("log.dirs"), StorageCapacity: n.capacity,
		Cluster:          n.reach(),
		EmitsClusterWide: n.emits,
		IncludeInternal:  v.Bool("include_internal"), SeriesLimit: int(v.Int("agent.series.limit")),
		Sources:   slices.Concat(n.common.sources(id), n.sources(), kept.sources()),
		History:   kept.part(),
		Guard:     agent.Part{Name: "guard", Runner: n.guard},
		Alarm:     agent.Part{Name: "alarm", Receiver: n.common.alarms, Runner: n.common.alarms},
		Exporters: append(n.parts(), agent.Part{Name: "prometheus", Receiver: metrics}),
	})
	if err != nil {
		return nil, err
	}
	return n, n.openPorts(metrics, kept.page(), alog)
}

// openPorts opens the agent's port and the console. past answers queries of the history.
func (n *node) openPorts(metrics, past http.Handler, log *slog.Logger) error {
	all := nodes{&n.agentBase, n}
	err := n.openPort(n.values, agent.Handler(agent.Endpoints{
		Metrics: metrics, Health: n.agent.Stalled, Ready: n.unready,
		SafeToStop: safetyPage(n.reach(), int32(n.broker.Node())), Alarms: n.common.known(n.broker.ClusterID),
		Rules: n.common.rulesInForce, RuleEdits: n.common.edits.Handler(n.common.audit), Notify: changes.HTTP(all.notifications(), n.common.audit),
		History: past,
	}))
	if err != nil {
		return err
	}
	o := n.common.consoleOptions(past, n.reach(), all, n.broker.ClusterID, n.instance)
	o.Uploads = n.uploads
	n.console = openConsole(n.values, stateDir(n.values), o, log)
	return nil
}

// parts are what runs beside the agent of a node.
func (n *node) parts() []agent.Part {
	return append(n.common.parts(n.mesh),
		agent.Part{Name: "settings", Runner: follower(n.followSettings)},
		agent.Part{Name: "certificates", Runner: n.uploads.all},
		agent.Part{Name: "changes", Runner: changes.New(n.broker.Stats(), n.common.audit)})
}

// sources are the series of parts that only a node has.
func (n *node) sources() []agent.Source {
	return []agent.Source{
		{Name: "guard", Samples: n.guard.Samples}, {Name: "controller", Samples: n.controllerSamples}, {Name: "gossip", Samples: n.meshSamples},
		{Name: "protection", Samples: n.protectionSamples},
	}
}

// guarded returns the disk usage that the capacity guard saw last, and the one at which it acts.
func (n *node) guarded() (used, threshold float64) {
	s := n.guard.Status()
	return s.Percent, s.Threshold
}

// Folders in the first log directory beside the broker's own.
const (
	agentDir    = "agent"
	securityDir = "security"
)

// stateDir is where the agent keeps what has to survive a restart.
func stateDir(v *config.Values) string {
	if dir := v.String("agent.state.dir"); dir != "" {
		return dir
	}
	return filepath.Join(v.List("log.dirs")[0], agentDir)
}

// reach says how the agent asks the cluster: by the broker in this process.
func (n *node) reach() cluster.Options {
	return cluster.Options{Seeds: []string{broker.InProcess}, Dial: n.dial}
}

// dial leads to the broker in this process by what its metadata calls it, and to others over
// the network.
func (n *node) dial(ctx context.Context, _, address string) (net.Conn, error) {
	return n.broker.DialAgent(ctx, address)
}

// emits tells whether this node speaks for the cluster in the period that ends now: the active
// controller does, see membership.FindActive.
func (n *node) emits(ctx context.Context, end time.Time) bool {
	active := n.broker.FindActive(ctx, end)
	n.active.Store(&active)
	if brokers := int64(n.brokers()); active == membership.ThisActive && n.sized.Swap(brokers) != brokers {
		n.common.alarms.Reload(ctx) // before the samples of this period are judged
	}
	return active == membership.ThisActive
}

func (n *node) brokers() int { return clusterSize(len(n.broker.Cluster().Brokers())) }

// speaker tells who spoke for the cluster when this node asked last.
func (n *node) speaker() alarm.Speaker {
	active := n.active.Load()
	switch {
	case active == nil || *active == membership.NoneActive || *active == membership.ActiveUnknown:
		return alarm.Nobody
	case *active == membership.OtherActive:
		return alarm.Elsewhere
	case n.mesh != nil && !n.mesh.Settled():
		return alarm.Unsettled
	}
	return alarm.Here
}

// controllerSamples tell which node is the active controller as this node saw it when it looked last: at this tick or
// the one before. Nothing before the first, and while the broker starts: a long recovery of logs is no lack of a controller.
func (n *node) controllerSamples() []metric.Sample {
	labels := metric.Labels(metric.LabelBroker, strconv.Itoa(int(n.broker.Node())))
	out := []metric.Sample{{ID: metric.ControllerChanges, Labels: labels, Value: float64(n.broker.TimesActive())}}
	if active := n.active.Load(); active != nil && *active != membership.ActiveUnknown {
		out = append(out,
			metric.Sample{ID: metric.ActiveController, Labels: labels, Value: one(*active == membership.ThisActive)},
			metric.Sample{ID: metric.ControllerKnown, Labels: labels, Value: one(*active != membership.NoneActive)})
		if *active == membership.ThisActive { // who speaks for the cluster says it, once
			out = append(out, metric.Sample{ID: metric.SettingsDiffer, Value: float64(len(n.broker.Cluster().Differences()))})
		}
	}
	return out
}

// meshSamples tell of the way to the other nodes' agents; nothing where there is none.
func (n *node) meshSamples() []metric.Sample {
	if n.mesh == nil {
		return nil
	}
	id := strconv.Itoa(int(n.broker.Node()))
	labels := metric.Labels(metric.LabelBroker, id)
	all := []metric.Sample{
		{ID: metric.AgentsMet, Labels: labels, Value: float64(len(n.mesh.Nodes()))},
		{ID: metric.AgentsUntold, Labels: labels, Value: float64(n.mesh.Dropped())},
	}
	for _, other := range n.mesh.OtherSecret() {
		all = append(all, metric.Sample{ID: metric.AgentSecretDiffers, Labels: metric.Labels(metric.LabelBroker, id, metric.LabelNode, other), Value: 1})
	}
	return all
}

// reachWithin bounds the look at the other nodes while an alarm is described.
const reachWithin = 100 * time.Millisecond

// detail says what the rule of an alarm cannot know.
func (n *node) detail(rule string) string {
	switch rule {
	case "no_controller":
		return n.silentNodes()
	case "certificate_expires", "certificate_expires_soon":
		return expiring(n.certificates(), clock()())
	}
	return ""
}

// silentNodes names the nodes that do not answer this one.
func (n *node) silentNodes() string {
	var gone []string
	if n.mesh == nil {
		for _, id := range n.broker.Cluster().Unreachable(reachWithin) {
			gone = append(gone, strconv.Itoa(int(id)))
		}
	} else {
		there := n.mesh.Nodes()
		for _, id := range n.broker.Cluster().Brokers() {
			if name := strconv.Itoa(int(id)); !slices.Contains(there, name) && id != n.broker.Node() {
				gone = append(gone, name)
			}
		}
	}
	switch len(gone) {
	case 0:
		return ""
	case 1:
		return "node " + gone[0] + " does not answer"
	}
	return "nodes " + strings.Join(gone, ", ") + " do not answer"
}

func one(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

func (n *node) capacity() int64 { return n.broker.Settings().Int("storage_capacity") }

func (n *node) unready() []string {
	_, reasons := n.broker.Ready()
	return reasons
}

func (n *node) newGuard(id string, log *slog.Logger) (*guard.Guard, error) {
	v := n.values
	return guard.New(guard.Options{
		Settings: guard.Settings{
			Policy: guard.Policy(v.String("capacity.policy")), Threshold: v.Float("capacity.threshold"),
			Interval: v.Duration("capacity.check.interval"), Hold: 2 * v.Duration("agent.period"),
		},
		Broker: id,
		Usage: func() (int64, int64, float64, error) {
			return volume.Usage(v.List("log.dirs"), n.capacity())
		},
		Held: n.held, Brake: n.broker, Cleaner: n.broker, Rejected: n.broker.RefusedProduce,
		Audit: n.common, Tasks: n.common, Memory: guard.NewFile(filepath.Join(stateDir(v), guardFile)), Logger: log,
	})
}

// held gives the bytes of message data on this node, once the broker has taken up its
// partitions. Why it waits: what cannot be deleted yet must not look like nothing to delete.
func (n *node) held() int64 {
	<-n.up
	var sum int64
	for _, d := range n.broker.Dirs() {
		sum += d.Size
	}
	return sum
}

// settingsPause is how soon a setting changed at run time reaches the guard.
const settingsPause = time.Second

// followSettings hands the guard what is set at run time.
func (n *node) followSettings(ctx context.Context) error {
	tick := time.NewTicker(settingsPause)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			v := n.broker.Settings()
			err := errors.Join(
				n.guard.SetPolicy(guard.Policy(v.String("capacity.policy")), "settings"),
				n.guard.SetThreshold(v.Float("capacity.threshold"), "settings"))
			if err != nil {
				return err
			}
		}
	}
}

// follower is a func as a part that runs.
type follower func(context.Context) error

// Run calls it.
func (f follower) Run(ctx context.Context) error { return f(ctx) }

// goRuntime gives the metrics of the Go runtime and the process.
func goRuntime() prom.Gatherer {
	r := prom.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(collectors.WithGoCollectorMemStatsMetricsDisabled()), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Run serves until ctx ends or the broker cannot go on. The agent outlives the broker, so
// that it can say what happened.
func (n *node) Run(ctx context.Context, started func()) error {
	if err := n.guard.Prime(ctx); err != nil {
		n.log.Warn("the disk could not be looked at before the start", "err", err)
	}
	brokerCtx, stopBroker := context.WithCancel(ctx)
	defer stopBroker()
	agentCtx, stopAgent := context.WithCancel(context.WithoutCancel(ctx))
	defer stopAgent()
	var agents errgroup.Group
	agents.Go(func() error { return n.watch(agentCtx) })
	if n.service != nil {
		ready, ended := make(chan struct{}), make(chan struct{})
		var told sync.WaitGroup
		defer told.Wait()
		defer close(ended)
		told.Go(func() { n.service.report(ctx, ready, ended, func() string { return strings.Join(n.unready(), "; ") }) })
		begun := started
		started = func() { begun(); close(ready) }
	}
	go n.tellStart(brokerCtx, func() {
		logOverridden(n.log, n.values, n.broker.Settings())
		started()
	})
	err := n.broker.Run(brokerCtx)
	stopBroker() // tellStart ends if it has not
	stopAgent()
	return errors.Join(err, agents.Wait())
}

// tellStart calls started once the broker is ready.
func (n *node) tellStart(ctx context.Context, started func()) {
	defer close(n.up)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if ok, _ := n.broker.Ready(); ok {
				started()
				return
			}
		}
	}
}

// makeDir makes a directory that only this user can read.
func makeDir(path string) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return fmt.Errorf("cannot make directory %q: %w", path, err)
	}
	return nil
}

package broker

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/belfry-mq/belfry/broker/api"
	"github.com/belfry-mq/belfry/broker/auth"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/controller"
	"github.com/belfry-mq/belfry/broker/datakey"
	"github.com/belfry-mq/belfry/broker/group"
	"github.com/belfry-mq/belfry/broker/membership"
	"github.com/belfry-mq/belfry/broker/metadata"
	"github.com/belfry-mq/belfry/broker/peer"
	"github.com/belfry-mq/belfry/broker/quorum"
	"github.com/belfry-mq/belfry/broker/replica"
	"github.com/belfry-mq/belfry/broker/storage"
	"github.com/belfry-mq/belfry/broker/storage/disk"
	"github.com/belfry-mq/belfry/broker/transport"
	"github.com/belfry-mq/belfry/broker/txn"
	"github.com/belfry-mq/belfry/broker/wire"
)

// openClustered makes this node a member of its cluster and opens the logs, which must be of
// the same one. Why in this order: what meta.properties says is known only then (R23).
func (b *Broker) openClustered(ctx context.Context, c *components, p *parts) error {
	b.step("opening the metadata log")
	known, err := storage.ClusterOf(b.fs, b.dirs)
	if err != nil {
		return err
	}
	network, err := b.joining.Open(b.certificates.nodes, b.issue)
	if err != nil {
		return err
	}
	c.quorum, err = quorum.Open(quorum.Options{
		Dir: filepath.Join(b.dirs[0], quorum.DirName), Node: b.node, ClusterID: known, Network: network,
		Heartbeat: b.values.Duration("controller.quorum.fetch.timeout.ms"), Logger: b.log, Now: b.now,
	})
	if err != nil {
		if closeErr := network.Listener.Close(); !errors.Is(closeErr, net.ErrClosed) {
			err = errors.Join(err, closeErr)
		}
		return err
	}
	p.add("the metadata log's files", c.quorum.Close)
	b.step("entering the cluster")
	if err := c.quorum.Enter(ctx, b.step); err != nil {
		return err
	}
	b.step("recovering logs")
	return b.openStore(c, p, c.quorum.ClusterID())
}

// openAlone opens the logs and the metadata log of a node that is its own cluster.
func (b *Broker) openAlone(c *components, p *parts) (err error) {
	b.step("recovering logs")
	if err := b.openStore(c, p, ""); err != nil {
		return err
	}
	c.quorum, err = quorum.Open(quorum.Options{
		Dir: filepath.Join(b.dirs[0], quorum.DirName), Node: b.node, ClusterID: c.store.ClusterID(),
		// Why: to a new, empty cluster every log would be one of a deleted topic (R25).
		MustExist: len(c.store.Logs()) > 0, Logger: b.log, Now: b.now,
	})
	if err != nil {
		return err
	}
	p.add("the metadata log's files", c.quorum.Close)
	return nil
}

// openDataKeys reads the data keys of the log directories if they are encrypted, and makes those of new ones. A directory whose disk
// has failed is left to storage, which goes on without it.
func (b *Broker) openDataKeys(ctx context.Context) error {
	type result struct {
		keys disk.DataKeys
		err  error
	}
	found := map[string]result{}
	for _, dir := range b.dirs {
		keys, err := datakey.Open(ctx, b.fs, dir, b.wrapper)
		if err != nil && !errors.Is(err, datakey.ErrTrouble) {
			return err
		}
		found[dir] = result{keys, err}
	}
	if b.logs = b.fs; b.wrapper != nil {
		b.logs = disk.NewEncrypted(b.fs, func(dir string) (disk.DataKeys, error) { return found[dir].keys, found[dir].err }, storage.HasMessages)
	}
	return nil
}

// openStore opens the logs; cluster is the ID that they must have, "" for what they have.
func (b *Broker) openStore(c *components, p *parts, cluster string) (err error) {
	v := b.values
	previous, _ := b.epochFile().Previous()
	behind := storage.HoldBehind // other nodes may have what is damaged here
	if b.joining == nil {
		behind = storage.MendBehind
	}
	c.store, err = storage.Open(storage.Options{
		FS: b.logs, Encrypted: b.wrapper != nil, Dirs: b.dirs, NodeID: int32(b.node), ClusterID: cluster, Stats: b.stats, Logger: b.log, Now: b.now,
		Checkpoint:     v.Duration("log.flush.offset.checkpoint.interval.ms"),
		RetentionCheck: v.Duration("log.retention.check.interval.ms"),
		Reserve:        v.Int("storage.reserve.bytes"),
		Kept:           previous != controller.NoEpoch,
		Behind:         behind,
		Others:         append([]string{quorum.DirName, membership.EpochFileName}, b.others...),
		CleanEvery:     v.Duration("log.cleaner.backoff.ms"),
		CleanMemory:    v.Int("log.cleaner.dedupe.buffer.size"),
		ProducerExpiry: v.Duration("producer.id.expiration.ms"),
		OpenFiles:      b.openFiles,
		MovePace: func() int64 {
			return b.settings.values().Int("replica.alter.log.dirs.io.max.bytes.per.second")
		},
		DirFailed: b.dirHasFailed,
	})
	if err != nil {
		return err
	}
	b.warnOfDescriptors(len(c.store.Logs()))
	p.add("the logs", c.store.Close)
	p.run("the work on the logs", c.store.Run)
	return nil
}

// dirHasFailed takes the replicas in a log directory out of service.
func (b *Broker) dirHasFailed(dir string, err error) {
	b.log.Error("a log directory has failed and is out of service", "dir", dir, "err", err)
	if c := b.running(); c != nil && c.replicas != nil {
		c.replicas.DirFailed(dir, err)
	}
	select {
	case b.dirFailed <- struct{}{}:
	default: // Run will look at all of them
	}
}

// openCluster makes the components that follow the metadata, and returns the way to the active controller.
func (b *Broker) openCluster(c *components, p *parts) (*membership.Controller, error) {
	features, err := api.Features(b.values.String("version"))
	if err != nil {
		return nil, err
	}
	c.peers = peer.New(peer.Options{
		Node: b.node, Address: b.listeners.Reach, Image: c.quorum.Image, Dial: b.dialPeer, Full: b.refusal,
		Version: func() string { return b.softwareVersion(auth.Broker) },
	})
	p.add("the connections to other brokers", c.peers.Close)
	c.controller = controller.New(controller.Options{
		Node: b.node, Settings: b.values, Now: b.now, Seed: uint64(b.now().UnixNano()),
		Features: features, Logger: b.log,
		Gone: func(ctx context.Context, other *metadata.Broker) bool {
			at, err := b.listeners.Reach(other)
			return err == nil && transport.Refused(ctx, at)
		},
	}, c.quorum)
	active := &membership.Controller{Node: b.node, Quorum: c.quorum, Local: c.controller, Peers: c.peers, Image: c.quorum.Image}
	c.replicas = replica.New(b.replicaOptions(c, active))
	c.groups = group.New(group.Options{
		Node: b.node, Replicas: c.replicas, Settings: b.settings.values, Logger: b.log, Now: b.now,
		GroupSettings: func(id string) map[string]string {
			return c.quorum.Image().Config(metadata.Resource{Kind: metadata.GroupResource, Name: id})
		},
	})
	c.markers = &markers{set: c.replicas, groups: c.groups, now: b.now}
	c.txns = txn.New(txn.Options{
		Node: b.node, Replicas: c.replicas, Markers: c.markers, Block: active.ProducerIDs, Peers: c.peers,
		Settings: b.settings.values, Logger: b.log, Now: b.now,
	})
	p.run("the watch over the brokers", c.controller.Run)
	b.show(c)
	c.images = newPublisher()
	c.images.settings, c.images.set, c.images.groups, c.images.txns, c.images.peers, c.images.log = b.settings, c.replicas, c.groups, c.txns, c.peers, b.log
	c.quorum.Subscribe(c.images.image)
	if b.certificates.nodes != nil {
		p.run("the nodes that were shut out", func(ctx context.Context) error { return b.followRevoked(ctx, c.images) })
	}
	if b.values.Secured() {
		c.issuer = &membership.Issuer{Dir: SecurityDir(b.values), Controller: active, Images: c.images, Logger: b.log, Now: b.now}
	}
	p.run("the partitions", c.replicas.Run)
	return active, nil
}

func (b *Broker) replicaOptions(c *components, active *membership.Controller) replica.Options {
	o := replica.Options{
		Node: b.node, Store: c.store, Stats: b.stats, Logger: b.log, Now: b.now, Settings: b.settings.topic,
		Replication: replica.ReplicationOf(b.values), Rates: b.settings.replicationRates,
	}
	if b.joining != nil {
		o.Peers, o.ISR = c.peers, active
		_, sameDirs := b.epochFile().Previous()
		o.NewDisk = !sameDirs
		o.Hurry = func() {
			if session, ok := b.session(); ok {
				session.HeartbeatNow()
			}
		}
	}
	return o
}

// minLook bounds how often a node looks which one is the controller.
const minLook = 50 * time.Millisecond

// register makes this start of the node known to the cluster, now that it has caught
// up (R10).
func (b *Broker) register(ctx context.Context, c *components, active *membership.Controller) error {
	if err := b.checkOthers(c.quorum.Image()); err != nil {
		return err
	}
	endpoints, err := b.listenAsSet(c)
	if err != nil {
		return err
	}
	if names := b.Unprotected(); len(names) > 0 && !b.values.Enforced() {
		b.log.Warn("every client that can connect to these listeners may read, write and delete everything; set security=on, or restrict access to the network", "listeners", strings.Join(names, ","))
	}
	file, previous := b.epochFile(), controller.NoEpoch
	every := b.values.Duration("broker.heartbeat.interval.ms")
	look := every
	if b.joining != nil { // alone, no other node can become the controller
		look = min(every, max(every/8, minLook))
		previous, _ = file.Previous()
	}
	timeout := b.values.Duration("broker.session.timeout.ms")
	c.session = membership.NewSession(membership.SessionOptions{
		Broker:        metadata.Broker{ID: b.node, Incarnation: b.identity.Incarnation, Rack: b.values.String("broker.rack"), Endpoints: endpoints, Settings: b.sharedSettings()},
		ClusterID:     c.quorum.Image().ClusterID(),
		PreviousEpoch: previous,
		Interval:      every, Look: look, Timeout: timeout, NoController: 3 * b.values.Duration("controller.quorum.fetch.timeout.ms"),
		Controller: active, Images: c.images,
		Offline: func() []controller.Replica { return offlineReplicas(c.replicas) },
		Damaged: func() []controller.DamagedReplica { return b.damagedReplicas(c.replicas) },
		Answered: func(sent time.Time, index uint64) {
			if b.joining != nil { // alone, no other node could lead in its place
				c.replicas.Answered(sent, timeout, index)
			}
		},
		Step: b.step, Logger: b.log, Now: b.now,
	})
	if err := c.session.Register(ctx); err != nil {
		return err
	}
	b.show(c)
	c.replicas.Registered(c.session.Epoch())
	if err := file.WriteRunning(c.session.Epoch()); err != nil {
		b.log.Warn("cannot write the epoch file: the next start counts as one after a crash", "err", err) // a disk that has failed, most likely
	}
	return nil
}

// maxOffline is how many replicas on failed disks a heartbeat names: its frame is bounded.
// What is beyond it is led elsewhere when the broker starts again.
const maxOffline = 40_000

// offlineReplicas returns the replicas whose log directories have failed.
func offlineReplicas(set *replica.Set) (rs []controller.Replica) {
	for _, r := range set.Offline() {
		if len(rs) == maxOffline {
			break
		}
		rs = append(rs, controller.Replica{Topic: r.Topic, Number: r.Partition})
	}
	return rs
}

// maxDamaged is how many damaged replicas a heartbeat names; the others follow when these
// have begun anew.
const maxDamaged = 4000

// damagedReplicas returns the replicas whose data is damaged. A node alone has none to fetch
// them from: there they are offline and no more.
func (b *Broker) damagedReplicas(set *replica.Set) (rs []controller.DamagedReplica) {
	if b.joining == nil {
		return nil
	}
	for _, d := range set.Damaged() {
		if len(rs) == maxDamaged {
			break
		}
		rs = append(rs, controller.DamagedReplica{Replica: controller.Replica{Topic: d.Topic, Number: d.Partition}, Epoch: d.Epoch})
	}
	return rs
}

// serveClients makes the components that clients see. When the node stops, the waiting fetches
// and the groups' members are answered first, so that connections end soon.
func (b *Broker) serveClients(c *components, p *parts) (err error) {
	o := api.Options{
		Node: b.node, Version: b.values.String("version"), File: b.values, Settings: b.settings.values,
		Image: c.images.Image, Controller: c.controller, Quorum: c.quorum, Replicas: c.replicas, Groups: c.groups, Disks: c.store, Transactions: c.txns, TxnOffsets: c.groups,
		Traffic: b.stats.Traffic, Stats: b.stats, Logger: b.log, Now: b.now, Certified: b.certified, Listening: b.checkListeners,
	}
	if b.joining != nil {
		o.Peers, o.Seen = c.peers, c.images.Seen
	}
	if o.Bearer, err = b.openBearer(p); err != nil {
		return err
	}
	if c.issuer != nil {
		o.Authority = b.certificates.authority
	}
	if c.api, err = api.New(o); err != nil {
		return err
	}
	c.markers.local.Store(c.api)
	if c.server, err = wire.New(b.serverOptions(c)); err != nil {
		return err
	}
	b.show(c)
	endGroups := p.run("the consumer groups", c.groups.Run)
	endTxns := p.run("the transactions", c.txns.Run)
	endServer := p.run("the connections", c.server.Run)
	p.run("the look at listeners", func(ctx context.Context) error { return b.followListeners(ctx, c) })
	p.add("what is in flight", func() error {
		c.api.Close() // Why first: a fetch that waits would keep its connection until its time is up
		endServer()
		endTxns()
		endGroups()
		return nil
	})
	return nil
}

func (b *Broker) serverOptions(c *components) wire.Options {
	v := b.values
	var listeners []wire.Listener
	for _, l := range c.listeners {
		listeners = append(listeners, b.served(l))
	}
	listeners = append(listeners, wire.Listener{Name: b.listeners.InterBroker, Brokers: true, Internal: true, Net: b.inProcess})
	return wire.Options{
		Listeners: listeners, Handler: c.api, Versions: c.api.Versions, Role: c.api.Role, Delay: c.api.Delay, Stats: b.stats, Logger: b.log,
		MaxRequestBytes: int(v.Int("socket.request.max.bytes")),
		MaxPlainBytes:   int(v.Int("socket.request.plain.max.bytes")),
		RequestMemory:   v.Int("queued.max.request.bytes"),
		IdleTimeout:     b.settings.idleTimeout,
		MaxPerIP:        func() int { return int(b.settings.values().Int("max.connections.per.ip")) },
		MaxConnections:  b.maxConnections,
		MaxAt:           func(listener string) int { return int(b.settings.values().Listener(listener).Int("max.connections")) },
	}
}

// maxConnections is the smallest of the setting, the flavor's limit and what the file descriptors are good for.
func (b *Broker) maxConnections() int {
	v := b.settings.values()
	return int(min(v.Int("max.connections"), int64(config.FlavorOf(v).Connections), int64(b.descriptors.connections())))
}

package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/controller"
	"github.com/belfry-mq/belfry/broker/metadata"
	"github.com/belfry-mq/belfry/broker/topic"
)

// control is a controller as the simulation's brokers and its judge see it.
type control interface {
	image() *metadata.Image
	register(id metadata.BrokerID, lost bool) (epoch int64)
	heartbeat(id metadata.BrokerID, epoch int64, applied uint64, ds []Damaged) bool
	alter(from metadata.BrokerID, ps []Proposal) []Altered
	expire()
	move(n int, not metadata.BrokerID)
	moveTo(n int, to metadata.BrokerID)
	full(nodes int) bool
	part(n int) metadata.Partition
}

var _, _ control = (*modelController)(nil), (*realController)(nil)

// realController is the controller that clusters have, over a log that commits at once.
type realController struct {
	*controller.Controller
	w   *world
	log simLog
}

// simLog orders records and forgets nothing.
type simLog struct {
	mu   sync.Mutex
	img  *metadata.Image
	said func(string, ...any)
}

func (l *simLog) Leading() (bool, <-chan struct{}) { return true, nil }

func (l *simLog) Confirm(context.Context) error { return nil }

func (l *simLog) Image() *metadata.Image {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.img
}

func (l *simLog) Propose(_ context.Context, records []metadata.Record) (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next, err := l.img.Fold(l.img.Index()+1, records)
	if err != nil {
		return 0, err
	}
	for _, r := range records {
		if c, ok := r.(*metadata.PartitionChanged); ok {
			p := c.State
			l.said("controller: partition %d leader %d epoch %d isr %v elr %v replicas %v +%v -%v state %d", c.Number, p.Leader, p.LeaderEpoch, p.ISR, p.ELR, p.Replicas, p.Adding, p.Removing, p.PartitionEpoch)
		} else {
			l.said("controller: %T %+v", r, r)
		}
	}
	l.img = next
	return next.Index(), nil
}

func newRealController(w *world) *realController {
	values, err := config.Defaults().With(map[string]string{"broker.session.timeout.ms": fmt.Sprint(simSession.Milliseconds()), "min.insync.replicas": "2"})
	if err != nil {
		panic(err)
	}
	c := &realController{w: w, log: simLog{img: newModelController(len(w.nodes), w.parts, 2, w.say).img, said: w.say}}
	c.Controller = controller.New(controller.Options{Node: 99, Settings: values, Now: time.Now, Logger: slog.New(slog.DiscardHandler)}, &c.log)
	ctx, stop := context.WithCancel(w.ctx)
	w.stop = stop
	w.wg.Go(func() { _ = c.Run(ctx) })
	return c
}

func (c *realController) image() *metadata.Image { return c.log.Image() }

func (c *realController) register(id metadata.BrokerID, lost bool) int64 {
	r := controller.Registration{Previous: controller.NoEpoch, Broker: metadata.Broker{
		ID: id, Incarnation: topic.NewID(), Endpoints: []metadata.Endpoint{{Listener: "A", Host: fmt.Sprint(id)}},
	}}
	if old := c.image().Broker(id); old != nil && !lost {
		r.Previous = old.Epoch
	}
	epoch, err := c.RegisterBroker(c.w.ctx, r)
	if err != nil && c.w.ctx.Err() == nil {
		panic(err)
	}
	return epoch
}

func (c *realController) heartbeat(id metadata.BrokerID, epoch int64, applied uint64, ds []Damaged) bool {
	h := controller.Heartbeat{ID: id, Epoch: epoch, Seen: applied}
	for _, d := range ds {
		h.Damaged = append(h.Damaged, controller.DamagedReplica{Replica: controller.Replica{Topic: d.Topic, Number: d.Partition}, Epoch: d.Epoch})
	}
	_, err := c.Heartbeat(c.w.ctx, h)
	return err == nil
}

func (c *realController) alter(from metadata.BrokerID, ps []Proposal) []Altered {
	changes := make([]controller.ISRChange, len(ps))
	for i, p := range ps {
		changes[i] = controller.ISRChange{Topic: p.Topic, Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
		for _, m := range p.ISR {
			changes[i].ISR = append(changes[i].ISR, controller.Member{ID: m.Broker, Epoch: m.BrokerEpoch})
		}
	}
	as := make([]Altered, len(ps))
	done, err := c.AlterISR(c.w.ctx, from, c.image().Broker(from).Epoch, changes)
	for i := range as {
		if err != nil {
			as[i].Err = ErrStale
			continue
		}
		as[i] = Altered{Err: done[i].Err, PartitionEpoch: done[i].State.PartitionEpoch, ISR: done[i].State.ISR}
		if r := new(controller.Refusal); errors.As(done[i].Err, &r) {
			if as[i].Err = ErrStale; r.Code == 107 {
				as[i].Err = ErrIneligible
			}
		}
	}
	return as
}

// expire finds a session's end by itself; here an administrator changes his mind now and then.
func (c *realController) expire() {
	// Why nothing while a replica is damaged: it could come to be the last one in sync, and then somebody
	// has to say who is to lead. Why nothing after a loss of power: see mayLosePower.
	if c.w.calm || !c.w.healed() || c.w.unnoticedLoss() {
		return
	}
	switch c.w.roll(20) {
	case 0:
		value := fmt.Sprint(1 + c.w.roll(2))
		c.AlterConfigs(c.w.ctx, []controller.Alter{{Resource: metadata.Resource{Kind: resourceTopic, Name: orders.Topic}, Changes: []controller.Change{{Name: "min.insync.replicas", Value: &value}}}}, false)
	case 1, 2:
		order := []metadata.BrokerID{1, 2, 3}
		at := c.w.roll(3)
		order[0], order[at] = order[at], order[0]
		c.Reassign(c.w.ctx, []controller.Reassignment{{Partition: nameOf(int32(c.w.roll(c.w.parts))), Replicas: order[:2+c.w.roll(2)]}}, false)
	case 3:
		c.Reassign(c.w.ctx, []controller.Reassignment{{Partition: nameOf(int32(c.w.roll(c.w.parts)))}}, false) // takes it back
	}
}

// least gives min.insync.replicas as it was set last.
func (c *realController) least() string {
	return c.image().Config(metadata.Resource{Kind: resourceTopic, Name: orders.Topic})["min.insync.replicas"]
}

func (c *realController) move(n int, not metadata.BrokerID) {
	for _, id := range c.part(n).ISR {
		if id != not {
			c.moveTo(n, id)
			return
		}
	}
}

func (c *realController) moveTo(n int, to metadata.BrokerID) {
	p, name := c.part(n), nameOf(int32(n))
	if p.Leader == metadata.NoBroker || p.Leader == to || !contains(p.ISR, to) {
		return
	}
	order := append([]metadata.BrokerID{to}, without(p.Replicas, to)...)
	c.Reassign(c.w.ctx, []controller.Reassignment{{Partition: name, Replicas: order}}, true)
	c.ElectLeaders(c.w.ctx, []topic.Partition{name}, false)
}

func (c *realController) full(int) bool {
	for n := range c.w.parts {
		if p := c.part(n); len(p.ISR) < len(p.Replicas) || len(p.Adding)+len(p.Removing) > 0 || p.Leader == metadata.NoBroker {
			return false
		}
	}
	return true
}

func (c *realController) part(n int) metadata.Partition {
	return c.image().Topic(orders.Topic).Partitions[n]
}

// TestSimulationWithItsController is TestSimulation with the controller that clusters have.
func TestSimulationWithItsController(t *testing.T) {
	for i := range *simSeeds {
		seed := *simFirst + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			trace, verdict := simulate(t, seed, flaws{}, func(w *world) { w.control = newRealController(w) })
			if verdict != nil {
				t.Errorf("%v\n%s", verdict, strings.Join(trace[max(0, len(trace)-120):], "\n"))
			} else if *simTrace {
				t.Log(strings.Join(trace, "\n"))
			}
		})
	}
}

package notify

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/prometheus/alertmanager/alert"
	amnotify "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/common/model"

	"github.com/belfry-mq/belfry/rules"
)

const (
	// grace is what an attempt under way gets when the process stops.
	grace = 5 * time.Second
	// firstPause and longestPause bound the back-off.
	firstPause   = time.Second
	longestPause = 5 * time.Minute
)

// outlet is one integration of one receiver with its queue: Alertmanager's
// notifier on the one side, the sender on the other.
type outlet struct {
	engine   *Engine
	receiver string
	kind     string // "webhook", "email", "sms", …
	index    int    // within its kind
	sender   sender
	resolved bool           // tell of the end too
	least    rules.Severity // tell of nothing below; empty = everything
	pace     *pace          // nil = as fast as it goes
	cluster  string         // its name in messages; empty = its ID
	host     string         // this machine, see Options
	queue    *queue
	log      *slog.Logger
}

var _ amnotify.Notifier = (*outlet)(nil)

// open opens the queue, unless the plan in force has this outlet, too.
func (o *outlet) open(e *Engine) (err error) {
	if o.queue != nil {
		return nil
	}
	name := fmt.Sprintf("%s/%s[%d]", o.receiver, o.kind, o.index)
	h := sha256.Sum256([]byte(name))
	if o.engine, o.queue = e, e.queues[name]; o.queue != nil {
		return nil
	}
	o.queue, err = openQueue(filepath.Join(e.opts.Dir, "queue-"+hex.EncodeToString(h[:8])), name, e.opts.QueueLimit, e.log)
	if err == nil {
		e.queues[name] = o.queue
	}
	return err
}

// SendResolved says whether the end of alarms is told.
func (o *outlet) SendResolved() bool { return o.resolved }

func (o *outlet) integration() amnotify.Integration {
	return amnotify.NewIntegration(o, o, o.kind, o.index, o.receiver)
}

// run delivers until ctx ends.
func (o *outlet) run(ctx context.Context) {
	var pause time.Duration
	var ready, closed time.Time // of what failed before; of everything, as the receiver asked for
	for o.rest(ctx, ready) && sleep(ctx, nil, time.Until(closed)) {
		m := o.queue.first()
		if m == nil {
			pause = 0
			if !sleep(ctx, o.queue.wake, time.Hour) {
				return
			}
			continue
		}
		if again, ok := o.awaitPeers(ctx, m); !ok {
			return
		} else if again {
			continue
		}
		if wait := o.pace.wait(time.Now(), m.rank == 0); wait > 0 {
			if !sleep(ctx, o.queue.wake, wait) {
				return
			}
			continue // another node may have told it meanwhile, or a critical alarm came
		}
		if !o.waitSafe(ctx, m) {
			return
		}
		if m = o.queue.start(m, o.current(m)); m == nil {
			continue // another node told it, or a newer message took it in
		}
		result := o.attempt(ctx, m)
		now := time.Now()
		if result.err == nil {
			o.pace.take(now)
		}
		if result.err != nil && ctx.Err() != nil && !result.final && result.missed == nil {
			return // cut off by the end; the next run tries again
		}
		if ready = now; o.settle(m, result, now) {
			pause = 0
			continue
		}
		pause = backOff(pause)
		ready, closed = now.Add(pause), now.Add(result.after)
	}
}

// settle notes what became of an attempt. It reports whether the queue is done with the message.
func (o *outlet) settle(m *message, result outcome, now time.Time) bool {
	if result.err == nil {
		o.engine.tell(o.queue.finish(m, now))
		return true
	}
	if len(result.missed) > 0 {
		// Why a message of its own: what comes later in the group must not wait for one mailbox.
		o.queue.put(rest(m, result.missed))
		o.engine.tell(o.queue.finish(m, now))
		o.log.Warn("some recipients did not get the notification, will be tried again", "queue", o.queue.name, "error", result.err)
		return false
	}
	o.queue.fail(m, result.err, now)
	if age := now.Sub(m.Created); result.final {
		o.queue.giveUp(m.Key, result.err, now)
	} else if age > o.engine.opts.MaxAge {
		o.queue.giveUp(m.Key, fmt.Errorf("undelivered for %v: %w", age.Round(time.Second), result.err), now)
	} else {
		o.log.Warn("notification failed, will be tried again", "queue", o.queue.name, "error", result.err)
		return false
	}
	return true
}

// rest waits until the pause after a failure is over, or until a message comes: that one may get through where others
// do not. False when ctx ended.
func (o *outlet) rest(ctx context.Context, ready time.Time) bool {
	for sleep(ctx, o.queue.wake, time.Until(ready)) {
		if !time.Now().Before(ready) || o.queue.untried() {
			return true
		}
	}
	return false
}

// awaitPeers lets a message that an earlier life of this node left wait until it is known which alarms last, and the
// other nodes were heard: one of them may have told it since. Again means that it waited, and the queue may be
// another one; not ok that ctx ended.
func (o *outlet) awaitPeers(ctx context.Context, m *message) (again, ok bool) {
	if m.safe != nil {
		return false, true
	}
	if !o.engine.awaitSync(ctx) {
		return true, false
	}
	settled := o.engine.opts.Peers.Settled
	if settled == nil || !m.Wide {
		return false, true
	}
	select {
	case <-settled:
		return false, true
	default:
	}
	select {
	case <-settled:
		return true, true
	case <-ctx.Done():
		return true, false
	}
}

// waitSafe lets a message reach the disk before it is sent, so that no crash
// between both makes it be sent twice; a disk that hangs is not waited for.
func (o *outlet) waitSafe(ctx context.Context, m *message) bool {
	if m.safe != nil {
		o.queue.journal.await(ctx, m.safe)
	}
	return ctx.Err() == nil
}

// attempt delivers one message. The end of ctx leaves it a moment to finish, so
// that a stop does not make a message that went out look as if it had not.
func (o *outlet) attempt(ctx context.Context, m *message) outcome {
	limited, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { sleep(limited, nil, grace); cancel() })()
	send, alerts := o.describe(limited, m)
	return o.sender.send(send, alerts...)
}

// describe returns a message as Alertmanager's senders and templates expect it.
func (o *outlet) describe(ctx context.Context, m *message) (context.Context, []*alert.Alert) {
	alerts := make([]*alert.Alert, len(m.Alerts))
	var firing, over []uint64
	for i, a := range m.Alerts {
		alerts[i] = &alert.Alert{Alert: *a, UpdatedAt: m.Created}
		alerts[i].Annotations = o.place(m, a)
		if alerts[i].Resolved() {
			over = append(over, uint64(i))
		} else {
			firing = append(firing, uint64(i))
		}
	}
	send := amnotify.WithReceiverName(ctx, m.Receiver)
	send = amnotify.WithGroupKey(send, m.GroupKey)
	send = amnotify.WithGroupLabels(send, m.GroupLabels)
	send = amnotify.WithRouteLabels(send, m.RouteLabels)
	send = amnotify.WithNow(send, m.Created)
	send = amnotify.WithNotificationReason(send, amnotify.NotifyReason(m.Reason))
	send = amnotify.WithFiringAlerts(send, firing)
	send = amnotify.WithResolvedAlerts(send, over)
	send = context.WithValue(send, keyName{}, m.Key)
	send = context.WithValue(send, recipientsName{}, m.Only)
	return send, alerts
}

// place adds to an alarm's annotations where it is: people may have many clusters, each with a broker 0.
func (o *outlet) place(m *message, a *model.Alert) model.LabelSet {
	notes := maps.Clone(a.Annotations)
	if notes == nil {
		notes = model.LabelSet{}
	}
	if name := cmp.Or(o.cluster, string(a.Labels["kafka_instance_id"])); name != "" {
		notes["cluster"] = model.LabelValue(name)
	}
	if o.host != "" {
		name := model.LabelName("host")
		if m.Wide {
			name = "seen_by" // what it is about may run elsewhere
		}
		notes[name] = model.LabelValue(o.host)
	}
	return notes
}

// keyName is where a sender finds the idempotency key.
type keyName struct{}

func keyOf(ctx context.Context) string {
	key, ok := ctx.Value(keyName{}).(string)
	if !ok {
		panic("BUG: a sender without an idempotency key")
	}
	return key
}

// backOff doubles the pause, spread by a fifth so that receivers that came back
// are not hit by all queues at once.
func backOff(pause time.Duration) time.Duration {
	next := min(max(2*pause, firstPause), longestPause)
	return next - time.Duration(rand.Int64N(int64(next)/5+1))
}

// sleep waits, or until poked; false when ctx ended.
func sleep(ctx context.Context, poked <-chan struct{}, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-poked:
	case <-timer.C:
	}
	return true
}

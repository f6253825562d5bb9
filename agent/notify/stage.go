package notify

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/dispatch"
	amnotify "github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/common/model"
)

// groupedByDefault stands among the labels to group by where no file says how to group. No alert has it.
const groupedByDefault model.LabelName = "belfry_default"

const (
	// byRule stands in routes that say no repeat interval: the rule decides.
	// An odd number, so that nobody writes it by chance.
	byRule = 24*time.Hour + time.Nanosecond
	// once is the repeat interval of rules that repeat never.
	once = 10 * 365 * 24 * time.Hour
	// inhibitorPause is far longer than the inhibitor needs to take an alert.
	inhibitorPause = 500 * time.Millisecond
	// nflogRetention keeps what was told about an alarm that lasts long.
	nflogRetention = 400 * 24 * time.Hour
)

// ruleStage puts before Alertmanager's pipeline what a rule says about its own
// notification: repeat interval and receivers.
type ruleStage struct {
	engine *Engine
	next   amnotify.RoutingStage
}

var _ amnotify.Stage = (*ruleStage)(nil)

// errMuted keeps Alertmanager from forgetting an alarm that ended while it was muted.
var errMuted = errors.New("the end of an alarm waits until it is not muted any longer")

// Exec runs the pipeline once for each receiver. Alerts whose rule names no
// receivers go where the route says, and to the added receivers.
//
// A receiver that was told the begin of an alarm is told its end, too: when that falls into a mute time or a silence, the
// group keeps the alert and tries again at its next interval. Alertmanager alone would forget it.
func (s *ruleStage) Exec(ctx context.Context, l *slog.Logger, alerts ...*alert.Alert) (context.Context, []*alert.Alert, error) {
	routed, ok := amnotify.ReceiverName(ctx)
	if !ok {
		return ctx, nil, errors.New("BUG: no receiver in the context")
	}
	if !s.engine.inhibitorSettled(ctx) {
		return ctx, nil, ctx.Err()
	}
	to := map[string][]*alert.Alert{}
	for _, a := range s.engine.wholeGroup(ctx, alerts) {
		if known, ok := s.engine.knownAlarm(a.Fingerprint()); ok && known.Moved {
			continue // it goes on elsewhere
		}
		for _, name := range s.receivers(a.Fingerprint(), routed) {
			to[name] = append(to[name], a)
		}
	}
	var errs []error
	muted := map[model.Fingerprint]bool{}
	for _, name := range slices.Sorted(maps.Keys(to)) {
		inner := amnotify.WithReceiverName(ctx, name)
		if repeat, _ := amnotify.RepeatInterval(ctx); repeat == byRule {
			inner = amnotify.WithRepeatInterval(inner, s.repeat(to[name]))
		}
		_, passed, err := s.next.Exec(inner, l, to[name]...)
		errs = append(errs, err)
		for _, a := range to[name] {
			if a.Resolved() && !slices.Contains(passed, a) && s.engine.owesEnd(name, a) {
				muted[a.Fingerprint()] = true
			}
		}
	}
	s.engine.hold(alerts, muted)
	if err := errors.Join(errs...); err != nil || len(muted) == 0 {
		return ctx, alerts, err
	}
	return ctx, alerts, errMuted
}

// wholeGroup returns a group as the last put left it. Why: the dispatcher takes alerts one by one and tells of a new group
// at once; of two thousand alarms that came together it would tell the first one alone.
func (e *Engine) wholeGroup(ctx context.Context, alerts []*alert.Alert) []*alert.Alert {
	route, _ := amnotify.RouteID(ctx)
	group, _ := amnotify.GroupLabels(ctx)
	e.mu.Lock()
	last := e.mu.alerts
	e.mu.Unlock()
	all := make([]*alert.Alert, 0, len(alerts))
	there := make(map[model.Fingerprint]bool, len(alerts))
	for _, a := range alerts {
		fp := a.Fingerprint()
		there[fp] = true
		if newer := last[fp]; newer != nil {
			a = newer
		}
		all = append(all, a)
	}
	if !e.plan().ownGroups[route] {
		return all
	}
	for fp, a := range last {
		if !there[fp] && !a.Resolved() && a.Labels[model.AlertNameLabel] == group[model.AlertNameLabel] &&
			slices.ContainsFunc(e.plan().route.Match(a.Labels), func(r *dispatch.Route) bool { return r.ID() == route }) {
			all = append(all, a)
		}
	}
	return all
}

// inhibitorSettled waits until alerts that were put have reached the inhibitor,
// which takes them from a channel of its own: an alarm that came together with
// one that inhibits it must not be told because it was looked at a little sooner.
// False when ctx ended.
func (e *Engine) inhibitorSettled(ctx context.Context) bool {
	if len(e.plan().conf.InhibitRules) == 0 {
		return true
	}
	e.mu.Lock()
	wait := inhibitorPause - time.Since(e.mu.put)
	e.mu.Unlock()
	return sleep(ctx, nil, wait)
}

func (s *ruleStage) receivers(fp model.Fingerprint, routed string) []string {
	a, ok := s.engine.knownAlarm(fp)
	if !ok {
		return []string{routed}
	}
	var names []string
	for _, name := range a.Receivers {
		if s.engine.HasReceiver(name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 { // also when this node has none of those that the rule names
		names = append(s.engine.plan().generalFor(a), routed)
	}
	return s.engine.around(a, names)
}

// repeat gives the shortest interval of the alarms in a group.
func (s *ruleStage) repeat(alerts []*alert.Alert) time.Duration {
	shortest := time.Duration(once)
	for _, al := range alerts {
		if a, ok := s.engine.knownAlarm(al.Fingerprint()); ok && a.Repeat > 0 {
			shortest = min(shortest, a.Repeat)
		}
	}
	return shortest
}

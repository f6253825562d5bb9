// Package notify tells people about alarms: webhook, e-mail, SMS and whatever
// else Alertmanager can reach. It is the only room that knows Alertmanager,
// which does grouping, routing, silences, inhibition and repetition here.
//
// Between Alertmanager and each receiver stands a durable queue of our own.
// Alertmanager hands a message to the queue, which has it on the disk before
// Alertmanager notes it as told; a sender a queue delivers, what is about one alarm
// in order, with back-off. So one receiver that hangs delays no other, one message that
// a receiver fails at holds up no other, and what could not be delivered is waiting, or
// dead and visible, never gone.
//
// # Once each
//
// A message tells events: an alarm begins, is repeated, is over. Each event has a key, made of the
// receiver, of the alarm, and of when it began or ended. A queue takes an event
// once and remembers it for a week. That is what makes restarts harmless: after
// one, everything that fires or ended lately is simply put again, and what the
// queue knows is dropped. Messages of one group that wait are merged, so that a receiver that
// was away gets few; the key of a message is made of those of its events. A message that was handed over but whose delivery was
// not noted when the process died is delivered again, with the same key (header
// Idempotency-Key of a webhook, Message-Id of a mail): at least once.
//
// The nodes of a cluster tell each other what they delivered about the cluster, see
// note: whoever has to tell of an alarm after another node died does so unless that
// one was heard to have told. What it had not delivered is told by the next.
//
// Invariant: an alarm that the evaluator reported as firing or ended is told to
// each receiver that its rule and routes name, unless it is muted.
//
// Road in: Sync. Road out: the receivers.
package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/eventrecorder"
	"github.com/prometheus/alertmanager/nflog"
	"github.com/prometheus/alertmanager/silence"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"

	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/agent/checkpoint"
	"github.com/belfry-mq/belfry/agent/replicated"
)

// Engine tells about alarms. Sync may be called before and during Run.
type Engine struct {
	opts    Options
	log     *slog.Logger
	present atomic.Pointer[plan] // in force; replaced by Run only

	reloading sync.Mutex        // held while files are read again
	queues    map[string]*queue // that were ever opened; guarded by reloading
	changes   chan change

	added  *replicated.Map[addedEntry] // receivers
	adding sync.Mutex                  // held while one of them changes, so that what was checked is what is kept

	// Where Alertmanager's parts register their own metrics, which are not exported: what became of messages is in Samples.
	registry *prometheus.Registry // of what lives as long as the engine
	running  *prometheus.Registry // of what lives as long as Run
	events   eventrecorder.Recorder
	nflog    *nflog.Log
	silences *silence.Silences

	nflogFile, silenceFile, markFile *checkpoint.File

	api handlerOf // Alertmanager's, of the present Run; nil before the first

	wake  chan struct{} // capacity 1: "there is something to apply"
	dirty chan struct{} // capacity 1: "the notification log or a silence changed"

	synced chan struct{} // closed when it is known which alarms last
	ready  func()        // closes synced

	mu struct {
		sync.Mutex
		firing  []alarm.Alarm
		ended   []alarm.Alarm
		told    bool                               // Sync was called at least once
		through time.Time                          // see ToldThrough
		known   map[model.Fingerprint]*alarm.Alarm // what the stages look up
		put     time.Time                          // of the last put
		alerts  map[model.Fingerprint]*alert.Alert // of the last put; never changed
		held    map[model.Fingerprint]alarm.Alarm  // ends that are muted, see ruleStage
	}

	begun time.Time // when Run began

	// The rest belongs to Run.
	live   map[model.Fingerprint]*alert.Alert // put as firing in this life
	over   map[string]handled                 // ends that were handled, by alarm and end
	later  []laterEnd
	onDisk map[*checkpoint.File][32]byte // digests of what was saved last
	mark   time.Time                     // ends before this were told in an earlier life
}

var _ alarm.Notifier = (*Engine)(nil)

// laterEnd is an alarm that ended unseen: told as firing, to be ended when that
// has gone through.
type laterEnd struct {
	at    time.Time
	alarm alarm.Alarm
}

// handled notes an end that was put, and when.
type handled struct{ ended, at time.Time }

// savedMark is what the engine itself remembers over a restart.
type savedMark struct {
	EndedThrough time.Time     `json:"ended_through"`
	Held         []alarm.Alarm `json:"held,omitempty"` // ends that are muted
}

// Open reads the configuration and the state of the last run; nothing is sent
// before Run.
//
// Errors: a configuration that is not right, with file and reason; a state
// directory that cannot be used.
func Open(opts Options, log *slog.Logger) (*Engine, error) {
	opts = opts.withDefaults()
	if err := os.MkdirAll(opts.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot open notification state %q: %w", opts.Dir, err)
	}
	e := &Engine{
		opts: opts, log: log, registry: prometheus.NewRegistry(), running: prometheus.NewRegistry(), events: eventrecorder.NopRecorder(),
		nflogFile:   checkpoint.New(filepath.Join(opts.Dir, "nflog"), "nflog"),
		silenceFile: checkpoint.New(filepath.Join(opts.Dir, "silences"), "silences"),
		markFile:    checkpoint.New(filepath.Join(opts.Dir, "mark"), "mark"),
		wake:        make(chan struct{}, 1), dirty: make(chan struct{}, 1), synced: make(chan struct{}),
		queues: map[string]*queue{}, changes: make(chan change),
	}
	e.onDisk = map[*checkpoint.File][32]byte{}
	e.ready = sync.OnceFunc(func() { close(e.synced) })
	e.mu.known, e.mu.held = map[model.Fingerprint]*alarm.Alarm{}, map[model.Fingerprint]alarm.Alarm{}
	if err := e.openAdded(); err != nil {
		return nil, err
	}
	if err := e.configure(); err != nil {
		return nil, err
	}
	if err := e.loadState(); err != nil {
		return nil, err
	}
	return e, nil
}

// configure reads files and settings and makes an outlet for each integration.
func (e *Engine) configure() error {
	s, err := newSetup(e.opts, e.log)
	if err != nil {
		return err
	}
	for _, err := range s.faults {
		e.log.Error("notification settings are wrong", "err", err)
	}
	for _, note := range s.notes {
		e.log.Info("notification settings", "note", note)
	}
	p, err := e.newPlan(s)
	if err != nil {
		return err
	}
	if p.files, err = digestOf(e.opts, p.conf.Templates); err != nil {
		return err
	}
	e.present.Store(p)
	return nil
}

// loadState reads what the last run knew. A file that is corrupt is set aside:
// the queues' keys keep messages from being repeated all the same.
func (e *Engine) loadState() error {
	logged, err := e.load(e.nflogFile)
	if err != nil {
		return err
	}
	e.nflog, err = nflog.New(nflog.Options{SnapshotReader: bytes.NewReader(logged), Retention: nflogRetention, Logger: e.log, Metrics: e.registry})
	if err != nil {
		return fmt.Errorf("cannot read notification log: %w", err)
	}
	silenced, err := e.load(e.silenceFile)
	if err != nil {
		return err
	}
	e.silences, err = silence.New(silence.Options{SnapshotReader: bytes.NewReader(silenced), Retention: 120 * time.Hour, Logger: e.log, Metrics: e.registry, EventRecorder: e.events})
	if err != nil {
		return fmt.Errorf("cannot read silences: %w", err)
	}
	if tell := e.opts.Peers.Tell; tell != nil {
		e.silences.SetBroadcast(func(b []byte) { tell(silencesState, b) })
	}
	marked, err := e.load(e.markFile)
	if err != nil {
		return err
	}
	var m savedMark
	if len(marked) > 0 {
		if err := json.Unmarshal(marked, &m); err != nil {
			return fmt.Errorf("cannot read %q: %w", e.markFile.Path(), err)
		}
	}
	e.mark = m.EndedThrough
	for _, a := range m.Held {
		e.mu.held[labelsOf(&a).Fingerprint()] = a
	}
	return nil
}

func (e *Engine) load(f *checkpoint.File) ([]byte, error) {
	b, err := f.Load()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case errors.Is(err, checkpoint.ErrCorrupt):
		e.log.Error("notification state set aside", "error", err)
		return nil, f.SetAside()
	}
	return b, err
}

// Sync takes what fires and what ended lately. It does not block: Run applies it.
func (e *Engine) Sync(firing, ended []alarm.Alarm) {
	e.mu.Lock()
	e.mu.firing, e.mu.ended, e.mu.told = slices.Clone(firing), slices.Clone(ended), true
	e.mu.Unlock()
	poke(e.wake)
}

// Receivers gives the names of all receivers, sorted: what a rule may name.
func (e *Engine) Receivers() []string { return slices.Sorted(maps.Keys(e.plan().outlets)) }

// HasReceiver says whether a rule may name this receiver.
func (e *Engine) HasReceiver(name string) bool { _, ok := e.plan().outlets[name]; return ok }

// known gives the alarm behind an alert.
func (e *Engine) knownAlarm(fp model.Fingerprint) (*alarm.Alarm, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	a, ok := e.mu.known[fp]
	return a, ok
}

// putter is where alerts go; mem.Alerts is one.
type putter interface {
	Put(ctx context.Context, alerts ...*alert.Alert) error
}

// apply puts what Sync was told, all in one put: an alert that inhibits another
// must not end an instant before it.
func (e *Engine) apply(ctx context.Context, to putter, now time.Time) error {
	e.mu.Lock()
	firing, ended, told := e.mu.firing, e.mu.ended, e.mu.told
	e.mu.Unlock()
	if !told {
		return nil // before the first snapshot nobody knows what fires
	}
	known := map[model.Fingerprint]*alarm.Alarm{}
	live := map[model.Fingerprint]*alert.Alert{}
	puts := map[model.Fingerprint]*alert.Alert{}
	for i := range firing {
		a := toAlert(&firing[i], now)
		known[a.Fingerprint()], live[a.Fingerprint()] = &firing[i], a
	}
	for _, a := range e.unhandled(slices.Concat(ended, e.held()), now) {
		fp := labelsOf(a).Fingerprint()
		if !a.Moved {
			known[fp], puts[fp] = a, e.end(a, now)
		} else if e.live[fp] != nil {
			known[fp], puts[fp] = a, resolved(a, now) // which the stage keeps to itself
		}
	}
	for _, l := range e.due(now) {
		fp := labelsOf(&l.alarm).Fingerprint()
		known[fp], puts[fp] = &l.alarm, resolved(&l.alarm, now)
	}
	for fp, was := range e.live {
		if live[fp] == nil && puts[fp] == nil {
			// Why: what nobody reports any more must not be repeated for ever.
			gone := *was
			gone.EndsAt, gone.UpdatedAt = now, now
			puts[fp] = &gone
		}
	}
	maps.Copy(puts, live)
	e.live = live
	e.remember(known, puts, now)
	if len(puts) == 0 {
		return nil
	}
	return to.Put(ctx, slices.Collect(maps.Values(puts))...)
}

// due takes the ends out whose time has come.
func (e *Engine) due(now time.Time) []laterEnd {
	var due, rest []laterEnd
	for _, l := range e.later {
		if l.at.After(now) {
			rest = append(rest, l)
		} else {
			due = append(due, l)
		}
	}
	e.later = rest
	return due
}

// remember makes alarms known to the stages, also those whose end is on its way.
func (e *Engine) remember(known map[model.Fingerprint]*alarm.Alarm, puts map[model.Fingerprint]*alert.Alert, now time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for fp, a := range e.mu.known {
		if known[fp] != nil {
			continue
		}
		if a.Concluded().IsZero() { // it vanished: remembered from now on as ended
			vanished := *a
			vanished.Ended, vanished.Over = now, now
			a = &vanished
		}
		if _, held := e.mu.held[fp]; held || now.Sub(a.Concluded()) < 2*e.plan().slow+time.Hour {
			known[fp] = a
		}
	}
	e.mu.known, e.mu.alerts, e.mu.put = known, puts, time.Now()
	e.ready()
}

// unhandled gives the ends that have not been handled, and notes them as handled.
func (e *Engine) unhandled(ended []alarm.Alarm, now time.Time) []*alarm.Alarm {
	var out []*alarm.Alarm
	for i := range ended {
		a := &ended[i]
		key := a.Key() + a.Ended.String()
		if _, done := e.over[key]; done || a.Concluded().Before(e.mark) && !e.isHeld(a) {
			continue
		}
		e.over[key] = handled{ended: a.Concluded(), at: now}
		out = append(out, a)
	}
	return out
}

// end gives the put for an alarm that ended. One that this process has not told
// as firing is told first and ended when that has gone through; if an earlier
// process did tell, the queues know the key and nothing is repeated.
func (e *Engine) end(a *alarm.Alarm, now time.Time) *alert.Alert {
	if e.live[labelsOf(a).Fingerprint()] != nil {
		return resolved(a, now)
	}
	e.later = append(e.later, laterEnd{at: now.Add(e.plan().slow + time.Second), alarm: *a})
	return toAlert(a, now)
}

// endedThrough gives the moment before which every end has reached the queues.
// It stays well behind: what is handled twice costs a look at a key, what is
// handled never is lost.
func (e *Engine) endedThrough(now time.Time) time.Time {
	mark := now.Add(-10 * time.Minute)
	earlier := func(t time.Time) {
		if t.Before(mark) {
			mark = t
		}
	}
	for key, h := range e.over {
		switch age := now.Sub(h.at); {
		case age < 2*e.plan().slow+time.Minute:
			earlier(h.ended) // it may still wait for its group
		case age > 25*time.Hour:
			delete(e.over, key) // the evaluator no longer tells of it
		}
	}
	for _, l := range e.later {
		earlier(l.alarm.Concluded())
	}
	for _, a := range e.held() {
		earlier(a.Concluded())
	}
	return mark
}

func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

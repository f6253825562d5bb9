package notify

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/alertmanager/alert"

	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/agent/audit"
	"github.com/belfry-mq/belfry/agent/metric"
	"github.com/belfry-mq/belfry/rules"
)

// person is who reads one receiver, in virtual time. State says how the receiver does at a moment.
type person struct {
	name string

	mu       sync.Mutex
	state    func(time.Time) string // "", "hangs" or "fails"
	keys     map[string]bool
	messages []string       // the severities of each, in order
	events   map[string]int // what was told, how often
}

func (p *person) send(ctx context.Context, alerts ...*alert.Alert) outcome {
	p.mu.Lock()
	state := p.state(time.Now())
	p.mu.Unlock()
	switch state {
	case "hangs":
		limited, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		<-limited.Done()
		return tryAgain(limited.Err())
	case "fails":
		return tryAgain(errors.New("500"))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.keys[keyOf(ctx)] {
		return outcome{} // the receiver knows by the key that it has this
	}
	p.keys[keyOf(ctx)] = true
	severities := ""
	for _, a := range alerts {
		what := "begin"
		if a.Resolved() {
			what = "end"
		}
		p.events[fmt.Sprintf("%s %s %s", a.Name(), a.Annotations["object"], what)]++
		severities = string(a.Labels["severity"])
	}
	p.messages = append(p.messages, severities)
	return outcome{}
}

func (p *person) rehearse(context.Context, ...*alert.Alert) error { return nil }

// become changes how the receiver does, and returns how it did.
func (p *person) become(state func(time.Time) string) (before func(time.Time) string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before, p.state = p.state, state
	return before
}

// kept is the evaluator's state in memory. Why: a day has many periods, and a disk of this machine may be slow.
type kept struct {
	mu   sync.Mutex
	last []byte
}

func (k *kept) Load() ([]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.last == nil {
		return nil, fs.ErrNotExist
	}
	return k.last, nil
}

func (k *kept) Save(b []byte) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.last = b
	return nil
}

func (k *kept) SetAside() error { return errors.New("BUG: the state is damaged") }

// life is a node with its alarms, in virtual time; its persons outlive it.
type life struct {
	period    time.Duration
	evaluator *alarm.Evaluator
	stop      func()
}

func live(t *testing.T, dir string, period time.Duration, state *kept, persons []*person) *life {
	t.Helper()
	numbers := make([]string, len(persons))
	for i, p := range persons {
		numbers[i] = p.name
	}
	engine, err := Open(Options{Dir: filepath.Join(dir, "notify"), Period: period, SMS: []SMS{{URL: "http://127.0.0.1:9/", Recipients: numbers, Rate: "none"}}}, quiet)
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range engine.plan().outlets[defaultReceiver] {
		o.sender = persons[i]
	}
	events, err := audit.Open(audit.Config{Dir: filepath.Join(dir, "audit")}, quiet)
	if err != nil {
		t.Fatal(err)
	}
	env := alarm.Environment(func(rules.Limit) float64 { return 1000 }, func(l rules.Limit) string { return string(l) }, engine.HasReceiver, period)
	load := func() (*rules.Set, error) { return rules.Load(nil, env) }
	evaluator, err := alarm.Open(alarm.Config{
		Store: state, Load: load, Fallback: load, Unit: alarm.Units(),
		Quiet: alarm.QuietTime(period), ReloadEvery: time.Hour,
	}, engine, events, quiet)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var parts sync.WaitGroup
	parts.Go(func() { _ = evaluator.Run(ctx) })
	parts.Go(func() { _ = engine.Run(ctx) })
	return &life{period: period, evaluator: evaluator, stop: func() { cancel(); parts.Wait() }}
}

// reading is one period of a node: values by metric, how many consumer groups there are, and how many are behind.
type reading struct {
	cpu, load, memory, disk float64
	groups, behind          int
	deletions               float64 // by the capacity guard so far
}

func (l *life) tick(r reading) {
	time.Sleep(l.period)
	end := time.Now()
	broker := metric.Labels(metric.LabelBroker, "0")
	all := []metric.Sample{
		{ID: metric.BrokerCPUUsage, Labels: broker, Value: r.cpu}, {ID: metric.BrokerCPUCoreLoad, Labels: broker, Value: r.load},
		{ID: metric.BrokerMemoryUsage, Labels: broker, Value: r.memory}, {ID: metric.BrokerDiskUsage, Labels: broker, Value: r.disk},
		{ID: metric.BrokerAlive, Labels: broker, Value: 1}, {ID: metric.Brokers, Value: 1}, {ID: metric.OfflinePartitions, Value: 0},
		{ID: metric.CurrentTopics, Value: 1}, {ID: metric.ConsumerGroups, Value: float64(r.groups)},
		{ID: "belfry_guard_deletions_total", Labels: broker, Value: r.deletions},
	}
	for i := range r.groups {
		lag := 10.0
		if i < r.behind {
			lag = 5000 + float64(i)
		}
		all = append(all, metric.Sample{ID: metric.TopicMessagesRemained, Labels: metric.Labels(metric.LabelGroup, fmt.Sprint("g", i), metric.LabelTopic, "orders"), Value: lag})
	}
	all, _ = metric.Arrange(all)
	l.evaluator.Receive(context.Background(), &metric.Snapshot{InstanceID: "i", Start: end.Add(-l.period), End: end, Elapsed: l.period, Samples: all})
}

// busy is a healthy node under load: everything near its threshold, some readings past it, none for as long as a rule wants.
func busy(r *rand.Rand, minute int) reading {
	now := reading{groups: 50, cpu: 70 + 19*r.Float64(), load: 1 + r.Float64(), memory: 70 + 19*r.Float64(), disk: 60 + 19*r.Float64()}
	if minute%7 < 2 {
		now.cpu, now.load = 92+8*r.Float64(), 2+5*r.Float64()
	}
	return now
}

func newPerson(name string, state func(time.Time) string) *person {
	return &person{name: name, state: state, keys: map[string]bool{}, events: map[string]int{}}
}

// notInShort leaves a test of hours in virtual time out where the race detector runs: under that many timers the detector of
// Go 1.26 sometimes ends the process with a segmentation violation in its own code. `make test` runs them without it.
func notInShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("hours in virtual time: not under the race detector")
	}
}

// TestADayOfAHealthyBusyNode tells nothing.
func TestADayOfAHealthyBusyNode(t *testing.T) {
	notInShort(t)
	const seed = 1
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		p := newPerson("+1", func(time.Time) string { return "" })
		l := live(t, dir, time.Minute, &kept{}, []*person{p})
		r := rand.New(rand.NewPCG(seed, seed))
		for minute := range 24 * 60 {
			l.tick(busy(r, minute))
		}
		l.stop()
		if len(p.messages) != 0 {
			t.Errorf("seed %d: told %v", seed, p.events)
		}
	})
}

// TestWhatComesAndGoesIsOneEpisode: a guard that deletes 18 times in five minutes, and a load that swings around its
// threshold for a quarter of an hour, are a handful of messages, however short the periods are.
func TestWhatComesAndGoesIsOneEpisode(t *testing.T) {
	notInShort(t)
	for _, period := range []time.Duration{time.Second, 5 * time.Second, 20 * time.Second, time.Minute} {
		t.Run(period.String(), func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				p := newPerson("+1", func(time.Time) string { return "" })
				l := live(t, dir, period, &kept{}, []*person{p})
				began, r := time.Now(), rand.New(rand.NewPCG(3, 3))
				l.tick(reading{})
				for time.Since(began) < 25*time.Minute {
					at := time.Since(began)
					now := reading{deletions: math.Floor(min(at, 5*time.Minute).Seconds() * 18 / 300)}
					if at < 15*time.Minute {
						now.cpu = 82 + 18*r.Float64() // of 100 alarms that fire on a bad period, a rule of three has some
					}
					l.tick(now)
				}
				l.stop()
				p.once(t, "guard_deletions broker 0")
				begun, ended := p.events["broker_cpu_usage broker 0 begin"], p.events["broker_cpu_usage broker 0 end"]
				if begun == 0 || begun != ended || len(p.messages) > 10 {
					t.Errorf("%d messages: %v", len(p.messages), p.events)
				}
			})
		})
	}
}

// stormSize is how many alarms of one rule fire at once. Those of the long form take Alertmanager two minutes to sort.
func stormSize() int {
	if os.Getenv("BELFRY_LONG") != "" {
		return 2000
	}
	return 100
}

// TestAStormReachesEverybodyOnce: many alarms at once and a critical one soon after, receivers in every kind of trouble, and
// a node that is killed while it sends.
func TestAStormReachesEverybodyOnce(t *testing.T) {
	notInShort(t)
	dir, many := t.TempDir(), stormSize()
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		until := func(state string, d time.Duration) func(time.Time) string {
			return func(now time.Time) string {
				if now.Sub(begin) < d {
					return state
				}
				return ""
			}
		}
		persons := []*person{
			newPerson("+1", until("", 0)), newPerson("+2", until("hangs", 40*time.Minute)),
			newPerson("+3", until("fails", 80*time.Minute)), newPerson("+4", until("fails", time.Hour)),
		}
		state := &kept{}
		l := live(t, dir, 5*time.Minute, state, persons)
		r := rand.New(rand.NewPCG(2, 2))
		for minute := 0; minute < 135; minute += 5 {
			now := busy(r, minute)
			now.groups = many
			if 5 <= minute && minute < 110 {
				now.behind = many
			}
			if 10 <= minute && minute < 105 {
				now.disk = 85
			}
			if l.tick(now); minute == 15 { // killed: what is under way is lost with the process
				synctest.Wait() // a copy of files that are being written is no state that a kill could leave
				second := crash(t, dir)
				last, _ := state.Load()
				state = &kept{last: last}
				var before []func(time.Time) string
				for _, p := range persons {
					before = append(before, p.become(func(time.Time) string { return "fails" }))
				}
				l.stop()
				for i, p := range persons {
					p.become(before[i])
				}
				l = live(t, second, 5*time.Minute, state, persons)
			}
		}
		l.stop()
		for _, p := range persons {
			for i := range many {
				p.once(t, fmt.Sprintf("topic_messages_remained group g%d, topic orders", i))
			}
			p.once(t, "broker_disk_usage broker 0")
			if len(p.messages) > 8 {
				t.Errorf("%s got %d messages", p.name, len(p.messages))
			}
			// Why the first two: what failed least often is tried first, so that one message cannot hold up the others.
			if p.name != "+1" && !slices.Contains(p.messages[:2], string(rules.Critical)) {
				t.Errorf("%s got the critical alarm after others: %v", p.name, p.messages)
			}
		}
	})
}

// once checks that a person heard of an alarm's begin at most once and of its end once.
func (p *person) once(t *testing.T, what string) {
	t.Helper()
	if begun, ended := p.events[what+" begin"], p.events[what+" end"]; begun > 1 || ended != 1 {
		t.Errorf("%s heard %d times that %s began, %d times that it ended", p.name, begun, strings.ReplaceAll(what, "\n", " "), ended)
	}
}

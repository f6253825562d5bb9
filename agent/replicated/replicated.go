// Package replicated keeps what users change while nodes run, such as alarm rules and receivers, on every node of a cluster.
//
// Each node has all entries in a file. It tells the other nodes of a change, and exchanges all entries with each node that it meets
// (agent/gossip).
//
// Invariant: of two entries with one name all nodes keep the same one: that with the higher revision, which is the later one as long as
// the nodes reach each other.
package replicated

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/belfry-mq/belfry/agent/checkpoint"
)

const (
	// keepDeleted is how long a deletion is remembered. A node that was away for longer may bring a deleted entry back.
	keepDeleted = 90 * 24 * time.Hour
	// retryEvery is the pause after entries could not be saved or applied.
	retryEvery = 5 * time.Second
)

// Header is what decides between two entries.
type Header struct {
	Name     string
	Revision uint64
	At       time.Time // of the change
	Deleted  bool
}

// Entry is an element of a Map. Its JSON form is what the file has and what nodes exchange.
type Entry interface{ Header() Header }

// Store keeps the entries; checkpoint.File is one.
type Store interface {
	Load() ([]byte, error)
	Save(payload []byte) error
	SetAside() error
}

// Options say where entries are kept and what they change.
type Options struct {
	What   string // the entries in messages, in the plural
	Store  Store
	Tell   func(b []byte)                  // tells all other nodes; nil: there are none
	Apply  func(ctx context.Context) error // puts the entries in force; nil: their reader looks for changes by itself
	Logger *slog.Logger
}

// Map has entries by name. Made by Open, driven by Run.
type Map[T Entry] struct {
	o     Options
	dirty chan struct{} // capacity 1: entries are not saved, or not in force
	disk  sync.Mutex    // held while the file is written

	mu struct {
		sync.Mutex
		all map[string]T
	}
}

// Open reads the file. One that is damaged is set aside: other nodes may have what was in it.
func Open[T Entry](o Options) (*Map[T], error) {
	m := &Map[T]{o: o, dirty: make(chan struct{}, 1)}
	m.mu.all = map[string]T{}
	raw, err := o.Store.Load()
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err == nil {
		if _, err = m.take(raw); err != nil {
			err = errors.Join(checkpoint.ErrCorrupt, err)
		}
	}
	if errors.Is(err, checkpoint.ErrCorrupt) {
		o.Logger.Error("a damaged file of changes is set aside", "of", o.What, "err", err)
		return m, o.Store.SetAside()
	}
	return m, err
}

// All returns the entries that are not deleted, sorted by name.
func (m *Map[T]) All() []T {
	return slices.DeleteFunc(m.sorted(), func(e T) bool { return e.Header().Deleted })
}

// Find returns the entry of a name, also one that says that it is deleted.
func (m *Map[T]) Find(name string) (T, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e, ok := m.mu.all[name]
	return e, ok
}

// Put keeps the entry that next returns for the following revision of a name, tells the other nodes, saves it and applies it.
//
// Errors: it is not saved or not applied. It is kept all the same, and Run tries again.
func (m *Map[T]) Put(ctx context.Context, name string, next func(revision uint64) T) error {
	m.mu.Lock()
	e := next(m.mu.all[name].Header().Revision + 1)
	m.mu.all[name] = e
	m.mu.Unlock()
	if m.o.Tell != nil {
		m.o.Tell(encode(e))
	}
	if err := m.saveAndApply(ctx); err != nil {
		m.later()
		return fmt.Errorf("the change of the %s is accepted, and this node keeps trying to complete it: %w", m.o.What, err)
	}
	return nil
}

// Share returns all entries, for a node that may have missed some.
func (m *Map[T]) Share() []byte { return encode(m.sorted()...) }

// Merge takes what another node has told. Run saves and applies it.
func (m *Map[T]) Merge(b []byte) error {
	changed, err := m.take(b)
	if changed {
		m.later()
	}
	return err
}

// Run saves and applies what other nodes have told until ctx ends.
func (m *Map[T]) Run(ctx context.Context) error {
	var retry <-chan time.Time
	logged := ""
	for {
		select {
		case <-ctx.Done():
			if len(m.dirty) == 0 && retry == nil {
				return nil
			}
			return m.save()
		case <-m.dirty:
		case <-retry:
		}
		err := m.saveAndApply(ctx)
		if err == nil {
			retry, logged = nil, ""
			continue
		}
		if retry = time.After(retryEvery); err.Error() != logged && ctx.Err() == nil {
			logged = err.Error()
			m.o.Logger.Warn("cannot complete a change, will be tried again", "of", m.o.What, "err", err)
		}
	}
}

func (m *Map[T]) sorted() []T {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]T, 0, len(m.mu.all))
	for _, name := range slices.Sorted(maps.Keys(m.mu.all)) {
		all = append(all, m.mu.all[name])
	}
	return all
}

// take sets what is newer than what is known, and reports whether there was any.
func (m *Map[T]) take(b []byte) (changed bool, err error) {
	var all []T
	if err := json.Unmarshal(b, &all); err != nil {
		return false, fmt.Errorf("cannot decode %s: %w", m.o.What, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range all {
		name := e.Header().Name
		if known, ok := m.mu.all[name]; forgotten(e) || ok && !newer(e, known) {
			continue
		}
		m.mu.all[name], changed = e, true
	}
	maps.DeleteFunc(m.mu.all, func(_ string, e T) bool { return forgotten(e) })
	return changed, nil
}

// saveAndApply applies the entries also when the disk refuses them.
func (m *Map[T]) saveAndApply(ctx context.Context) error {
	err := m.save()
	if m.o.Apply != nil {
		err = errors.Join(err, m.o.Apply(ctx))
	}
	return err
}

func (m *Map[T]) save() error {
	m.disk.Lock()
	defer m.disk.Unlock()
	return m.o.Store.Save(m.Share())
}

func (m *Map[T]) later() {
	select {
	case m.dirty <- struct{}{}:
	default:
	}
}

func forgotten(e Entry) bool {
	h := e.Header()
	return h.Deleted && time.Since(h.At) > keepDeleted
}

// newer reports which of two holds, alike on all nodes.
func newer[T Entry](e, than T) bool {
	a, b := e.Header(), than.Header()
	return cmp.Or(cmp.Compare(a.Revision, b.Revision), a.At.Compare(b.At), bytes.Compare(encode(e), encode(than))) > 0
}

func encode[T Entry](all ...T) []byte {
	b, err := json.Marshal(all)
	if err != nil {
		panic(fmt.Sprintf("BUG: entries cannot be encoded: %v", err))
	}
	return b
}

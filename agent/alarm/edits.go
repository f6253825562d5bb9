package alarm

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/belfry-mq/belfry/agent/replicated"
	"github.com/belfry-mq/belfry/rules"
)

// reloadWait bounds the wait until a change is in force at this node.
const reloadWait = 10 * time.Second

// Edits are the rules that users add and change while the nodes run. Every node of a cluster has all of them: see package replicated.
type Edits struct {
	o   EditsOptions
	all *replicated.Map[revision] // by the rule's name
	one sync.Mutex                // held during a change, so that what was checked is what is kept
}

// revision is an edit as nodes exchange it.
type revision struct {
	rules.Edit
	Revision uint64 `json:"revision"`
	Deleted  bool   `json:"deleted,omitempty"`
}

// Header implements replicated.Entry.
func (r revision) Header() replicated.Header {
	return replicated.Header{Name: r.Name, Revision: r.Revision, At: r.At, Deleted: r.Deleted}
}

// EditsOptions say where edits are kept and what they change.
type EditsOptions struct {
	Store  Store
	Load   func(edits []rules.Edit) (*rules.Set, error) // reads the rule files, with edits applied
	Env    func() rules.Env                             // what rules are checked against
	Tell   func(b []byte)                               // tells all other nodes; nil: there are none
	Reload func(ctx context.Context)                    // puts the rules in force and returns when they are
	Logger *slog.Logger
}

// OpenEdits reads the file.
func OpenEdits(o EditsOptions) (*Edits, error) {
	all, err := replicated.Open[revision](replicated.Options{What: "alarm rules", Store: o.Store, Tell: o.Tell, Logger: o.Logger})
	return &Edits{o: o, all: all}, err
}

// All returns the edits by the names of their rules.
func (e *Edits) All() []rules.Edit {
	var all []rules.Edit
	for _, r := range e.all.All() {
		all = append(all, r.Edit)
	}
	return all
}

// The reasons why a rule is not changed.
type (
	UnknownRuleError struct{ Name string }
	RuleExistsError  struct{ Name, Origin string }
	// WrittenRuleError says that a rule cannot be deleted, because it is not an edit that has made it.
	WrittenRuleError struct {
		Name, Source string
		Builtin      bool
	}
	// WrongRuleError names the field, its value and the limit.
	WrongRuleError struct{ Err error }
	// RuleFilesError says that the rule files have a fault, so that no change can be checked.
	RuleFilesError struct{ Err error }
)

func (e *UnknownRuleError) Error() string { return fmt.Sprintf("there is no alarm rule %q", e.Name) }
func (e *RuleExistsError) Error() string {
	return fmt.Sprintf("the alarm rule %q exists (%s): change it, or choose another name", e.Name, e.Origin)
}
func (e *WrittenRuleError) Error() string {
	if e.Builtin {
		return fmt.Sprintf("the alarm rule %q is built in and cannot be deleted: switch it off", e.Name)
	}
	return fmt.Sprintf("the alarm rule %q is in %s: take it out there, or switch it off", e.Name, e.Source)
}
func (e *WrongRuleError) Error() string { return e.Err.Error() }
func (e *WrongRuleError) Unwrap() error { return e.Err }
func (e *RuleFilesError) Error() string {
	return "the rule files of this node have a fault, correct them first: " + e.Err.Error()
}
func (e *RuleFilesError) Unwrap() error { return e.Err }

// Create adds a rule. It returns when the rule is in force at this node; the others follow within seconds.
func (e *Edits) Create(ctx context.Context, name string, fields rules.Fields, by string) error {
	e.one.Lock()
	defer e.one.Unlock()
	r, err := e.find(name)
	if err == nil {
		return &RuleExistsError{name, r.Origin()}
	}
	if unknown := (*UnknownRuleError)(nil); !errors.As(err, &unknown) {
		return err
	}
	return e.set(ctx, name, rules.Fields{}.With(fields), by)
}

// Change sets fields of a rule. One that is empty goes back to what its file or the program says.
func (e *Edits) Change(ctx context.Context, name string, fields rules.Fields, by string) error {
	e.one.Lock()
	defer e.one.Unlock()
	r, err := e.find(name)
	if err != nil {
		return err
	}
	var before rules.Fields
	if r.Edit != nil {
		before = r.Edit.Fields
	}
	after := before.With(fields)
	if after.Empty() && r.Source != "" {
		return e.put(ctx, revision{Edit: edit(name, after, by), Deleted: true})
	}
	return e.set(ctx, name, after, by)
}

// Delete deletes a rule that was added with Create, and takes the changes of any other back.
func (e *Edits) Delete(ctx context.Context, name, by string) error {
	e.one.Lock()
	defer e.one.Unlock()
	r, err := e.find(name)
	switch {
	case err != nil:
		return err
	case r.Edit == nil:
		return &WrittenRuleError{name, r.Source, r.Builtin}
	}
	return e.put(ctx, revision{Edit: edit(name, rules.Fields{}, by), Deleted: true})
}

func edit(name string, fields rules.Fields, by string) rules.Edit {
	return rules.Edit{Name: name, Fields: fields, By: by, At: time.Now().UTC().Truncate(time.Second)}
}

func (e *Edits) find(name string) (*rules.Rule, error) {
	set, err := e.o.Load(e.All())
	if err != nil {
		return nil, &RuleFilesError{err}
	}
	if r, ok := set.Find(name); ok {
		return r, nil
	}
	return nil, &UnknownRuleError{name}
}

// set keeps an edit if the rule is right with it.
func (e *Edits) set(ctx context.Context, name string, fields rules.Fields, by string) error {
	next := edit(name, fields, by)
	others := slices.DeleteFunc(e.All(), func(o rules.Edit) bool { return o.Name == name })
	set, err := e.o.Load(append(others, next))
	if err != nil {
		return &RuleFilesError{err}
	}
	if r, ok := set.Find(name); ok && r.Fault != "" {
		return &WrongRuleError{errors.New(r.Fault)}
	}
	return e.put(ctx, revision{Edit: next})
}

// put keeps an edit, tells the other nodes, and waits until it is in force here.
func (e *Edits) put(ctx context.Context, r revision) error {
	err := e.all.Put(ctx, r.Name, func(next uint64) revision { r.Revision = next; return r })
	ctx, cancel := context.WithTimeout(ctx, reloadWait)
	defer cancel()
	e.o.Reload(ctx)
	return err
}

// Share returns all edits, for a node that may have missed some.
func (e *Edits) Share() []byte { return e.all.Share() }

// Merge takes what another node has told. The evaluator finds it at its next look at the rules.
func (e *Edits) Merge(b []byte) error { return e.all.Merge(b) }

// Run writes what other nodes have told to the disk until ctx ends.
func (e *Edits) Run(ctx context.Context) error { return e.all.Run(ctx) }

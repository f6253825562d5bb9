package alarm

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/belfry-mq/belfry/agent/checkpoint"
	"github.com/belfry-mq/belfry/rules"
)

// editor opens the edits of one node. What it tells goes to the function tell.
func editor(t *testing.T, dir string, tell func([]byte)) *Edits {
	t.Helper()
	e, err := OpenEdits(EditsOptions{
		Store: checkpoint.New(filepath.Join(dir, "rules"), "rules"), Tell: tell, Env: testEnv, Logger: slog.New(slog.DiscardHandler), Reload: func(context.Context) {},
		Load: func(edits []rules.Edit) (*rules.Set, error) { return rules.Load(nil, testEnv(), edits...) },
	})
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func fieldsOf(metric, condition string) rules.Fields {
	return rules.Fields{Metric: &metric, Condition: &condition}
}

// conditionOf returns the condition that a rule has been given; "" where there is no such edit.
func conditionOf(e *Edits, name string) string {
	for _, one := range e.All() {
		if one.Name == name {
			return *one.Fields.Condition
		}
	}
	return ""
}

// TestNodesAgreeOnRules: a change reaches the other node, a later one wins whichever node learns of it first, and a node that was away
// takes over what it has missed, deletions too.
func TestNodesAgreeOnRules(t *testing.T) {
	var a, b *Edits
	reached := true
	to := func(other **Edits) func([]byte) {
		return func(told []byte) {
			if reached {
				if err := (*other).Merge(told); err != nil {
					t.Error(err)
				}
			}
		}
	}
	dirs := []string{t.TempDir(), t.TempDir()}
	a, b = editor(t, dirs[0], to(&b)), editor(t, dirs[1], to(&a))
	ctx := t.Context()
	if err := errors.Join(a.Create(ctx, "own", fieldsOf("broker_disk_usage", "> 1 %"), "ada"), b.Change(ctx, "own", rules.Fields{}.With(fieldsOf("", "> 2 %")), "bob")); err != nil {
		t.Fatal(err)
	}
	if got := conditionOf(a, "own"); got != "> 2 %" {
		t.Errorf("the first node has %q", got)
	}
	reached = false
	three, four, five := "> 3 %", "> 4 %", "> 5 %"
	if err := errors.Join(
		a.Change(ctx, "own", rules.Fields{Condition: &three}, "ada"), a.Change(ctx, "own", rules.Fields{Condition: &four}, "ada"),
		b.Change(ctx, "own", rules.Fields{Condition: &five}, "bob"), a.Create(ctx, "gone", fieldsOf("broker_disk_usage", "> 1 %"), "ada"),
	); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(b.Merge(a.Share()), a.Merge(b.Share()), a.Delete(ctx, "gone", "ada"), b.Merge(a.Share()), a.Merge(b.Share())); err != nil {
		t.Fatal(err)
	}
	for i, e := range []*Edits{a, b} {
		if got := conditionOf(e, "own"); got != "> 4 %" || conditionOf(e, "gone") != "" {
			t.Errorf("node %d has %q, and the deleted rule %q", i, got, conditionOf(e, "gone"))
		}
	}
	again := editor(t, dirs[0], nil)
	if got := conditionOf(again, "own"); got != "> 4 %" || conditionOf(again, "gone") != "" {
		t.Errorf("after a restart there is %q", got)
	}
}

// TestToldRulesAreKept: what another node has told is on the disk when Run ends.
func TestToldRulesAreKept(t *testing.T) {
	dir := t.TempDir()
	a, b := editor(t, t.TempDir(), nil), editor(t, dir, nil)
	if err := errors.Join(a.Create(t.Context(), "own", fieldsOf("broker_disk_usage", "> 1 %"), "ada"), b.Merge(a.Share())); err != nil {
		t.Fatal(err)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if err := b.Run(ended); err != nil {
		t.Fatal(err)
	}
	if got := conditionOf(editor(t, dir, nil), "own"); got != "> 1 %" {
		t.Errorf("after a restart there is %q", got)
	}
}

// TestFormatOfTheFile: it has the fields of an edit and its revision side by side.
func TestFormatOfTheFile(t *testing.T) {
	e := editor(t, t.TempDir(), nil)
	if err := e.Create(t.Context(), "own", fieldsOf("broker_disk_usage", "> 1 %"), "ada"); err != nil {
		t.Fatal(err)
	}
	var all []map[string]any
	if err := json.Unmarshal(e.Share(), &all); err != nil || len(all) != 1 || all[0]["name"] != "own" || all[0]["revision"] != 1.0 {
		t.Errorf("the file has %s, %v", e.Share(), err)
	}
}

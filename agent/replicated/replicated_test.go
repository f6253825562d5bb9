package replicated

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/belfry-mq/belfry/agent/checkpoint"
)

type entry struct {
	H    Header
	Text string
}

func (e entry) Header() Header { return e.H }

func open(t *testing.T, file string, apply func(context.Context) error) *Map[entry] {
	t.Helper()
	m, err := Open[entry](Options{What: "entries", Store: checkpoint.New(file, "test"), Apply: apply, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestNodesKeepTheSameEntryInAnyOrder(t *testing.T) {
	at := time.Now().UTC()
	told := []entry{
		{Header{Name: "a", Revision: 1, At: at.Add(time.Hour)}, "lower revision"},
		{Header{Name: "a", Revision: 2, At: at}, "earlier"},
		{Header{Name: "a", Revision: 2, At: at.Add(time.Second)}, "a tie"},
		{Header{Name: "a", Revision: 2, At: at.Add(time.Second)}, "holds"},
	}
	for first := range told {
		m := open(t, filepath.Join(t.TempDir(), "file"), nil)
		for _, e := range slices.Concat(told[first:], told[:first]) {
			if err := m.Merge(encode(e)); err != nil {
				t.Fatal(err)
			}
		}
		if all := m.All(); len(all) != 1 || all[0].Text != "holds" {
			t.Errorf("beginning with %q: %v", told[first].Text, all)
		}
	}
}

// TestOldDeletionsAreForgotten: they would fill the file.
func TestOldDeletionsAreForgotten(t *testing.T) {
	m := open(t, filepath.Join(t.TempDir(), "file"), nil)
	old := entry{H: Header{Name: "old", Revision: 7, At: time.Now().Add(-keepDeleted - time.Hour), Deleted: true}}
	recent := entry{H: Header{Name: "recent", Revision: 7, At: time.Now(), Deleted: true}}
	if err := m.Merge(encode(old, recent)); err != nil {
		t.Fatal(err)
	}
	_, hasOld := m.Find("old")
	if _, hasRecent := m.Find("recent"); hasOld || !hasRecent || len(m.All()) != 0 {
		t.Errorf("there is %s", m.Share())
	}
}

func TestAChangeThatFailsIsCompletedLater(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	synctest.Test(t, func(t *testing.T) {
		var refuses, applied atomic.Bool
		refuses.Store(true)
		m := open(t, filepath.Join(dir, "file"), func(context.Context) error {
			if applied.Store(!refuses.Load()); refuses.Load() {
				return errors.New("refused")
			}
			return nil
		})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = m.Run(ctx) }()
		if err := m.Put(ctx, "a", func(r uint64) entry { return entry{H: Header{Name: "a", Revision: r}} }); err == nil {
			t.Error("a change that is neither saved nor applied has no error")
		}
		synctest.Wait()
		refuses.Store(false)
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(retryEvery)
		synctest.Wait()
		if saved := open(t, filepath.Join(dir, "file"), nil).All(); len(saved) != 1 || !applied.Load() {
			t.Errorf("saved: %v, applied: %v", saved, applied.Load())
		}
	})
}

func TestADamagedFileIsSetAside(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "file"), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	m := open(t, filepath.Join(dir, "file"), nil)
	if left, _ := os.ReadDir(dir); len(m.All()) != 0 || len(left) != 1 || left[0].Name() == "file" {
		t.Errorf("entries %v, files %v", m.All(), left)
	}
}

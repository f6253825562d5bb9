package notify

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/alertmanager/template"

	"github.com/belfry-mq/belfry/agent/receiver"
)

// plan says who is told what, as the settings, the files that they name and the added receivers have it. It never changes: it is replaced.
type plan struct {
	setup     *setup
	conf      *config.Config
	tmpl      *template.Template
	general   []receiver.Added // added receivers that get the alarms whose rule names none
	route     *dispatch.Route
	outlets   map[string][]*outlet // receiver name → where its messages go
	ownGroups map[string]bool      // IDs of the routes without a configured grouping
	slow      time.Duration        // longest pause of a group
	files     [sha256.Size]byte    // digest of the files
}

// change is a plan on its way to Run.
type change struct {
	plan *plan
	done chan struct{} // closed when it is in force
}

func (e *Engine) plan() *plan { return e.present.Load() }

// newPlan makes a plan of a setup. Queues that an earlier plan opened are taken over: a file has one owner.
func (e *Engine) newPlan(s *setup) (*plan, error) {
	p := &plan{
		setup: s, conf: s.conf, tmpl: s.tmpl, outlets: maps.Clone(s.outlets), route: dispatch.NewRoute(s.conf.Route, nil), ownGroups: map[string]bool{},
	}
	e.includeAdded(p)
	p.route.Walk(func(r *dispatch.Route) {
		p.slow = max(p.slow, r.RouteOpts.GroupInterval, r.RouteOpts.GroupWait)
		_, p.ownGroups[r.ID()] = r.RouteOpts.GroupBy[groupedByDefault]
	})
	for _, outlets := range p.outlets {
		for _, o := range outlets {
			if err := o.open(e); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

// Reload reads the notification file, its templates and the SMS file again, and puts them in force if they have changed.
// It blocks until messages that are being sent are through, for some seconds at most.
//
// Errors: the files are not right, or a receiver among them will not work. Then those before stay in force.
func (e *Engine) Reload(ctx context.Context) error {
	e.reloading.Lock()
	defer e.reloading.Unlock()
	digest, err := digestOf(e.opts, e.plan().conf.Templates)
	if err == nil && digest == e.plan().files {
		return nil
	}
	s, err := newSetup(e.opts, e.log)
	if err == nil {
		err = errors.Join(s.faults...)
	}
	if err != nil {
		return err
	}
	next, err := e.newPlan(s)
	if err != nil {
		return err
	}
	if next.files, err = digestOf(e.opts, next.conf.Templates); err != nil {
		return err
	}
	if err := e.replacePlan(ctx, next); err != nil {
		return err
	}
	for _, note := range s.notes {
		e.log.Info("notification settings", "note", note)
	}
	e.log.Info("notification files loaded", "receivers", len(next.conf.Receivers))
	return nil
}

// replacePlan blocks until Run has put a plan in force.
func (e *Engine) replacePlan(ctx context.Context, next *plan) error {
	c := change{plan: next, done: make(chan struct{})}
	select {
	case e.changes <- c:
	case <-ctx.Done():
		return ctx.Err()
	}
	<-c.done
	return nil
}

// digestOf tells whether files have changed: those that the settings name, and the templates.
func digestOf(o Options, globs []string) (digest [sha256.Size]byte, err error) {
	var files []string
	for _, f := range []string{o.ConfigFile, o.SMSFile} {
		if f != "" {
			files = append(files, f)
		}
	}
	for _, glob := range globs {
		found, err := filepath.Glob(glob)
		if err != nil {
			return digest, fmt.Errorf("cannot read message templates %q: %w", glob, err)
		}
		files = append(files, found...)
	}
	h := sha256.New()
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			return digest, fmt.Errorf("cannot read the notification settings: %w", err)
		}
		fmt.Fprintf(h, "%q %d\n", f, len(text))
		h.Write(text)
	}
	return [sha256.Size]byte(h.Sum(nil)), nil
}

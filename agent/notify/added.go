package notify

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/agent/checkpoint"
	"github.com/belfry-mq/belfry/agent/receiver"
	"github.com/belfry-mq/belfry/agent/replicated"
)

// Users can add receivers while nodes run, beside those of the settings and files. Every node of a cluster has all of them.

// mostAdded bounds the added receivers. Why: nodes exchange all of them every half minute.
const mostAdded = 100

// applyWait bounds the wait for Run, which may not be running.
const applyWait = 10 * time.Second

var receiverName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]{0,99}$`)

// addedEntry is an added receiver as nodes keep and exchange it.
type addedEntry struct {
	receiver.Added
	Revision uint64 `json:"revision"`
	Deleted  bool   `json:"deleted,omitempty"`
}

// Header implements replicated.Entry.
func (a addedEntry) Header() replicated.Header {
	return replicated.Header{Name: a.Name, Revision: a.Revision, At: a.At, Deleted: a.Deleted}
}

func (e *Engine) openAdded() (err error) {
	o := replicated.Options{
		What: "receivers", Store: checkpoint.New(filepath.Join(e.opts.Dir, "receivers"), "receivers"), Apply: e.applyAdded, Logger: e.log,
	}
	if tell := e.opts.Peers.Tell; tell != nil {
		o.Tell = func(b []byte) { tell(receiversState, b) }
	}
	e.added, err = replicated.Open[addedEntry](o)
	return err
}

// Added returns the added receivers with their secrets, sorted by name.
func (e *Engine) Added() []receiver.Added {
	var all []receiver.Added
	for _, a := range e.added.All() {
		all = append(all, a.Added)
	}
	return all
}

// AddReceiver adds a receiver. It blocks until that is in force at this node; the others follow within seconds.
//
// Errors: receiver.ErrConflict, receiver.ErrWrong.
func (e *Engine) AddReceiver(ctx context.Context, name string, s receiver.Settings, by string) error {
	e.adding.Lock()
	defer e.adding.Unlock()
	_, unknown := e.findAdded(name)
	switch {
	case !receiverName.MatchString(name):
		return fmt.Errorf("%w: the name is %q: want letters, digits, _ and -, a letter first, at most 100", receiver.ErrWrong, name)
	case unknown == nil || e.HasReceiver(name) || name == defaultReceiver || name == deadManReceiver || name == nobody:
		return fmt.Errorf("%w: the name %q is taken: choose another one", receiver.ErrConflict, name)
	case len(e.added.All()) >= mostAdded:
		return fmt.Errorf("%w: %d are added, the limit: delete one", receiver.ErrConflict, mostAdded)
	}
	return e.putAdded(ctx, receiver.Added{Name: name, Settings: s, Since: time.Now().UTC(), By: by})
}

// ChangeReceiver replaces the settings of an added receiver, and blocks like AddReceiver. See keepSecrets for those that are left out.
//
// Errors: receiver.ErrUnknown, receiver.ErrWrong.
func (e *Engine) ChangeReceiver(ctx context.Context, name string, s receiver.Settings, by string) error {
	e.adding.Lock()
	defer e.adding.Unlock()
	a, err := e.findAdded(name)
	if err != nil {
		return err
	}
	if s.Kind != a.Kind || s.MinSeverity != a.MinSeverity || s.OnlyNamed != a.OnlyNamed || !slices.Equal(s.To, a.To) {
		a.Since = time.Now().UTC()
	}
	a.Settings, a.By = keepSecrets(s, a.Settings), by
	return e.putAdded(ctx, a)
}

// DeleteReceiver deletes an added receiver with its secrets, and blocks like AddReceiver.
//
// Errors: receiver.ErrUnknown.
func (e *Engine) DeleteReceiver(ctx context.Context, name, by string) error {
	e.adding.Lock()
	defer e.adding.Unlock()
	if _, err := e.findAdded(name); err != nil {
		return err
	}
	return e.added.Put(ctx, name, func(revision uint64) addedEntry {
		return addedEntry{Added: receiver.Added{Name: name, By: by, At: time.Now().UTC()}, Revision: revision, Deleted: true}
	})
}

func (e *Engine) findAdded(name string) (receiver.Added, error) {
	if a, ok := e.added.Find(name); ok && !a.Deleted {
		return a.Added, nil
	}
	return receiver.Added{}, fmt.Errorf("%w %q; those of settings and files are changed there", receiver.ErrUnknown, name)
}

// putAdded keeps a receiver if it can work.
func (e *Engine) putAdded(ctx context.Context, a receiver.Added) error {
	if _, err := e.outletsOfAdded(a, e.plan().tmpl); err != nil {
		return fmt.Errorf("%w: %w", receiver.ErrWrong, err)
	}
	a.At = time.Now().UTC()
	return e.added.Put(ctx, a.Name, func(revision uint64) addedEntry { return addedEntry{Added: a, Revision: revision} })
}

// applyAdded puts the added receivers in force. The files are not read again.
func (e *Engine) applyAdded(ctx context.Context) error {
	e.reloading.Lock()
	defer e.reloading.Unlock()
	next, err := e.newPlan(e.plan().setup)
	if err != nil {
		return err
	}
	next.files = e.plan().files
	ctx, cancel := context.WithTimeout(ctx, applyWait)
	defer cancel()
	return e.replacePlan(ctx, next)
}

// includeAdded gives a new plan the added receivers. One that cannot work at this node is left out, and the log says why.
func (e *Engine) includeAdded(p *plan) {
	for _, a := range e.Added() {
		if _, taken := p.outlets[a.Name]; taken {
			e.log.Error("an added receiver is not used, because notify.config has one of its name", "receiver", a.Name)
			continue
		}
		outlets, err := e.outletsOfAdded(a, p.tmpl)
		if err != nil {
			e.log.Error("an added receiver cannot be used", "receiver", a.Name, "err", err)
			continue
		}
		if p.outlets[a.Name] = outlets; !a.OnlyNamed {
			p.general = append(p.general, a)
		}
	}
}

// generalFor returns the added receivers that get an alarm whose rule names none: not the watchdog, and not what was over before they
// were meant for it.
func (p *plan) generalFor(a *alarm.Alarm) (names []string) {
	if a.Watchdog {
		return nil
	}
	for _, r := range p.general {
		if over := a.Concluded(); over.IsZero() || over.After(r.Since) {
			names = append(names, r.Name)
		}
	}
	return names
}

// keepSecrets fills in the secrets that new settings leave out, as long as they go to the same server. Why only then: else a user could
// have them sent to a server of his own.
func keepSecrets(s, before receiver.Settings) receiver.Settings {
	if s.Kind != before.Kind {
		return s
	}
	if s.URL == "" {
		s.URL, s.Token = before.URL, cmp.Or(s.Token, before.Token)
	}
	if slices.Equal(mailServer(s), mailServer(before)) {
		s.Password = cmp.Or(s.Password, before.Password)
	}
	s.Gateway = cmp.Or(s.Gateway, before.Gateway)
	return s
}

func mailServer(s receiver.Settings) []string {
	return []string{s.Smarthost, cmp.Or(s.TLS, "starttls"), s.Username}
}

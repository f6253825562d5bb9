// Package console is the server of the management API, and of the web pages that use it.
//
// One table has all routes: method, path, the action that a user needs, the name in the audit log, and a handler with typed
// request and answer. The description of the API (OpenAPI) and the table in the manual are made from it. What a handler does to the
// cluster is a method of agent/admin.
//
// Invariant: a route without a permitted action refuses. A change is in the audit log, whether it was made or not.
//
// Way in: Handler; for a command that has a Kafka client of its own, Direct. Users, their tokens and their policies are kept in one
// file of this node (accounts); sessions end with the process.
package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/belfry-mq/belfry/agent/admin"
	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/agent/audit"
	"github.com/belfry-mq/belfry/agent/cluster"
	"github.com/belfry-mq/belfry/agent/task"
	"github.com/belfry-mq/belfry/rules"
)

// Alarms is what the API shows of alarms.
type Alarms interface {
	Firing() []alarm.Alarm
	Elsewhere() []alarm.Alarm
	Ended() []alarm.Alarm
	Rules() *rules.Set
	RuleError() string
}

// Instance is what only the configuration of the node knows of the cluster. Beside a cluster of other software its fields are zero.
type Instance struct {
	Name            string
	Version         string // of Kafka, as clients see it
	Flavor          string
	PartitionLimit  int64 // 0: none
	RetentionPolicy string
	Secured         bool       // clients log in by TLS
	Listeners       []Listener // of this node
	Mechanisms      []string   // with which clients log in
}

// Listener is an address where clients connect.
type Listener struct {
	Name     string `json:"name"`
	Protocol string `json:"protocol" doc:"PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"`
	Address  string `json:"address"`

	Bootstrap []string `json:"bootstrap_servers,omitempty" doc:"where clients reach all brokers at the listener of this name"`
	Authority bool     `json:"authority,omitempty" doc:"the cluster's own authority has signed its certificate"`
}

// Public reports whether it is for clients outside of the own network.
func (l Listener) Public() bool { return strings.HasPrefix(l.Name, "PUBLIC") }

// Parameter describes a setting of the cluster's brokers.
type Parameter struct {
	Name, Default, Range string
	Dynamic              bool   // may change for all brokers while they run
	Kind                 string // string, integer or enum
	Help                 string
}

// Options say what a server shows, and how it reaches the cluster.
type Options struct {
	Logger *slog.Logger // required
	Dir    string       // of its own, for users and policies; made when it is missing
	Hosts  []string     // names by which browsers reach the server, beside addresses, localhost and the name of this machine

	// Password returns the administrator's password for the first start. Nil, or "": a token for one sign-in is made.
	Password func() (string, error)
	Token    string // of programs that may do everything; "": there is none
	OIDC     *OIDC  // identity provider by which users can sign in, too; nil: there is none
	// CheckPassword returns why a password may not be a user's.
	CheckPassword func(user, password string) error

	// Clusters makes this server one that creates and manages several clusters. Of the following only Audit and Tasks are used then.
	Clusters Clusters
	Flavors  []Flavor // that instances can have
	Versions []string // of Kafka, likewise

	Cluster    cluster.Options
	InstanceID func() string
	Instance   func() Instance
	Parameters []Parameter // that may be changed through the API

	Audit  *audit.Log
	Tasks  *task.Store
	Alarms Alarms
	Edits  *alarm.Edits // of alarm rules
	Notify http.Handler // answers Alertmanager's API below /api/v2/
	Nodes  Nodes

	Receivers AddedReceivers
	Uploads   Uploads // nil: the brokers are other software
	// History answers Prometheus' API below /api/v1/; nil: no past values are kept.
	History http.Handler
	Pages   http.Handler // the web pages; nil: there are none

	iterations int // of the hash of new passwords; tests have fewer than usualIterations
}

// Server answers the API. Made by New.
type Server struct {
	o        Options
	log      *slog.Logger
	accounts *accounts
	sessions *sessions
	oidc     *identityProvider // nil: there is none
	admin    *admin.Client
	routes   []route
	paths    *http.ServeMux
	allowed  []string // host names
	hashing  slots    // of passwords
	search   slots    // of messages
	once     string   // token of the first sign-in; "" when there is none

	jobs struct {
		sync.WaitGroup
		mu     sync.Mutex
		cancel map[string]context.CancelCauseFunc // by task ID
		ended  bool
	}
}

// slots bound how much of something is done at a time. Why: the broker needs the processors and the memory, too.
type slots chan struct{}

// do runs a function when a slot is free.
func (s slots) do(ctx context.Context, f func() error) error {
	select {
	case s <- struct{}{}:
		defer func() { <-s }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// New opens the file of users, makes the administrator at the first start, and starts nothing.
func New(o Options) (*Server, error) {
	o.iterations = cmp.Or(o.iterations, usualIterations)
	s := &Server{o: o, log: o.Logger, sessions: newSessions(time.Now), hashing: make(slots, 2), search: make(slots, 4)}
	s.jobs.cancel = map[string]context.CancelCauseFunc{}
	var err error
	if s.accounts, err = openAccounts(o.Dir); err != nil {
		return nil, err
	}
	if err := s.firstStart(); err != nil {
		return nil, err
	}
	if o.Clusters != nil {
		s.o.InstanceID = func() string { return "" }
	} else if s.admin, err = admin.Open(o.Cluster); err != nil {
		return nil, fmt.Errorf("cannot open the management API: %w", err)
	}
	if o.OIDC != nil {
		s.oidc = newIdentityProvider(*o.OIDC, s.sessions.now)
	}
	s.allowed = hostNames(o.Hosts)
	s.routes = s.table()
	s.paths = s.mux()
	return s, nil
}

// firstStart gives the administrator a password, or a token to set one with.
func (s *Server) firstStart() error {
	if !s.accounts.withoutPassword() {
		return nil
	}
	password := ""
	if s.o.Password != nil {
		var err error
		if password, err = s.o.Password(); err != nil {
			return fmt.Errorf("cannot read the password of the console's user %s: %w", firstUser, err)
		}
	}
	if password == "" {
		s.once = newSecret()
		return nil
	}
	if err := s.o.CheckPassword(firstUser, password); err != nil {
		return fmt.Errorf("cannot use the password of the console's user %s: %w", firstUser, err)
	}
	hashed := s.newPassword(password)
	return s.accounts.change(func(f *accountFile) error {
		f.Users[0].Password = hashed
		return nil
	})
}

// FirstSignIn returns the path of the page where the administrator sets a password; "" when there is one.
func (s *Server) FirstSignIn() string {
	if s.once == "" || !s.accounts.withoutPassword() {
		return ""
	}
	return "/sign-in#token=" + s.once // Why behind #: browsers send it to no server
}

// Limits of a connection.
const (
	headerLimit = 5 * time.Second
	bodyLimit   = time.Minute
	answerLimit = 5 * time.Minute // downloads
	idleLimit   = 2 * time.Minute
	headerBytes = 64 << 10
)

// HTTP returns a server with limits for each connection. The caller gives it a listener.
func (s *Server) HTTP() *http.Server {
	return &http.Server{
		Handler: s.Handler(), ReadHeaderTimeout: headerLimit, ReadTimeout: bodyLimit, WriteTimeout: answerLimit, IdleTimeout: idleLimit,
		MaxHeaderBytes: headerBytes, ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
}

var errStopping = errors.New("the node is stopping")

// Close ends the background tasks and waits for them. Requests have to be over.
func (s *Server) Close() {
	s.jobs.mu.Lock()
	s.jobs.ended = true
	for _, cancel := range s.jobs.cancel {
		cancel(errStopping)
	}
	s.jobs.mu.Unlock()
	s.jobs.Wait()
	if s.admin != nil {
		s.admin.Close()
	}
}

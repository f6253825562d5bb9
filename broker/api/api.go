package api

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/belfry-mq/belfry/broker/auth"
	"github.com/belfry-mq/belfry/broker/config"
	"github.com/belfry-mq/belfry/broker/controller"
	"github.com/belfry-mq/belfry/broker/group"
	"github.com/belfry-mq/belfry/broker/metadata"
	"github.com/belfry-mq/belfry/broker/record"
	"github.com/belfry-mq/belfry/broker/stats"
	"github.com/belfry-mq/belfry/broker/topic"
	"github.com/belfry-mq/belfry/broker/wire"
)

// Options of an API; all are required but Version and Peers.
type Options struct {
	Node       metadata.BrokerID
	Version    string // the instance's Kafka version ("1.1.0", "2.3.0", "2.7"); "" = the newest that is served
	File       *config.Values
	Settings   func() *config.Values  // the broker's effective settings of now
	Image      func() *metadata.Image // the newest published image
	Controller Controller
	Quorum     Quorum
	Peers      Peers // nil: there are no other brokers
	// Seen waits until the image that this node answers from stands at an index or later.
	// Required with Peers.
	Seen     func(ctx context.Context, index uint64) error
	Replicas Replicas
	Groups   Groups
	Disks    Disks

	Transactions Transactions
	TxnOffsets   TxnOffsets

	// Certified returns the role and the principal of a client that has proved itself with certificates. Nil: there is no TLS.
	Certified func([]*x509.Certificate) (auth.Role, auth.Principal)
	// Authority returns the fingerprint of the authority that issues the nodes' certificates, for join tokens. Nil: there is none.
	Authority func() []byte
	// Listening returns why this node could not listen as settings say; see config.Setting.OneNode. Nil: it can.
	Listening func(*config.Values) error

	// Bearer checks the tokens that clients log in with. Nil: there is no OAUTHBEARER.
	Bearer auth.Bearer

	// Traffic gives what this broker has counted of its clients. Nil: nothing to tell.
	Traffic func() stats.Traffic
	Stats   *stats.Broker // where the traffic of each client is counted; nil: nowhere

	Logger *slog.Logger
	Now    func() time.Time
}

// API is a wire.Handler: it finds the row of a request and has its handler answer. It owns the fetches that wait; Close ends them.
type API struct {
	*shared
	*controllers
	clients, brokers, agents table // what is served to each
	features                 []controller.Feature
	telemetry                *telemetryAPI
	refusals                 *refusals
	certified                func([]*x509.Certificate) (auth.Role, auth.Principal)
	transactions             *transactionsAPI
	configs                  *configsAPI
	tokens                   *tokensAPI
	notes                    *notes
}

var _ wire.Handler = (*API)(nil)

// handlers answer requests, one type for each family of APIs. Each has only the parts of the node that it needs.
type handlers struct {
	front        *API
	produce      *produceAPI
	fetch        *fetchAPI
	offsets      *offsetsAPI
	metadata     *metadataAPI
	topics       *topicsAPI
	configs      *configsAPI
	cluster      *clusterAPI
	groups       *groupsAPI
	transactions *transactionsAPI
	disks        *disksAPI
	telemetry    *telemetryAPI
	access       *accessAPI
	login        *loginAPI
	tokens       *tokensAPI
}

// New makes an API; it starts nothing.
//
// Errors: the instance version is unknown.
func New(o Options) (*API, error) {
	features, err := Features(o.Version)
	if err != nil {
		return nil, err
	}
	s := newShared(o)
	ps := &partitions{shared: s, replicas: o.Replicas}
	cs := &controllers{shared: s, controller: o.Controller, quorum: o.Quorum, peers: o.Peers, seen: o.Seen}
	// Why a bound for all: a batch that is rebuilt takes memory which no client paid for with bytes of its own.
	heavy := make(chan struct{}, runtime.GOMAXPROCS(0))
	refusals := &refusals{shared: s}
	a := &API{shared: s, controllers: cs, features: features, refusals: refusals, certified: o.Certified}
	a.configs = &configsAPI{controllers: cs, listening: o.Listening}
	a.tokens = &tokensAPI{cs}
	a.notes = &notes{controllers: cs, groups: o.Groups, tokens: a.tokens, stats: o.Stats}
	a.telemetry = &telemetryAPI{shared: s, telemetry: newTelemetry(o.Now), heavy: heavy}
	a.transactions = &transactionsAPI{shared: s, partitions: ps, controllers: cs, groups: o.Groups, transactions: o.Transactions, txnOffsets: o.TxnOffsets}
	h := &handlers{
		front:        a,
		produce:      &produceAPI{shared: s, partitions: ps, transactions: o.Transactions, refusals: refusals, heavy: heavy},
		fetch:        &fetchAPI{shared: s, partitions: ps, refusals: refusals, sessions: newFetchSessions(o.Now)},
		offsets:      &offsetsAPI{partitions: ps},
		metadata:     &metadataAPI{shared: s, controllers: cs, replicas: o.Replicas, notes: a.notes},
		topics:       &topicsAPI{controllers: cs},
		configs:      a.configs,
		cluster:      &clusterAPI{controllers: cs, authority: o.Authority},
		groups:       &groupsAPI{controllers: cs, groups: o.Groups, replicas: o.Replicas},
		transactions: a.transactions,
		disks:        &disksAPI{shared: s, replicas: o.Replicas, disks: o.Disks, traffic: o.Traffic},
		telemetry:    a.telemetry,
		access:       &accessAPI{controllers: cs},
		login:        newLoginAPI(s, o.Bearer),
		tokens:       a.tokens,
	}
	a.agents = served(h)
	a.clients, a.brokers, err = tables(o.Version, h)
	return a, err
}

// Versions returns which versions of an API are served; wire asks before it decodes.
func (a *API) Versions(s *wire.Session, key int16) (min, max int16, ok bool) {
	row, ok := a.rowOf(s, key)
	return 0, row.max, ok
}

// rowOf returns how an API is served to a session. Before the login, too, its versions are those that the session is shown.
func (a *API) rowOf(s *wire.Session, key int16) (row, bool) {
	if s != nil && !s.Login.Open() && !beforeLogin(key) {
		return row{}, false
	}
	found, ok := a.shown(s)[key]
	return found, ok
}

// Call is a request on its way through its handler. It is passed by value: a pointer would be an allocation for each request.
type Call struct{ *wire.Request }

// principal returns who asks; for a request that another broker sent on, its client.
func (c Call) principal() auth.Principal { return c.Session.Principal }

// Serve dispatches one request of a connection; see wire.Handler.
func (a *API) Serve(r *wire.Request) {
	row, ok := a.rowOf(r.Session, r.Key)
	if !ok || r.Version < 0 || r.Version > row.max {
		r.Drop(fmt.Errorf("cannot serve API key %d version %d: not in the table of served versions", r.Key, r.Version))
		return
	}
	if account := a.throttle.open(r); account != nil {
		r.Account = account
	}
	call := Call{r}
	if login := &r.Session.Login; login.Expired(a.now) && !beforeLogin(r.Key) {
		r.Drop(errExpired)
		return
	}
	if noted(r.Key) && r.Session.Role == auth.Client {
		a.notes.follow(call)
	}
	if a.configs.refusesListeners(call) || a.tokens.refusesClient(call) {
		return
	}
	if changes(r.Key) && a.elsewhere() {
		a.forward(call, row)
		return
	}
	a.serve(call, row)
}

// beforeLogin reports whether an API is served to clients that have not logged in, or whose login has expired.
func beforeLogin(key int16) bool {
	return key == kmsg.ApiVersions.Int16() || key == kmsg.SASLHandshake.Int16() || key == kmsg.SASLAuthenticate.Int16()
}

// serve has a request answered, if its client may make it. What a handler answers for each topic, group or other item it authorises itself.
func (a *API) serve(r Call, row row) {
	if name, ok := subject(row.resource, r.Body); ok && !a.may(r, row.operation, row.resource, name) && deny(r, row.resource) {
		return
	}
	began := r.began()
	row.handle(r)
	r.worked(began)
}

var errExpired = errors.New("the login has expired, and the client did not log in again")

// WriteMarker ends a producer's transaction in a partition that this broker leads; see transactionsAPI.WriteMarker.
func (a *API) WriteMarker(name topic.Partition, m record.Marker, version int8, done func(error)) {
	a.transactions.WriteMarker(name, m, version, done)
}

// client says who asks, as the coordinators and tools show it.
func client(r Call) group.Client {
	c := group.Client{}
	if r.ClientID != nil {
		c.ID = *r.ClientID
	}
	if r.Session != nil && r.Session.Remote != nil {
		host, _, err := net.SplitHostPort(r.Session.Remote.String())
		if err != nil {
			host = r.Session.Remote.String()
		}
		c.Host = "/" + host
	}
	return c
}

// endpoint gives the address of a broker as the asking client reaches it: that
// of the listener it came in by.
func endpoint(b *metadata.Broker, r Call) (metadata.Endpoint, bool) {
	for _, e := range b.Endpoints {
		if e.Listener == r.Session.Listener {
			return e, true
		}
	}
	return metadata.Endpoint{}, false
}

func text(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

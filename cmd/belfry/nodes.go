package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/belfry-mq/belfry/agent/cluster"
	"github.com/belfry-mq/belfry/agent/console"
	"github.com/belfry-mq/belfry/agent/notify"
)

const (
	// nodePath is where a node's agent tells those of the others about itself.
	nodePath = "/node"
	// nodeWait is how long another node may take for its answer.
	nodeWait = 3 * time.Second
	// trialPath is where another node has it send a test alarm.
	trialPath = nodePath + "/notifications/test"
	// nodeEventsPath is where another node searches its audit log.
	nodeEventsPath = nodePath + "/audit-events"
	// trialWait is longer than a node takes to hear of all its receivers.
	trialWait = 50 * time.Second
	// nodeBytes bounds an answer. The largest are exports of the audit log.
	nodeBytes = 32 << 20
)

// nodes tells the console about the nodes of the cluster.
type nodes struct {
	*agentBase
	node *node // nil: an agent without a broker
}

var _ console.Nodes = nodes{}

// own returns what this node says of itself.
func (a nodes) own() console.Node {
	one := console.Node{ID: a.common.broker, Receivers: a.common.notify.Status(), Alarms: console.NodeAlarms(a.common.alarms)}
	all := a.agentBase.certificates()
	if a.node != nil {
		all = a.node.certificates()
	}
	for _, c := range all {
		one.Certificates = append(one.Certificates, console.Certificate{
			Use: c.Use, File: c.File, Names: c.Names, Subject: c.Subject, Issuer: c.Issuer, Listeners: c.Listeners, Expires: c.NotAfter,
			Uploaded: c.Uploaded,
		})
	}
	return one
}

// forOthers answers the agents of the other nodes.
func (n *node) forOthers(history http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", history)
	mux.HandleFunc("GET "+nodePath, func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(nodes{&n.agentBase, n}.own()) // the other node went away
	})
	mux.HandleFunc("POST "+trialPath, func(w http.ResponseWriter, r *http.Request) {
		_ = json.NewEncoder(w).Encode(n.common.notify.Test(r.Context(), r.URL.Query().Get("queue")))
	})
	mux.HandleFunc("GET "+nodeEventsPath, n.serveEvents)
	return mux
}

func (n *node) serveEvents(w http.ResponseWriter, r *http.Request) {
	var q console.EventQuery
	if err := json.Unmarshal([]byte(r.FormValue("query")), &q); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	found, err := q.In(n.common.audit)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_ = json.NewEncoder(w).Encode(found) // the other node went away
}

// Connected implements console.Nodes.
func (a nodes) Connected() bool {
	if a.node == nil || a.node.mesh != nil {
		return true
	}
	_, clustered := a.node.broker.InterBrokerHost()
	return !clustered
}

// Ask implements console.Nodes.
func (a nodes) Ask(ctx context.Context) (all []console.Node, missing []string) {
	ctx, cancel := context.WithTimeout(ctx, nodeWait)
	defer cancel()
	all, missing = askOthers[console.Node](ctx, a.node, nodePath)
	return slices.Insert(all, 0, a.own()), missing
}

// OtherEvents implements console.Nodes.
func (a nodes) OtherEvents(ctx context.Context, q console.EventQuery) (all []console.FoundEvents, missing []string) {
	text, err := json.Marshal(q)
	if err != nil { // a time beyond the year 9999
		return nil, []string{"other nodes: " + err.Error()}
	}
	return askOthers[console.FoundEvents](ctx, a.node, nodeEventsPath+"?query="+url.QueryEscape(string(text)))
}

// askOthers returns the answers of all other nodes, and why some have none. An agent without a node has no others.
func askOthers[T any](ctx context.Context, n *node, path string) (all []T, missing []string) {
	if n == nil {
		return nil, nil
	}
	others := n.otherHistories()
	if others.Nodes == nil {
		return nil, nil
	}
	ids := others.Nodes()
	found, errs := make([]T, len(ids)), make([]error, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() { errs[i] = askNode(ctx, others.Client, http.MethodGet, id, path, &found[i]) })
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			missing = append(missing, fmt.Sprintf("node %s: %v", ids[i], err))
			continue
		}
		all = append(all, found[i])
	}
	return all, missing
}

func askNode(ctx context.Context, client *http.Client, method, id, path string, answer any) error {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+id+path, nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		if errors.Is(err, context.DeadlineExceeded) {
			return errors.New("no answer")
		}
		if u := (*url.Error)(nil); errors.As(err, &u) {
			err = u.Err // without the address, which only this program knows
		}
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("it answers %s", resp.Status)
	}
	return json.NewDecoder(io.LimitReader(resp.Body, nodeBytes)).Decode(answer)
}

// TestReceiver implements console.Nodes.
func (a nodes) TestReceiver(ctx context.Context, queue string, everyNode bool) []notify.Trial {
	if !everyNode || a.node == nil {
		return a.common.notify.Test(ctx, queue)
	}
	ctx, cancel := context.WithTimeout(ctx, trialWait)
	defer cancel()
	var ids []string
	others := a.node.otherHistories()
	if others.Nodes != nil {
		ids = others.Nodes()
	}
	of := make([][]notify.Trial, len(ids)+1)
	var wg sync.WaitGroup
	wg.Go(func() { of[len(ids)] = a.common.notify.Test(ctx, queue) })
	for i, id := range ids {
		wg.Go(func() {
			var err error
			if of[i], err = trialsOf(ctx, others.Client, id, queue); err != nil {
				of[i] = []notify.Trial{{Queue: queue, Error: "this node could not be asked: " + err.Error()}}
			}
		})
	}
	wg.Wait()
	all := []notify.Trial{}
	for i, id := range append(ids, a.common.broker) {
		for _, t := range of[i] {
			t.Node = id
			all = append(all, t)
		}
	}
	slices.SortStableFunc(all, func(a, b notify.Trial) int {
		return cmp.Or(strings.Compare(a.Queue, b.Queue), strings.Compare(a.Node, b.Node))
	})
	return all
}

// trialsOf has another node send a test alarm.
func trialsOf(ctx context.Context, client *http.Client, id, queue string) (all []notify.Trial, err error) {
	// Why asked about itself first: a receiver may take long to answer, a node that is there does not.
	short, cancel := context.WithTimeout(ctx, nodeWait)
	defer cancel()
	if err := askNode(short, client, http.MethodGet, id, nodePath, new(console.Node)); err != nil {
		return nil, err
	}
	err = askNode(ctx, client, http.MethodPost, id, trialPath+"?"+url.Values{"queue": {queue}}.Encode(), &all)
	return all, err
}

// everyNode is the parameter of POST /notifications/test that has all nodes send it.
const everyNode = "every_node"

// notifications answers what people and programs ask about notifications, also a test from every node.
func (a nodes) notifications() http.Handler {
	own := a.common.notify.Handler()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || r.URL.Path != "/notifications/test" || r.URL.Query().Get(everyNode) != "true" {
			own.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(a.TestReceiver(r.Context(), "", true)) // the client went away
	})
}

// Authorities implements console.Nodes.
func (a nodes) Authorities() ([]byte, error) {
	if a.node == nil {
		return nil, nil
	}
	return a.node.broker.Authorities()
}

// watchedInstance describes a cluster of other software as far as the settings of its agent do.
func watchedInstance(name string, reach cluster.Options) console.Instance {
	protocol := "PLAINTEXT"
	if reach.TLS != nil {
		protocol = "SSL"
	}
	i := console.Instance{Name: name, Secured: reach.TLS != nil}
	if reach.SASL != nil {
		protocol = "SASL_" + protocol
		i.Mechanisms = []string{reach.SASL.Name()}
	}
	i.Listeners = []console.Listener{{Name: protocol, Protocol: protocol, Address: reach.Seeds[0], Bootstrap: reach.Seeds}}
	return i
}

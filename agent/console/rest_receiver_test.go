package console

import (
	"context"
	"encoding/pem"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-mq/belfry/agent/audit"
	"github.com/belfry-mq/belfry/agent/receiver"
	"github.com/belfry-mq/belfry/broker/certs"
)

// fewNodes are two nodes, one of which could not be asked.
type fewNodes struct {
	all         []Node
	authorities []byte
	apart       bool
}

func (f fewNodes) Ask(context.Context) ([]Node, []string) {
	return f.all, []string{"node 3: no answer"}
}
func (fewNodes) OtherEvents(context.Context, EventQuery) ([]FoundEvents, []string) { return nil, nil }

func (f fewNodes) Connected() bool              { return !f.apart }
func (f fewNodes) Authorities() ([]byte, error) { return f.authorities, nil }
func (f fewNodes) TestReceiver(_ context.Context, queue string, everyNode bool) []receiver.Trial {
	if everyNode {
		return []receiver.Trial{{Node: "1", Queue: queue, Delivered: true}, {Node: "2", Queue: queue, Error: "no route to host"}}
	}
	if queue == "default/webhook[0]" {
		return []receiver.Trial{{Queue: queue, Error: "the receiver answered 503: closed"}}
	}
	return nil
}

// TestReceivers: what the nodes know of a receiver is one row, and a test that fails is in the audit log as a failure.
func TestReceivers(t *testing.T) {
	a := startAPI(t, nil)
	now := time.Now()
	hook := receiver.Status{Queue: "default/webhook[0]", Receiver: "default/webhook", To: "https://alarms.example", Took: now.Add(-time.Hour), Waiting: 1}
	other := hook
	other.Failure, other.FailureAt, other.Took = "closed", now, now.Add(-2*time.Hour)
	mail := receiver.Status{Queue: "default/email[0]", Receiver: "default/email", To: "ops@example.org"}
	a.o.Nodes = fewNodes{all: []Node{{ID: "1", Receivers: []receiver.Status{hook, mail}}, {ID: "2", Receivers: []receiver.Status{other}}}}
	var got receiverList
	a.get("receivers", &got)
	if got.Total != 2 || len(got.Missing) != 1 || got.Receivers[0].State != "unused" || got.Receivers[0].Delivered != nil {
		t.Errorf("the receivers are %+v", got)
	}
	if r := got.Receivers[1]; r.State != "failing" || r.Waiting != 2 || !r.Delivered.Equal(hook.Took) || r.Node != "2" || r.Error != "closed" || r.Kind != "webhook" {
		t.Errorf("the webhook is %+v", r)
	}
	var trials trialList
	a.do(http.MethodPost, "receivers/test", `{"name": "default/webhook[0]"}`, http.StatusOK, &trials)
	if len(trials.Trials) != 1 || !strings.Contains(trials.Trials[0].Error, "503") {
		t.Errorf("the trials are %+v", trials)
	}
	a.do(http.MethodPost, "receivers/test", `{"name": "default/webhook[0]", "every_node": true}`, http.StatusOK, &trials)
	if len(trials.Trials) != 2 || trials.Trials[1].Node != "2" || trials.Trials[1].Delivered {
		t.Errorf("the trials of all nodes are %+v", trials)
	}
	a.do(http.MethodPost, "receivers/test", `{"name": "other"}`, http.StatusNotFound, nil)
	if events, err := a.o.Audit.Query(audit.Filter{Name: "testReceiverFailure"}); err != nil || len(events) != 3 || !strings.Contains(events[0].Response+events[2].Response, "503") {
		t.Errorf("in the audit log: %+v, %v", events, err)
	}
}

// TestCertificates: they are sorted by expiry, with the days that are left, and the authority can be downloaded.
func TestCertificates(t *testing.T) {
	a := startAPI(t, nil)
	a.do(http.MethodGet, "certificates/authority", "", http.StatusNotFound, nil)
	authority, err := certs.New("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	days := func(n float64) time.Time { return time.Now().Add(time.Duration(n * 24 * float64(time.Hour))) }
	a.o.Nodes = fewNodes{
		authorities: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Certificate().Raw}),
		all: []Node{
			{ID: "1", Certificates: []Certificate{{Use: "cluster", Expires: days(100.5)}, {Use: "listeners", Expires: days(29.5), Listeners: []string{"PUBLIC"}}}},
			{ID: "2", Certificates: []Certificate{{Use: "cluster", Expires: days(-0.5)}, {Use: "metrics", Expires: days(6.5)}}},
		},
	}
	var got certificateList
	a.get("certificates", &got)
	states := ""
	for _, c := range got.Certificates {
		states += c.Node + c.State + " "
	}
	if states != "2expired 2urgent 1soon 1ok " || got.Certificates[3].Days != 100 || got.Certificates[0].Days != -1 || !got.Authority {
		t.Errorf("the certificates are %+v", got)
	}
	for format, begin := range map[string]string{"pem": "-----BEGIN CERTIFICATE-----", "jks": "\xfe\xed\xfe\xed"} {
		if status, b := a.ask(http.MethodGet, "certificates/authority?format="+format, ""); status != http.StatusOK || !strings.HasPrefix(string(b), begin) {
			t.Errorf("%s: %d %q", format, status, b)
		}
	}
	a.do(http.MethodGet, "certificates/authority?format=der", "", http.StatusBadRequest, nil)
}

// TestSampleCode: it is for the listener that is asked for, else for one where clients log in.
func TestSampleCode(t *testing.T) {
	a := startAPI(t, nil)
	a.do(http.MethodGet, "sample-code", "", http.StatusNotFound, nil)
	a.o.Instance = func() Instance {
		return Instance{Mechanisms: []string{"OAUTHBEARER", "SCRAM-SHA-256"}, Listeners: []Listener{
			{Name: "PLAINTEXT", Protocol: "PLAINTEXT", Address: "[::]:9092"},
			{Name: "CLIENTS", Protocol: "SASL_SSL", Bootstrap: []string{"kafka-1:9093", "kafka-2:9093"}, Authority: true},
		}}
	}
	var got sampleList
	a.get("sample-code?topic=payments&user=alice", &got)
	if got.Listener != "CLIENTS" || got.Bootstrap != "kafka-1:9093,kafka-2:9093" || !got.Authority || len(got.Samples) != 9 {
		t.Errorf("the samples are %+v", got)
	}
	for _, s := range got.Samples {
		if !strings.Contains(s.Text, "kafka-2:9093") || !strings.Contains(s.Text, "alice") || strings.Contains(s.Text, "payments") == (s.Language == "properties") {
			t.Errorf("%s %s:\n%s", s.Language, s.Does, s.Text)
		}
	}
	a.get("sample-code?listener=plaintext", &got)
	if got.Bootstrap != "localhost:9092" || got.Protocol != "PLAINTEXT" {
		t.Errorf("without log-in: %+v", got)
	}
	for query, says := range map[string]string{"listener=none": "PLAINTEXT, CLIENTS", "topic=a%20b": "a b", "user=a%0Ab": "control"} {
		if status, b := a.ask(http.MethodGet, "sample-code?"+query, ""); status != http.StatusBadRequest || !strings.Contains(string(b), says) {
			t.Errorf("%s: %d %s, want %q", query, status, b, says)
		}
	}
}

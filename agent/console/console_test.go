package console

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/belfry-mq/belfry/agent/alarm"
	"github.com/belfry-mq/belfry/agent/audit"
	"github.com/belfry-mq/belfry/agent/checkpoint"
	"github.com/belfry-mq/belfry/agent/cluster"
	"github.com/belfry-mq/belfry/agent/task"
	"github.com/belfry-mq/belfry/broker"
	"github.com/belfry-mq/belfry/broker/brokertest"
	"github.com/belfry-mq/belfry/rules"
)

// testPassword is the administrator's.
const testPassword = "Wonder-land7"

// api is a server with a broker in this process, and a client that is signed in.
type api struct {
	*Server
	t      *testing.T
	broker *brokertest.Broker
	url    string
	client *http.Client
	header http.Header // of each request
}

// noAlarms has the built-in rules with edits, and nothing fires.
type noAlarms struct{ edits *alarm.Edits }

func (noAlarms) Firing() []alarm.Alarm    { return nil }
func (noAlarms) Elsewhere() []alarm.Alarm { return nil }
func (noAlarms) Ended() []alarm.Alarm     { return nil }
func (a noAlarms) Rules() *rules.Set      { return loadRules(a.edits.All()) }
func (noAlarms) RuleError() string        { return "" }

func ruleEnv() rules.Env {
	return alarm.Environment(func(rules.Limit) float64 { return 0 }, func(rules.Limit) string { return "" }, nil, 60e9)
}

func loadRules(edits []rules.Edit) *rules.Set {
	set, err := rules.Load(nil, ruleEnv(), edits...)
	if err != nil {
		panic(err)
	}
	return set
}

func startAPI(t *testing.T, settings map[string]string) *api {
	t.Helper()
	b := brokertest.Start(t, brokertest.Set(settings))
	log := slog.New(slog.DiscardHandler)
	events, err := audit.Open(audit.Config{Dir: t.TempDir()}, log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = events.Close() })
	tasks, err := task.Open(t.TempDir(), log)
	if err != nil {
		t.Fatal(err)
	}
	edits, err := alarm.OpenEdits(alarm.EditsOptions{
		Store: checkpoint.New(filepath.Join(t.TempDir(), "rules"), "rules"), Logger: log,
		Load: func(all []rules.Edit) (*rules.Set, error) { return loadRules(all), nil }, Env: ruleEnv, Reload: func(context.Context) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(Options{
		iterations: 1, Logger: log, Dir: t.TempDir(), Password: func() (string, error) { return testPassword, nil },
		CheckPassword: func(_, password string) error {
			if len(password) < 8 {
				return errors.New("it has less than 8 characters")
			}
			return nil
		},
		Cluster: cluster.Options{Seeds: []string{broker.InProcess}, Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
			return b.DialAgent(ctx, address)
		}},
		InstanceID: b.ClusterID, Instance: func() Instance { return Instance{Name: "test"} },
		Parameters: []Parameter{{Name: "log.retention.hours", Default: "72"}, {Name: "message.max.bytes", Default: "10485760", Dynamic: true}},
		Audit:      events, Tasks: tasks, Alarms: noAlarms{edits}, Edits: edits, Notify: http.NotFoundHandler(), Nodes: fewNodes{},
		Receivers: &fewReceivers{},
	})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewTLSServer(s.Handler())
	t.Cleanup(func() { server.Close(); s.Close() })
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	client := server.Client()
	client.Jar = jar
	a := &api{Server: s, t: t, broker: b, url: server.URL, client: client, header: http.Header{}}
	a.do(http.MethodPost, "/v2/sessions", `{"user_name": "admin", "user_passwd": "`+testPassword+`"}`, http.StatusCreated, nil)
	return a
}

// as returns a client without the session, that sends a header with each request.
func (a *api) as(name, value string) *api {
	other := *a
	other.client = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: a.client.Transport.(*http.Transport).TLSClientConfig.RootCAs}}}
	other.header = http.Header{}
	if name != "" {
		other.header.Set(name, value)
	}
	return &other
}

// ask sends a request and returns status and body. Paths without /v1 or /v2 are those of the instance.
func (a *api) ask(method, path, body string) (int, []byte) {
	a.t.Helper()
	if !strings.HasPrefix(path, "/v") && path != "/openapi.json" {
		path = "/v2/p/instances/default/" + path
	}
	req, err := http.NewRequestWithContext(a.t.Context(), method, a.url+path, strings.NewReader(body))
	if err != nil {
		a.t.Fatal(err)
	}
	req.Header = a.header.Clone()
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	r, err := a.client.Do(req)
	if err != nil {
		a.t.Fatal(err)
	}
	defer r.Body.Close()
	if r.Header.Get("Content-Type") == "text/event-stream" {
		return r.StatusCode, nil // it has no end
	}
	b, err := io.ReadAll(r.Body)
	if err != nil {
		a.t.Fatal(err)
	}
	return r.StatusCode, b
}

// do sends a request that has to be answered with a status, and reads the answer.
func (a *api) do(method, path, body string, want int, out any) {
	a.t.Helper()
	status, b := a.ask(method, path, body)
	if status != want {
		a.t.Fatalf("%s %s %s: %d, want %d: %s", method, path, body, status, want, b)
	}
	if out != nil {
		if err := json.Unmarshal(b, out); err != nil {
			a.t.Fatalf("%s %s: %v: %s", method, path, err, b)
		}
	}
}

func (a *api) get(path string, out any) {
	a.t.Helper()
	a.do(http.MethodGet, path, "", http.StatusOK, out)
}

// same compares an answer with what is expected of it, as JSON.
func (a *api) same(path, want string) {
	a.t.Helper()
	var got, wanted bytes.Buffer
	_, b := a.ask(http.MethodGet, path, "")
	if err := errors.Join(json.Indent(&got, b, "", " "), json.Indent(&wanted, []byte(want), "", " ")); err != nil {
		a.t.Fatalf("%s: %v: %s", path, err, b)
	}
	if strings.TrimSpace(got.String()) != wanted.String() {
		a.t.Errorf("%s:\n%s\nwant:\n%s", path, got.String(), wanted.String())
	}
}

// withPolicy returns a client that has a token of a new user with one policy.
func (a *api) withPolicy(policy string) *api {
	a.t.Helper()
	name := "of-" + policy
	a.do(http.MethodPost, "api-users", fmt.Sprintf(`{"user_name": %q, "user_passwd": %q, "policies": [%q]}`, name, testPassword, policy), http.StatusCreated, nil)
	jar, err := cookiejar.New(nil)
	if err != nil {
		a.t.Fatal(err)
	}
	session := a.as("", "")
	session.client.Jar = jar
	session.do(http.MethodPost, "/v2/sessions", fmt.Sprintf(`{"user_name": %q, "user_passwd": %q}`, name, testPassword), http.StatusCreated, nil)
	var made tokenBody
	session.do(http.MethodPost, "me/tokens", `{"name": "test"}`, http.StatusCreated, &made)
	return a.as("X-Auth-Token", made.Secret)
}

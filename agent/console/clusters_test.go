package console

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/belfry-mq/belfry/agent/audit"
	"github.com/belfry-mq/belfry/agent/task"
	"github.com/belfry-mq/belfry/broker/brokertest/await"
)

// twoClusters are "pay" with the ID p1, whose only node is a real server, and "shop" with the ID s1, whose nodes are down.
type twoClusters struct {
	node   *api
	client *http.Client // without a session
	token  string
	done   []string
	work   Work // that the next change begins
}

func (*twoClusters) List() []Cluster {
	return []Cluster{{ID: "p1", Name: "pay", Status: Running, Secured: true, Brokers: 1}, {ID: "s1", Name: "shop", Status: CreateFailed, Reason: "no room"}}
}

func (c *twoClusters) Find(id string) (Cluster, bool) {
	all := c.List()
	at := slices.IndexFunc(all, func(one Cluster) bool { return one.ID == id })
	if at < 0 {
		return Cluster{}, false
	}
	return all[at], true
}

func (c *twoClusters) Ask(id string, r *http.Request) (*http.Response, error) {
	if id != "p1" {
		return nil, fmt.Errorf("nodes of %s do not run", id)
	}
	r.URL.Scheme, r.URL.Host = "https", strings.TrimPrefix(c.node.url, "https://")
	r.Header.Set("X-Auth-Token", c.token)
	return c.client.Do(r)
}

func (c *twoClusters) begin(what string, begin Begin) error {
	c.done = append(c.done, what)
	return begin(c.work)
}

func (c *twoClusters) Create(n NewCluster, begin Begin) (string, error) {
	return "n1", c.begin(fmt.Sprintf("create %s %d %s %s", n.Name, n.Brokers, n.Flavor, n.Tags), begin)
}
func (c *twoClusters) Extend(id string, e Extension, begin Begin) error {
	return c.begin(fmt.Sprint("extend ", id, e), begin)
}
func (c *twoClusters) Restart(id string, r Restart, begin Begin) error {
	return c.begin(fmt.Sprint("restart ", id, r), begin)
}
func (c *twoClusters) Delete(id string, begin Begin) error { return c.begin("delete "+id, begin) }
func (c *twoClusters) Describe(id string, name, _ *string) error {
	c.done = append(c.done, "rename "+id+" "+*name)
	return nil
}

func (c *twoClusters) AddNode(_ context.Context, n NewNode) error {
	c.done = append(c.done, fmt.Sprint("add node ", n))
	return nil
}
func (c *twoClusters) RestartNode(_ context.Context, id string, node int) error {
	c.done = append(c.done, fmt.Sprint("restart node ", id, node))
	return nil
}
func (c *twoClusters) SetNodes(id string, settings map[string]string) error {
	c.done = append(c.done, fmt.Sprint("set ", id, settings))
	return nil
}
func (c *twoClusters) RemoveNodes(_ context.Context, id string) error {
	c.done = append(c.done, "remove "+id)
	return nil
}

// startManager returns a server that manages two clusters, with a client that is signed in.
func startManager(t *testing.T) (*api, *twoClusters) {
	t.Helper()
	node := startAPI(t, nil)
	node.o.Token = newSecret()
	node.o.Parameters = append(node.o.Parameters, Parameter{Name: "capacity.policy", Dynamic: true})
	clusters := &twoClusters{node: node, client: node.as("", "").client, token: node.o.Token, work: func(_ context.Context, report func(float64, string)) error {
		report(50, "half-way")
		return nil
	}}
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
	s, err := New(Options{
		iterations: 1, Logger: log, Dir: t.TempDir(), Password: func() (string, error) { return testPassword, nil }, CheckPassword: node.o.CheckPassword,
		Clusters: clusters, Flavors: []Flavor{{Name: "custom"}}, Audit: events, Tasks: tasks,
	})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewTLSServer(s.Handler())
	t.Cleanup(func() { server.Close(); s.Close() })
	client := server.Client()
	if client.Jar, err = cookiejar.New(nil); err != nil {
		t.Fatal(err)
	}
	a := &api{Server: s, t: t, url: server.URL, client: client, header: http.Header{}}
	a.do(http.MethodPost, "/v2/sessions", `{"user_name": "admin", "user_passwd": "`+testPassword+`"}`, http.StatusCreated, nil)
	return a, clusters
}

// TestManagerAnswersForItsClusters: what is about topics is answered by a node, which records who has asked.
func TestManagerAnswersForItsClusters(t *testing.T) {
	a, _ := startManager(t)
	const pay = "/v2/p/instances/p1/"
	a.do(http.MethodPost, pay+"topics", `{"id": "orders", "partition": 2}`, http.StatusOK, nil)
	var topics topicList
	a.get("/v2/kafka/p/instances/p1/topics?limit=1", &topics)
	if topics.Total != 1 || topics.Topics[0].Name != "orders" {
		t.Errorf("topics: %+v", topics)
	}
	if status, b := a.ask(http.MethodPost, pay+"topics", `{"id": "orders"}`); status != http.StatusConflict || !strings.Contains(string(b), "orders") {
		t.Errorf("the same topic again: %d %s", status, b)
	}
	var events eventList
	a.get(pay+"audit-events?name=create_topic", &events)
	if events.Total != 2 || events.Events[1].User != "admin" || events.Events[1].Source != "127.0.0.1" {
		t.Errorf("events of the node: %+v", events)
	}
	a.get("audit-events", &events)
	if events.Total != 1 { // the sign-in
		t.Errorf("events of the manager: %+v", events)
	}
	for path, want := range map[string]int{
		"topics": http.StatusNotFound, "/v2/p/instances/none/topics": http.StatusNotFound, "/v2/p/instances/s1/topics": http.StatusServiceUnavailable,
		pay + "me/permissions": http.StatusOK, pay + "api-users": http.StatusOK, pay + "tasks": http.StatusOK, "/v2/p/kafka/tags": http.StatusOK,
	} {
		if status, b := a.ask(http.MethodGet, path, ""); status != want {
			t.Errorf("%s: %d, want %d: %s", path, status, want, b)
		}
	}
}

// TestManagerChangesClusters: each change begins a task, whose progress can be asked for by the ID of the cluster, too.
func TestManagerChangesClusters(t *testing.T) {
	a, clusters := startManager(t)
	var made created
	a.do(http.MethodPost, "/v2/kafka/p/instances", `{"name": "books", "broker_num": 3, "product_id": "custom", "vpc_id": "ignored", "tags": [{"key": "team", "value": "a"}]}`, http.StatusOK, &made)
	if made.ID != "n1" || made.Job == "" {
		t.Errorf("created: %+v", made)
	}
	await.Until(t, "the task has succeeded", func() bool {
		var tasks taskList
		a.get("/v2/p/instances/p1/tasks/"+made.Job, &tasks)
		one := tasks.Tasks[0]
		return one.Status == "SUCCESS" && one.Detail == "half-way" && one.User == "admin"
	})
	a.do(http.MethodPost, "/v2/kafka/p/instances/p1/extend", `{"oper_type": "horizontal", "new_broker_num": 4}`, http.StatusOK, nil)
	a.do(http.MethodPost, "/v2/p/instances/p1/restart", `{"brokers": [2]}`, http.StatusAccepted, nil)
	a.do(http.MethodPut, "/v2/p/instances/p1", `{"name": "payments", "retention_policy": "time_base"}`, http.StatusNoContent, nil)
	a.do(http.MethodDelete, "/v2/p/instances/s1", "", http.StatusNoContent, nil)
	var list actedList
	a.do(http.MethodPost, "/v2/p/instances/action", `{"action": "delete", "all_failure": "kafka"}`, http.StatusOK, &list)
	want := []string{"create books 3 custom team=a", "extend p1{4 0 }", "restart p1{[2] false}", "rename p1 payments", "delete s1", "delete s1"}
	if !slices.Equal(clusters.done, want) || len(list.Results) != 1 || list.Results[0].Result != "success" {
		t.Errorf("done: %q, want %q; %+v", clusters.done, want, list)
	}
	var values struct {
		Configs []struct{ Name, Value string } `json:"kafka_configs"`
	}
	a.get("/v2/p/instances/p1/configs", &values)
	if !slices.Contains(values.Configs, struct{ Name, Value string }{"capacity.policy", "delete"}) {
		t.Errorf("parameters: %+v", values)
	}
	for body, text := range map[string]string{
		`{"name": "x"}`: "4 to 64", `{"name": "books", "enable_publicip": true}`: "--host", `{"name": "books", "engine": "rabbitmq"}`: "kafka",
		`{"name": "books", "access_user": "anna", "password": "x"}`: "ssl_enable", `{"name": "books", "tags": [{"key": "", "value": "a"}]}`: "key of a tag",
	} {
		if status, b := a.ask(http.MethodPost, "/v2/p/instances", body); status != http.StatusBadRequest || !strings.Contains(string(b), text) {
			t.Errorf("%s: %d %s", body, status, b)
		}
	}
	if len(clusters.done) != len(want) {
		t.Errorf("a wrong request has begun something: %q", clusters.done[len(want):])
	}
}

// TestNodesForAnotherManager: what the manager of another machine asks for is done, and its secrets are not in the audit log.
func TestNodesForAnotherManager(t *testing.T) {
	a, clusters := startManager(t)
	const id = `"instance_id": "abcdefghijk2"`
	a.do(http.MethodPost, "/v2/p/nodes", `{`+id+`, "instance_name": "books", "node_id": 2, "join_token": "t0ken", "settings": {"agent.cluster.secret": "s3cret"}}`, http.StatusNoContent, nil)
	a.do(http.MethodPost, "/v2/p/nodes/settings", `{`+id+`, "settings": {"instance.flavor": "custom"}}`, http.StatusNoContent, nil)
	a.do(http.MethodPost, "/v2/p/nodes/restart", `{`+id+`, "node_id": 2}`, http.StatusNoContent, nil)
	a.do(http.MethodPost, "/v2/p/nodes/delete", `{`+id+`}`, http.StatusNoContent, nil)
	want := []string{
		"add node {abcdefghijk2 books 2 t0ken false map[agent.cluster.secret:s3cret] []}", "set abcdefghijk2map[instance.flavor:custom]", "restart node abcdefghijk22", "remove abcdefghijk2",
	}
	if !slices.Equal(clusters.done, want) {
		t.Errorf("done: %q, want %q", clusters.done, want)
	}
	for path, body := range map[string]string{"": `{` + id + `, "instance_name": "books", "node_id": 2}`, "/delete": `{"instance_id": "../../etc"}`} {
		if status, b := a.ask(http.MethodPost, "/v2/p/nodes"+path, body); status != http.StatusBadRequest {
			t.Errorf("%s: %d %s", body, status, b)
		}
	}
	if _, b := a.ask(http.MethodGet, "audit-events", ""); strings.Contains(string(b), "t0ken") || strings.Contains(string(b), "s3cret") || !strings.Contains(string(b), "addDMSInstanceNode") {
		t.Errorf("audit log: %s", b)
	}
}

// TestPoliciesForOneCluster: policies can be about one cluster, or about those with a property. Their users see no others.
func TestPoliciesForOneCluster(t *testing.T) {
	a, clusters := startManager(t)
	for name, policy := range map[string]string{
		"only-pay":     `{"Statement": [{"Effect": "Allow", "Action": ["dms:*:*"], "Resource": ["p1"]}]}`,
		"only-secured": `{"Statement": [{"Effect": "Allow", "Action": ["dms:*:get*", "dms:*:list*"], "Condition": {"Bool": {"dms:ssl": "true"}}}]}`,
	} {
		a.do(http.MethodPut, "policies/"+name, policy, http.StatusNoContent, nil)
		u := a.withPolicy(name)
		var list instanceList
		u.get("/v2/p/instances", &list)
		if list.Number != 1 || list.Instances[0].ID != "p1" {
			t.Errorf("%s sees %+v", name, list)
		}
		for path, want := range map[string]int{"/v2/p/instances/p1/topics": http.StatusOK, "/v2/p/instances/s1": http.StatusForbidden, "/v2/p/instances/s1/topics": http.StatusForbidden} {
			if status, b := u.ask(http.MethodGet, path, ""); status != want {
				t.Errorf("%s, %s: %d, want %d: %s", name, path, status, want, b)
			}
		}
		if status, b := u.ask(http.MethodPost, "/v2/p/instances", `{"name": "books"}`); status != http.StatusForbidden {
			t.Errorf("%s creates an instance: %d %s", name, status, b)
		}
		var acted actedList
		if status, b := u.ask(http.MethodPost, "/v2/p/instances/action", `{"action": "delete", "instances": ["s1"]}`); status != http.StatusForbidden {
			t.Errorf("%s deletes an instance: %d %s %+v", name, status, b, acted)
		}
	}
	if len(clusters.done) > 0 {
		t.Errorf("done: %q", clusters.done)
	}
}

// TestNodeCreatesNothing: a server that is about one cluster refuses to create, change or delete any.
func TestNodeCreatesNothing(t *testing.T) {
	a := startAPI(t, nil)
	for _, r := range slices.Concat(a.clusterRoutes(), a.nodeRoutes()) {
		if r.event == "" {
			continue
		}
		status, b := a.ask(r.method, strings.NewReplacer("{project_id}", "p", "{instance_id}", "default").Replace(r.path), `{"name": "books", "action": "delete"}`)
		if status != http.StatusBadRequest || !strings.Contains(string(b), "belfry manager") {
			t.Errorf("%s %s: %d %s", r.method, r.path, status, b)
		}
	}
}

func TestInstancesArePagedSortedAndSearched(t *testing.T) {
	a, _ := startManager(t)
	for query, want := range map[string]string{
		"": "2 pay shop", "sort=-name": "2 shop pay", "limit=1&offset=1": "2 shop", "search=S1": "1 shop", "search=pay&status=CREATEFAILED": "0",
	} {
		var list instanceList
		a.get("/v2/p/instances?"+query, &list)
		got := fmt.Sprint(list.Number)
		for _, one := range list.Instances {
			got += " " + one.Name
		}
		if got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

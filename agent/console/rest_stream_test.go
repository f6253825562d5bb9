package console

import (
	"bufio"
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-mq/belfry/broker/brokertest/await"
)

// follow opens a stream. expect reads its next event, which has to have a name and a text in its data.
func (a *api) follow(instance, query string) (expect func(name, text string), leave func()) {
	a.t.Helper()
	ctx, leave := context.WithTimeout(a.t.Context(), time.Minute)
	a.t.Cleanup(leave)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.url+"/v2/p/instances/"+instance+"/stream"+query, nil)
	if err != nil {
		a.t.Fatal(err)
	}
	req.Header = a.header.Clone()
	r, err := a.client.Do(req)
	if err != nil || r.StatusCode != http.StatusOK {
		a.t.Fatalf("the stream does not open: %v %v", r, err)
	}
	lines := bufio.NewScanner(r.Body)
	return func(name, text string) {
		a.t.Helper()
		var event []string
		for len(event) < 2 && lines.Scan() {
			if line := lines.Text(); line != "" && line != ":" {
				event = append(event, line)
			}
		}
		if len(event) < 2 || event[0] != "event: "+name || !strings.Contains(event[1], text) {
			a.t.Fatalf("event %q (%v), want %s with %s", event, lines.Err(), name, text)
		}
	}, leave
}

func TestStreamSendsChangesUntilItsTokenIsRevoked(t *testing.T) {
	a := startAPI(t, nil)
	expect, _ := a.withPolicy(readAccess).follow(anyInstance, "")
	expect("alarms", `"total":0`)
	expect("tasks", `"task_count":"0"`)
	task := a.o.Tasks.Begin("balance", "orders\n\nevent: end", "ann")
	expect("tasks", "EXECUTING")
	task.Finish(nil)
	expect("tasks", "SUCCESS")
	a.ask(http.MethodPut, "api-users/of-"+readAccess, `{"revoke": true}`)
	expect("end", "the token is not known")
}

func TestStreamNeedsThePermissionOfEachList(t *testing.T) {
	a := startAPI(t, nil)
	const policy = `{"Statement": [{"Effect": "Allow", "Action": "dms:*:*"}, {"Effect": "Deny", "Action": "dms:alarm:list"}]}`
	a.do(http.MethodPut, "policies/no-alarms", policy, http.StatusNoContent, nil)
	user := a.withPolicy("no-alarms")
	user.do(http.MethodGet, "stream", "", http.StatusForbidden, nil)
	user.do(http.MethodGet, "stream?events=task", "", http.StatusBadRequest, nil)
	expect, _ := user.follow(anyInstance, "?events=tasks")
	expect("tasks", `"task_count":"0"`)
	a.do(http.MethodPut, "policies/no-alarms", strings.Replace(policy, "dms:alarm:list", "*", 1), http.StatusNoContent, nil)
	expect("end", "may not do this")
}

func TestStreamsAreBounded(t *testing.T) {
	a := startAPI(t, nil)
	var leave func()
	for range mostStreams {
		_, leave = a.follow(anyInstance, "")
	}
	a.do(http.MethodGet, "stream", "", http.StatusConflict, nil)
	leave()
	await.Until(t, "a stream that was closed makes room", func() bool {
		status, _ := a.ask(http.MethodGet, "stream", "")
		return status == http.StatusOK
	})
}

func TestManagerStreamsForItselfAndItsClusters(t *testing.T) {
	a, clusters := startManager(t)
	a.o.Tasks.Begin("restart", "pay", "ann")
	clusters.node.o.Tasks.Begin("balance", "orders", "ann")
	for instance, task := range map[string]string{anyInstance: "restart", "p1": "balance"} {
		expect, _ := a.follow(instance, "")
		expect("alarms", `"total":0`)
		expect("tasks", task)
	}
	a.do(http.MethodGet, "/v2/p/instances/s1/stream", "", http.StatusServiceUnavailable, nil)
}

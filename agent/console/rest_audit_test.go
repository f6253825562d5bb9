package console

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/belfry-mq/belfry/agent/audit"
)

// otherLog is a second node with an audit log, and a third that does not answer.
type otherLog struct {
	fewNodes
	log *audit.Log
}

func (o otherLog) OtherEvents(_ context.Context, q EventQuery) ([]FoundEvents, []string) {
	found, _ := q.In(o.log) // the test misses the events
	return []FoundEvents{found}, []string{"node 3: no answer"}
}

func TestEventsOfAllNodesArePagedInTheOrderOfTime(t *testing.T) {
	a := startAPI(t, nil)
	logs := []*audit.Log{a.o.Audit, startAPI(t, nil).o.Audit}
	a.o.Nodes = otherLog{log: logs[1]}
	begin := time.Now()
	for i, node := range []int{0, 1, 0, 0, 1, 1, 1} {
		logs[node].Record(audit.Event{Name: "change", ResourceID: fmt.Sprint(i), Time: begin.Add(time.Duration(i))})
	}
	got := ""
	for offset := 0; offset < 10; offset += 2 {
		var list eventList
		a.get(fmt.Sprint("audit-events?name=change&limit=2&offset=", offset), &list)
		if list.Total != 7 || len(list.Missing) != 1 {
			t.Errorf("at %d: %+v", offset, list)
		}
		for _, e := range list.Events {
			got += e.ResourceID
		}
	}
	if got != "6543210" {
		t.Errorf("the events are %s, want 6543210", got)
	}
	_, file := a.ask(http.MethodGet, "audit-events/export?name=change", "")
	if rows := strings.Split(strings.TrimSpace(string(file)), "\n"); len(rows) != 9 || !strings.Contains(rows[1], "node 3: no answer") {
		t.Errorf("the file has to name the missing node, and have all events:\n%s", file)
	}
}

package console

import (
	"slices"
	"testing"
	"time"

	"github.com/belfry-mq/belfry/agent/alarm"
)

// fullDisk has alarms about its node, and one about the cluster.
type fullDisk struct{ noAlarms }

func (fullDisk) Firing() []alarm.Alarm {
	return []alarm.Alarm{{Rule: "disk", IsFiring: true}, {Rule: "lag", IsFiring: true, Wide: true}}
}
func (fullDisk) Ended() []alarm.Alarm {
	return []alarm.Alarm{{Rule: "cpu", Ended: time.Unix(1, 0)}, {Rule: "memory", Ended: time.Unix(2, 0)}}
}

func TestAlarmsOfOtherNodesAreListed(t *testing.T) {
	a := startAPI(t, nil)
	a.o.Nodes = fewNodes{all: []Node{{ID: "1"}, {ID: "2", Alarms: NodeAlarms(fullDisk{})}}}
	for state, want := range map[string][]string{"firing": {"disk"}, "ended": {"memory", "cpu"}, "all": {"disk", "memory", "cpu"}} {
		var list alarmList
		a.get("alarms?state="+state, &list)
		if !slices.EqualFunc(list.Alarms, want, func(b alarmBody, rule string) bool { return b.Rule == rule }) || len(list.Missing) != 1 {
			t.Errorf("%s: %+v, want %v", state, list, want)
		}
	}
}

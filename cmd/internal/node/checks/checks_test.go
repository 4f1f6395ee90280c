package checks

import (
	"fmt"
	"testing"

	"muster/edges/http/adminapi"
	"muster/fsm/cluster"
	"muster/monitor"
)

func TestFailoverIsReportedWithoutAlarm(t *testing.T) {
	nodes := []monitor.HANode{{Name: "n1", Up: true}, {Name: "n2", Up: true, Failover: &cluster.Failover{}}}
	got := Failovers(monitor.HAFacts{Nodes: nodes}, nil)
	if len(got) != 1 || got[0].Subject != "n2" || !got[0].Status.Bad() {
		t.Errorf("results: %+v", got)
	}
}

func TestStoppedServiceNamesTheCommand(t *testing.T) {
	got := reported("n1", adminapi.Figures{Node: "n1", Services: []adminapi.Service{{Name: "sip", Reason: monitor.ReasonCommanded}}})
	if len(got) != 1 || fmt.Sprint(got[0].Action) != "&{services.start map[name:sip node:n1] }" {
		t.Errorf("results: %+v", got)
	}
}

func TestRoundTripWarnsFrom150ms(t *testing.T) {
	for ms, want := range map[float64]bool{80: false, 149: false, 150: true} {
		got := replica(&adminapi.Snapshot{}, "n1", adminapi.ReplicationNode{}, adminapi.ReplicationNode{PingMS: ms})[1]
		if got.Name != "round-trip" || got.Status.Bad() != want {
			t.Errorf("%.0f ms: %+v", ms, got)
		}
	}
}

package state_test

import (
	"testing"

	"muster/feature/messaging/acknowledgements/state"
	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/goldentest"
	"muster/log"
)

func TestGolden(t *testing.T) {
	var script []goldentest.Step
	for v := log.ClusterVersion(2); v <= log.Departments; v++ {
		script = append(script, goldentest.Setup(cluster.MessageVersionEntry(v)))
	}
	script = append(script,
		goldentest.Setup(post("a", "", 2)),
		goldentest.Record(state.AcknowledgeEntry(room, "a", "o0", record("o0"))),
		goldentest.Record(state.DeleteEntry(room, "a")),
	)

	goldentest.MessageWith(t, []fsm.Module{compliance.MessageModule(), message.Module()}, []fsm.Module{state.Module()}, script...)
}

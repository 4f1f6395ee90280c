package state_test

import (
	"testing"

	"muster/feature/telephony/calls/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/goldentest"
	"muster/internal/model/signaling"
)

func TestGolden(t *testing.T) {
	goldentest.Message(t, []fsm.Module{state.Module()},
		goldentest.Setup(cluster.MessageVersionEntry(state.Since)),
		goldentest.Record(state.Entry(event(signaling.Initiate, alice, bob))),
	)
}

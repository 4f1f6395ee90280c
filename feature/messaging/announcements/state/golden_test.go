package state_test

import (
	"testing"

	"muster/feature/messaging/announcements/state"
	"muster/fsm"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	_, alice := withAlice(t)
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.PutEntry(maintenance)),
		goldentest.Record(state.DeliveredEntry(state.Receipt{Recipient: alice, ID: 1})),
		goldentest.Record(state.RemoveEntry(1)),
	)
}

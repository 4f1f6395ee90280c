package state_test

import (
	"testing"

	"muster/feature/blocking/state"
	"muster/fsm"
	"muster/fsm/goldentest"
	"muster/internal/jid"
)

func TestGolden(t *testing.T) {
	alice, bob := goldentest.Alice, goldentest.Bob
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.AddEntry(alice, []jid.JID{bob})),
		goldentest.Record(state.RemoveEntry(alice, []jid.JID{bob})),
	)
}

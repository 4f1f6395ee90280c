package state_test

import (
	"testing"

	"muster/feature/identity/phones/state"
	"muster/fsm"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	alice := goldentest.Alice
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.LineEntry(alice, "+15550100")),
	)
}

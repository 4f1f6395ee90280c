package state_test

import (
	"testing"

	"muster/feature/identity/directory/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	goldentest.Control(t, []fsm.Module{{Name: "revisions", Tables: []fsm.AnyTable{groups.Revisions}}, state.Module()},
		goldentest.Record(state.LossesEntry(3, 0, false)),
	)
}

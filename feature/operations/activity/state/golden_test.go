package state_test

import (
	"testing"

	"muster/feature/operations/activity/state"
	"muster/fsm"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/internal/model/usage"
)

func TestGolden(t *testing.T) {
	goldentest.Control(t, []fsm.Module{state.Module()}, goldentest.Record(state.RecordEntry(
		state.Sighting{User: goldentest.Alice.String(), Activity: usage.LoginAt(fsmtest.Start)},
		state.Sighting{User: goldentest.Bob.String(), Activity: usage.LoginAt(fsmtest.Start.AddDate(1, 0, 0))},
	)))
}

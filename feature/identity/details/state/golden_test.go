package state_test

import (
	"testing"

	"muster/feature/identity/details/state"
	"muster/fsm"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	nurse := state.Details{Title: "Nurse", Department: "Ward 1", Phone: "1201", Mobile: "+49 171 2345678", FromLDAP: true}
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.SetEntry(state.Change{User: goldentest.Alice.String(), Details: nurse}, state.Change{User: goldentest.Bob.String()})),
	)
}

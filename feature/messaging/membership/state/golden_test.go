package state_test

import (
	"testing"

	"muster/feature/messaging/membership/state"
	"muster/fsm"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.UpdateEntry(
			state.Change{Room: desk, User: goldentest.Alice.String(), Status: state.Former, Created: 1, Remote: true, Bookmark: conference},
			state.Change{Room: desk, User: goldentest.Bob.String()})),
	)
}

package state_test

import (
	"testing"

	"muster/feature/contacts/following/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	ward := groups.Update{ID: groups.LocalID("Ward"), Name: "Ward", Put: groups.Plain(goldentest.Alice.String(), goldentest.Bob.String())}
	goldentest.ControlWith(t, []fsm.Module{groups.Module()}, []fsm.Module{state.Module()},
		goldentest.Setup(ward.Entry()),
		goldentest.Record(state.FollowEntry(goldentest.Alice, ward.ID, groups.NamesOnly)),
		goldentest.Setup(state.FollowEntry(goldentest.Bob, ward.ID, groups.NamesOnly)),
		goldentest.Record(state.AccessEntry(ward.ID, groups.NamesAndPresence)),
	)
}

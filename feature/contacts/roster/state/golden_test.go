package state_test

import (
	"testing"

	"muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/fsm/goldentest"
	"muster/fsm/user"
)

func TestGolden(t *testing.T) {
	alice, bob := goldentest.Alice, goldentest.Bob
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.SetEntry(alice, bob, "Bob", []string{"Friends"})),
		goldentest.Record(state.SubscriptionEntry(state.Request{From: alice, To: bob, Type: state.Subscribe, Payload: []byte("<presence/>")})),
		goldentest.Record(state.RemoveEntry(alice, bob)),
		goldentest.Setup(user.CreateEntry(user.User{Name: carol.String()})),
		goldentest.Record(state.ConnectEntry(bob, carol, true)),
		goldentest.Record(state.IndexEntry()),
		goldentest.Record(state.SentEntry([]string{"key"})),
	)
}

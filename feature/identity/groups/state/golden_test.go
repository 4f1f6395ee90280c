package state_test

import (
	"testing"

	"muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/goldentest"
	"muster/internal/operation"
)

func TestGolden(t *testing.T) {
	alice, bob := goldentest.Alice.String(), goldentest.Bob.String()
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.RosterEntry("group-1", "Sales", []string{alice, bob}, []string{"carol@example.com"})),
		goldentest.Record(state.Update{ID: state.LocalID("Trading"), Name: "Trading", Rostered: new(true), Role: new(operation.Reader), CreatesRooms: new(true), Problem: new("incomplete"),
			Gone: new(false), Remove: []string{bob}, Put: []state.Member{{JID: alice, Path: []string{"Equities"}, Primary: true, Entry: 7}}}.Entry()),
		goldentest.Record(state.SourceEntry(state.LDAP, "unreachable")),
	)
}

package directory

import (
	"testing"

	"muster/fsm/user"
	"muster/internal/model/fact"
	"muster/internal/model/person"
)

func TestNewEntryNeedsADecisionUnlessMatchedByName(t *testing.T) {
	seen, replaced := user.Directory{ID: "new"}, user.Directory{ID: "old", Status: user.DirectoryReplaced}
	for _, known := range []user.Directory{{ID: "old"}, replaced} {
		for byName, want := range map[bool]user.Directory{false: replaced, true: seen} {
			if got := nextState(known, person.Account{ID: "new", Exists: fact.Yes, Disabled: fact.No, Expired: fact.No}, byName); got != want {
				t.Errorf("%+v, by name %v: got %+v, want %+v", known, byName, got, want)
			}
		}
	}
}

func TestReadableIDReplacesTheDN(t *testing.T) {
	seen := person.Account{ID: "guid", DNID: "dn", Exists: fact.Yes, Disabled: fact.No, Expired: fact.No}
	if got := nextState(user.Directory{ID: "dn"}, seen, false); got != (user.Directory{ID: "guid"}) {
		t.Errorf("got %+v", got)
	}
}

func TestUnknownKeepsEveryState(t *testing.T) {
	for status := range user.DirectoryReplaced + 1 {
		known := user.Directory{ID: "guid", Status: status, PasswordSet: user.MustChangePassword}
		for _, seen := range []person.Account{
			{},
			{Exists: fact.Yes, ID: "guid", Disabled: fact.No},
			{Exists: fact.Yes, ID: "guid", Expired: fact.No},
			{Exists: fact.Yes, ID: "dn", DNID: "dn", UnreadID: "objectGUID", Disabled: fact.No, Expired: fact.No},
		} {
			if got := nextState(known, seen, false); got != known {
				t.Errorf("%+v changes %+v to %+v", seen, known, got)
			}
		}
	}
}

func TestGlobalCatalogReactivates(t *testing.T) {
	known := user.Directory{ID: "guid", Status: user.DirectoryDisabled, PasswordSet: 1_700_000_000}
	for _, disabled := range []fact.Fact{fact.No, fact.Yes, fact.Unknown} {
		got := nextState(known, person.Account{Exists: fact.Yes, ID: "guid", Disabled: disabled, Catalog: true}, false)
		if active := got.Status == user.DirectoryActive; active != (disabled == fact.No) {
			t.Errorf("with Disabled %v: %+v", disabled, got)
		}
	}
}

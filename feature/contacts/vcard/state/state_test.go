package state_test

import (
	"testing"

	"muster/feature/contacts/vcard/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

var (
	alice = jid.MustParse("alice@example.com")
	bob   = jid.MustParse("bob@example.com")
)

func rig(tb testing.TB) *fsmtest.Rig {
	r := fsmtest.New(tb, cluster.Module(), config.Module(), user.Module(state.Module().UserDeleted), state.Module())
	r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}))
	return r
}

func TestCard(t *testing.T) {
	r := rig(t)
	if _, ok := state.Get(r.M, alice); ok {
		t.Error("a card from the start")
	}
	r.Must(state.SetEntry(alice.WithResource("phone"), []byte("<vCard/>")))
	if got, ok := state.Get(r.M, alice); string(got) != "<vCard/>" || !ok {
		t.Errorf("got %q %v", got, ok)
	}
	if c := r.Changes[0]; c.Table != state.Cards || state.Cards.KeyOf(c) != alice.String() || string(c.After) != "<vCard/>" {
		t.Errorf("change %s %q %q", c.Table.Name(), c.Key, c.After)
	}
	r.Must(state.SetEntry(alice, nil))
	if _, ok := state.Get(r.M, alice); ok {
		t.Error("the card is still there")
	}
	if c := r.Changes[0]; c.Table != state.Cards || state.Cards.KeyOf(c) != alice.String() || c.After != nil {
		t.Errorf("change %s %q %q", c.Table.Name(), c.Key, c.After)
	}
	r.Verify()
}

func TestRefused(t *testing.T) {
	r := rig(t)
	r.Refused(state.SetEntry(bob, []byte("<vCard/>")), fault.NotFound)
	r.Refused(state.SetEntry(alice, make([]byte, state.MaxCard+1)), fault.TooLarge)
	r.Refused(&log.Entry{Kind: log.VCardSet, Body: []byte{0xff}}, fault.BadRequest)
	r.Must(state.SetEntry(alice, make([]byte, state.MaxCard)))
}

func TestDeletedUserLeavesNoTrace(t *testing.T) {
	r := rig(t)
	r.Must(state.SetEntry(alice, []byte("<vCard/>")), user.EraseEntry(alice.String()), user.CreateEntry(user.User{Name: alice.String()}))
	if _, ok := state.Get(r.M, alice); ok {
		t.Error("the next alice has the old one's card")
	}
	r.Must(user.UpdateEntry(alice.String(), user.Update{}))
	for _, c := range r.Changes {
		if c.Table == state.Cards {
			t.Errorf("the card of %s has changed", c.Key)
		}
	}
}

package state_test

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"muster/feature/contacts/roster/state"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/internal/jid"
)

// TestConnectEqualsTheHandshake: from any state, one entry leaves what requests and approvals leave.
func TestConnectEqualsTheHandshake(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		direct, stepwise := founded(t, 5), founded(t, 5)
		for range rapid.IntRange(0, 4).Draw(rt, "records") {
			entries := randomEntries(rt, []jid.JID{alice, bob})
			direct.Apply(entries...)
			stepwise.Apply(entries...)
		}
		oneWay := rapid.Bool().Draw(rt, "one way")
		direct.Must(state.ConnectEntry(alice, bob, oneWay))
		subscribe := func(watcher, subject jid.JID) {
			if !item(stepwise, watcher, subject).Sub.HasTo() {
				send(stepwise, watcher, state.Subscribe, subject)
				send(stepwise, subject, state.Subscribed, watcher)
			}
		}
		if subscribe(alice, bob); !oneWay {
			subscribe(bob, alice)
		}
		view := func(r *fsmtest.Rig, owner, contact jid.JID) []any {
			i := item(r, owner, contact)
			i.Revision = 0
			return []any{i, len(state.OwnItems(r.M, owner)), len(state.Pending(r.M, owner))}
		}
		for _, p := range [][2]jid.JID{{alice, bob}, {bob, alice}} {
			if got, want := view(direct, p[0], p[1]), view(stepwise, p[0], p[1]); !reflect.DeepEqual(got, want) {
				rt.Fatalf("%v has %+v, want %+v", p[0], got, want)
			}
		}
		if direct.Must(state.ConnectEntry(alice, bob, oneWay)); len(direct.Changes) != 0 {
			rt.Fatalf("a repeat changed %v", direct.Changes)
		}
		direct.Verify()
	})
}

func TestConnectChangesBothRostersOrNone(t *testing.T) {
	r := founded(t, 5)
	r.Must(config.SetEntry(state.MaxContacts.Name(), "1", 0), state.SetEntry(bob, carol, "", nil))
	r.Refused(state.ConnectEntry(alice, bob, false), fault.TooLarge)
	r.Refused(state.ConnectEntry(alice, ghost, false), fault.NotFound)
	r.Refused(state.ConnectEntry(alice, alice, false), fault.NotAllowed)
	if items := state.OwnItems(r.M, alice); len(items) != 0 {
		t.Errorf("alice has %v", items)
	}
	founded(t, 4).Refused(state.ConnectEntry(alice, bob, false), fault.NotSupported)
}

package state_test

import (
	"testing"

	"muster/feature/presence/calendar/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// TestPeople: what is kept of somebody is replaced as a whole, and goes with the user.
func TestPeople(t *testing.T) {
	alice := jid.MustParse("alice@example.com")
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(state.Module().UserDeleted), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}))
	for _, want := range []state.Person{{Off: true}, {Mailbox: "a.liddell@corp.example.com"}, {Off: true, Mailbox: "a@b"}, {}, {Off: true}} {
		r.Must(state.PersonEntry(alice, want))
		if got := state.Of(r.M, alice.String()); got != want {
			t.Errorf("%+v is kept as %+v", want, got)
		}
	}
	r.Refused(state.PersonEntry(jid.MustParse("eve@example.com"), state.Person{Off: true}), fault.NotFound)
	for _, address := range []string{"alice", "a b@example.com", "@example.com", "a@", "a@b@c", "<a@b>"} {
		r.Refused(state.PersonEntry(alice, state.Person{Mailbox: address}), fault.BadRequest)
	}
	r.Must(user.EraseEntry(alice.String()))
	r.Must(user.CreateEntry(user.User{Name: alice.String()}))
	if got := state.Of(r.M, alice.String()); got.Off {
		t.Error("a new user of that name has the former one's choice")
	}
	r.Verify()
}

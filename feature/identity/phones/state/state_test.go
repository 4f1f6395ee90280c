package state_test

import (
	"testing"

	"muster/feature/identity/phones/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// TestLines: a number is one user's, changes, and goes with the user.
func TestLines(t *testing.T) {
	alice, bob := jid.MustParse("alice@example.com"), jid.MustParse("bob@example.com")
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module(state.Module().UserDeleted), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: alice.String()}), user.CreateEntry(user.User{Name: bob.String()}))
	r.Must(state.LineEntry(alice, "8001"))
	r.Must(state.LineEntry(alice, "+15550100"))
	if owner, ok := state.Owner(r.M, "8001"); ok || state.Line(r.M, alice) != "+15550100" {
		t.Errorf("the former number is %q's, alice's is %q", owner, state.Line(r.M, alice))
	}
	r.Refused(state.LineEntry(bob, "+15550100"), fault.Conflict)
	r.Refused(state.LineEntry(jid.MustParse("eve@example.com"), "1"), fault.NotFound)
	for _, number := range []string{"80 01", "+", "eight", "8001;phone-context=x", "123456789012345678901234567890123"} {
		r.Refused(state.LineEntry(bob, number), fault.BadRequest)
	}
	r.Must(user.EraseEntry(alice.String()))
	r.Must(state.LineEntry(bob, "+15550100"))
	r.Must(state.LineEntry(bob, ""))
	if owner, ok := state.Owner(r.M, "+15550100"); ok {
		t.Errorf("the number is still %q's", owner)
	}
	r.Verify()
}

package state_test

import (
	"testing"
	"time"

	"muster/feature/identity/roles/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/log"
)

const alice = "alice@example.com"

func rig(t *testing.T) *fsmtest.Rig {
	m := state.Module()
	r := fsmtest.New(t, cluster.Module(), config.Module(user.DomainInUse), user.Module(m.UserDeleted), m)
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Version: log.NewestVersion, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7400", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("example.com"),
		user.CreateEntry(user.User{Name: alice, IM: true}))
	return r
}

func TestRoles(t *testing.T) {
	r := rig(t)
	r.Must(state.SetEntry(alice, operation.Auditor))
	if got := state.Get(r.M, alice); got != operation.Auditor {
		t.Errorf("alice is %q", got)
	}
	r.Refused(state.SetEntry(alice, operation.Administrator), fault.BadRequest) // fsm/user says who is one
	r.Refused(state.SetEntry("nobody@example.com", operation.Reader), fault.NotFound)
	r.Must(user.EraseEntry(alice), user.CreateEntry(user.User{Name: alice, IM: true}))
	if got := state.Get(r.M, alice); got != "" {
		t.Errorf("a later user of that name is %q", got)
	}
	r.Verify()
}

func TestSessionsEnd(t *testing.T) {
	r := rig(t)
	one, until := make([]byte, state.SessionSize), fsmtest.Start.Add(time.Minute)
	r.Must(state.EndEntry(one, until))
	if !state.Ended(r.M, one, until) || state.Ended(r.M, one, until.Add(time.Second)) {
		t.Error("the wrong sessions have ended")
	}
	r.Refused(state.EndEntry(one[1:], until), fault.BadRequest)
	r.Refused(state.EndEntry(one, fsmtest.Start.Add(2*state.MaxLife)), fault.BadRequest)
	later := state.EndEntry(one, until.Add(time.Hour))
	later.Time = until.Add(time.Second)
	r.Must(later)
	if state.Ended(r.M, one, until) {
		t.Error("what is past is kept")
	}
	r.Verify()
}

func TestTokens(t *testing.T) {
	r := rig(t)
	one := state.Token{Hash: state.HashToken("a secret"), Name: "backup", Owner: alice, Role: operation.Reader, Expires: fsmtest.Start.Add(time.Hour)}
	other := one
	other.Hash = state.HashToken("another")
	r.Must(state.TokenEntry(one))
	r.Refused(state.TokenEntry(other), fault.Conflict)
	if got, ok := state.TokenOf(r.M, "a secret"); !ok || got.Name != "backup" || got.Role != operation.Reader || !got.Expires.Equal(one.Expires) {
		t.Errorf("found %+v", got)
	}
	if _, ok := state.TokenOf(r.M, "another"); ok {
		t.Error("any secret will do")
	}
	other.Name, other.Role = "other", "king"
	r.Refused(state.TokenEntry(other), fault.BadRequest)
	other.Role, other.Expires = operation.Auditor, fsmtest.Start.Add(2*state.MaxTokenLife)
	r.Refused(state.TokenEntry(other), fault.BadRequest)
	r.Must(state.RevokeEntry("backup"))
	r.Refused(state.RevokeEntry("backup"), fault.NotFound)
	r.Must(state.TokenEntry(one), user.EraseEntry(alice))
	if _, ok := state.TokenOf(r.M, "a secret"); ok {
		t.Error("a token outlives its owner")
	}
	r.Verify()
}

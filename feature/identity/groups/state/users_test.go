package state_test

import (
	"testing"

	"muster/feature/identity/groups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/fsm/user"
	"muster/log"
)

// TestDeletedPeerUser: the JID stays behind its walls, without rights, until another account takes it.
func TestDeletedPeerUser(t *testing.T) {
	const id, trader = "local:desk", "trader@example.com"
	for name, takeOver := range map[string]*log.Entry{"create": user.CreateEntry(user.User{Name: trader}), "rename": user.RenameEntry(people[0], trader)} {
		r := fsmtest.New(t, cluster.Module(), config.Module(), user.ModuleWith(user.HooksOf(state.Module())), state.Module())
		r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.NewestVersion, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}}))
		r.Must(state.Update{ID: id, Name: "desk", Put: state.Plain(trader)}.Entry())
		r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: people[0]}))
		r.Must(user.RemoteRenamesEntry("peer", []user.RemoteRename{{Position: 1, From: trader}}))
		if m, ok := state.MemberOf(r.M, id, trader); !ok || !m.Restricted {
			t.Errorf("after the deletion: %+v, %t", m, ok)
		}
		goldentest.Settle(r)
		if r.Must(takeOver); len(state.JIDs(r.M, id)) > 0 {
			t.Errorf("%s: the next holder is in the group", name)
		}
	}
}

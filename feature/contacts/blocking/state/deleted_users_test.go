package state_test

import (
	"testing"

	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

// The peer is unreachable throughout, and the JID is reused before the upgrade.
func TestPeerWallsSurviveAReuseBeforeTheUpgrade(t *testing.T) {
	const bob, robert = "bob@example.com", "robert@example.com"
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.ModuleWith(user.HooksOf(groups.Module(), state.Module())), groups.Module(), state.Module())
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.RestoredPeerWalls - 1, Node: node}))
	r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: bob}))
	r.Must(state.PeerMembersEntry("peer", []state.PeerMember{{Party: "group:x", JID: bob}}, nil))

	r.Must(user.DeleteEntry(r.M, bob))
	alias := user.DeletedWith(r.M, bob)[0].Alias
	r.Must(user.CreateEntry(user.User{Name: bob}))
	r.Must(user.RenamedEntry(user.PendingRenames(r.M)[0]))
	r.Must(cluster.VersionEntry(log.RestoredPeerWalls))
	r.Must(user.RestoreEntry(alias, robert))

	covered := map[string]bool{}
	state.EachPeerMember(r.M, func(_ string, m state.PeerMember, _ []string) { covered[m.JID] = true })
	if !covered[robert] || covered[alias] {
		t.Errorf("the peer's group covers %v", covered)
	}
}

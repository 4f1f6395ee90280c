package state_test

import (
	"slices"
	"testing"

	"muster/feature/identity/groups/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

func TestFormerGroupsAcrossTheUpgrade(t *testing.T) {
	const id, deleted, erased = "local:desk", "deleted@example.com", "erased@example.com"
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.ModuleWith(user.HooksOf(state.Module())), state.Module())
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.FormerGroups - 1, Node: node}))
	r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: deleted}), user.CreateEntry(user.User{Name: erased}))
	r.Must(state.Update{ID: id, Name: "desk", Put: state.Plain(deleted, erased)}.Entry())
	expect := func(when string) {
		if ids, known := state.OfDeleted(r.M, deleted); !known || !slices.Equal(ids, []string{id}) {
			t.Errorf("%s: %v, %v", when, ids, known)
		}
		if _, known := state.OfDeleted(r.M, erased); known {
			t.Errorf("%s: the erased user's groups count as known", when)
		}
	}

	r.Must(user.DeleteEntry(r.M, deleted), user.EraseEntry(erased))
	expect("before the upgrade")

	r.Must(cluster.VersionEntry(log.FormerGroups))
	r.Must(user.PurgeEntry(user.OwnerName(r.M, deleted)))
	expect("after the upgrade and a purge")
}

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

func TestPeriodsFollowTheAccount(t *testing.T) {
	const id, tom, thomas = "local:desk", "tom@example.com", "thomas@example.com"
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.ModuleWith(user.HooksOf(state.Module())), state.Module())
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}
	r.Must(cluster.InitEntry(cluster.Init{ID: "c", Version: log.MembershipPeriods - 1, Node: node}))
	r.Must(config.AddDomainEntry("example.com"), user.CreateEntry(user.User{Name: tom}))
	join, leave := state.Update{ID: id, Name: "desk", Put: state.Plain(tom)}, state.Update{ID: id, Remove: []string{tom}}
	want := func(name string, n int) {
		t.Helper()
		if got := state.Periods(r.M, name); len(got) != n || n > 0 && (!got[0].From.IsZero() || got[n-1].Until.IsZero()) {
			t.Errorf("%s has %v, want %d ended periods since ever", name, got, n)
		}
	}

	r.Must(join.Entry())
	want(tom, 0)
	r.Must(cluster.VersionEntry(log.MembershipPeriods))
	r.Must(leave.Entry())
	want(tom, 1)
	r.Must(state.Update{ID: id, Put: []state.Member{state.Presume(tom)}}.Entry(), leave.Entry())
	want(tom, 1)

	for range 40 {
		r.Must(join.Entry(), leave.Entry())
	}
	r.Must(user.RenameEntry(tom, thomas))
	want(tom, 0)
	want(thomas, 32)

	r.Must(user.DeleteEntry(r.M, thomas))
	alias := user.OwnerName(r.M, thomas)
	want(thomas, 0)
	want(alias, 32)

	r.Must(user.PurgeEntry(alias))
	want(alias, 0)
	if ids, known := state.OfDeleted(r.M, alias); !known || !slices.Equal(ids, []string{id}) {
		t.Errorf("after the purge: %v, %v", ids, known)
	}
}

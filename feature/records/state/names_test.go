package state_test

import (
	"slices"
	"testing"
	"time"

	"muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

// TestParticipantIgnoresClocks dates all records before, and then after, every rename.
func TestParticipantIgnoresClocks(t *testing.T) {
	const a, b, pat, renamedPat = "a@x.test", "b@x.test", "pat@peer.test", "p.smith@peer.test"
	r := fsmtest.New(t, cluster.Module(), config.Module(user.DomainInUse), user.ModuleWith(user.HooksOf(state.Module())), state.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Version: user.SinceAccountIDs, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("x.test"))
	settle := func(e *log.Entry) {
		t.Helper()
		r.Must(e)
		for len(user.PendingRenames(r.M)) > 0 {
			r.Must(user.RenamedEntry(user.PendingRenames(r.M)[0]))
		}
	}
	remove := func(name string) {
		r.Must(user.PurgedEntry(user.Tombstone{Name: name, Index: r.Must(user.DeleteEntry(r.M, name)).Index}))
	}
	var records []state.Record
	record := func(key, from, to string) {
		records = append(records, state.Record{Key: key, From: from + "/desk", To: to}.Identified(r.M))
	}

	settle(user.CreateEntry(user.User{Name: a}))
	record("predecessor", a, pat)
	remove(a)
	settle(user.CreateEntry(user.User{Name: a}))
	record("before deletion", pat, a)
	remove(a)
	settle(user.RestoreEntry(user.DeletedWith(r.M, a)[0].Alias, ""))
	record("restored", a, pat)
	settle(user.RenameEntry(a, b))
	record("in flight", a, pat)
	settle(user.RemoteRenamesEntry("peer", []user.RemoteRename{{Position: 1, From: pat, To: renamedPat}}))
	record("renamed", b, renamedPat)
	settle(user.CreateEntry(user.User{Name: a}))
	record("successors", a, pat)

	const x, y, passed, last = "x@x.test", "y@x.test", "passed@x.test", "last@x.test"
	for _, name := range []string{x, y} {
		settle(user.CreateEntry(user.User{Name: name}))
		record(name, name, "")
		settle(user.RenameEntry(name, passed))
		record(name+" renamed", passed, "")
		if name == x {
			remove(passed)
		}
	}
	settle(user.RenameEntry(passed, last))

	for name, want := range map[string][]string{
		y:          {y, y + " renamed"},
		last:       {y, y + " renamed"},
		a:          {"predecessor", "before deletion", "restored", "in flight", "successors"},
		b:          {"before deletion", "restored", "in flight", "renamed"},
		renamedPat: {"predecessor", "before deletion", "restored", "in flight", "renamed"},
	} {
		q := state.Query{Participant: state.Participant(r.M, name)}
		for _, at := range []time.Time{time.Unix(1, 0), time.Unix(1<<33, 0)} {
			var found []string
			for _, rec := range records {
				if rec.Time = at; q.Matches(&rec) {
					found = append(found, rec.Key)
				}
			}
			if !slices.Equal(found, want) {
				t.Errorf("%s, records of %v: found %q, want %q", name, at, found, want)
			}
		}
	}
	q := state.Query{Participant: state.Participant(r.M, b)}
	if !q.Matches(&state.Record{From: a, Time: time.Unix(1, 0)}) || q.Matches(&state.Record{From: a, Time: time.Unix(1<<33, 0)}) {
		t.Error("a record of an earlier release is not matched by its time")
	}
}

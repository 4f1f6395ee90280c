package user_test

import (
	"testing"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

func clusterAt(t *testing.T, version log.ClusterVersion) *fsmtest.Rig {
	r := fsmtest.New(t, cluster.Module(), config.Module(user.DomainInUse), user.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Version: version, Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("x.test"))
	return r
}

func renameFully(r *fsmtest.Rig, from, to string) {
	r.Must(user.RenamedEntry(user.Rename{From: from, To: to, Index: r.Must(user.RenameEntry(from, to)).Index}))
}

func TestPreviousHolder(t *testing.T) {
	const a, b, c = "a@x.test", "b@x.test", "c@x.test"
	r := clusterAt(t, user.SinceAccountIDs)
	want := func(name, renamedTo string, found bool) {
		t.Helper()
		if to, ok := user.PreviousHolder(r.M, name); to != renamedTo || ok != found {
			t.Errorf("%s: %q, %v; want %q, %v", name, to, ok, renamedTo, found)
		}
	}
	r.Must(user.CreateEntry(user.User{Name: a}))
	first, _ := user.Get(r.M, a)
	want(a, "", false)
	renameFully(r, a, b)
	renameFully(r, b, a)
	want(a, "", false)
	renameFully(r, a, c)
	want(a, c, true)
	want(b, c, true)
	r.Must(user.CreateEntry(user.User{Name: a}))
	want(a, c, true)
	renamed, _ := user.Get(r.M, c)
	if second, _ := user.Get(r.M, a); renamed.ID() != first.ID() || second.ID() == first.ID() {
		t.Errorf("IDs: first %x, renamed %x, successor %x", first.ID(), renamed.ID(), second.ID())
	}
	r.Must(user.EraseEntry(c))
	want(a, "", true)
	r.Verify()
}

// TestUnlistedHolderIsRenamed: a peer deletes an account, reuses its JID and renames the new account before listing it.
func TestUnlistedHolderIsRenamed(t *testing.T) {
	const reused, local = "a@x.test", "local@x.test"
	for _, to := range []string{"free@x.test", local} {
		r := clusterAt(t, user.SinceAccountIDs)
		r.Must(user.CreateEntry(user.User{Name: local}), user.RemoteRenamesEntry("peer", []user.RemoteRename{{Position: 1, From: reused}}))
		alias := user.Alias(reused, user.VacatedBy(r.M, reused))
		r.Must(user.RemoteRenamesEntry("peer", []user.RemoteRename{{Position: 2, From: reused, To: to}}))
		if got := user.Destination(r.M, reused); got != alias {
			t.Errorf("after the rename to %s, the deleted account's messages go to %s", to, got)
		}
	}
}

// TestVersion6IgnoresNewFields: nodes of release 1.6 must compute the same rows.
func TestVersion6IgnoresNewFields(t *testing.T) {
	r := clusterAt(t, 6)
	r.Must(user.CreateEntry(user.User{Name: "a@x.test", Email: "a@mail.test", EmailOrigin: user.EmailUnverified, Directory: user.Directory{ID: "1"}}),
		user.UpdateEntry("a@x.test", user.Update{Email: new("b@mail.test"), EmailOrigin: user.EmailUnverified}))
	renameFully(r, "a@x.test", "b@x.test")
	u, _ := user.Get(r.M, "b@x.test")
	if _, found := user.PreviousHolder(r.M, "a@x.test"); found || u.LoginEmail() != "b@mail.test" || u.Directory.ID != "" {
		t.Errorf("history: %v, account: %+v", found, u)
	}
}

// TestHolderOfVersion6IsEvicted: its correspondents' archives still name it.
func TestHolderOfVersion6IsEvicted(t *testing.T) {
	const name = "a@x.test"
	r := clusterAt(t, 6)
	r.Must(user.CreateEntry(user.User{Name: name}))
	r.Must(user.PurgedEntry(user.Tombstone{Name: name, Index: r.Must(user.EraseEntry(name)).Index}))
	r.Must(cluster.VersionEntry(7))
	r.Must(user.CreateEntry(user.User{Name: name}), user.CreateEntry(user.User{Name: "b@x.test"}))
	if pending := user.PendingRenames(r.M); len(pending) != 1 || pending[0].From != name || !user.IsAlias(pending[0].To) {
		t.Errorf("pending: %+v", pending)
	}
}

// TestVersion6TakesAnAliasForAJID: a peer at cluster version 7 reports aliases, and nodes of release 1.6 must compute the same rows.
func TestVersion6TakesAnAliasForAJID(t *testing.T) {
	const alias = "a#deleted-7f3a09c1@x.test"
	r := clusterAt(t, 6)
	r.Must(user.RemoteRenamesEntry("peer", []user.RemoteRename{{Position: 1, From: alias}}))
	if user.QueueCutoff(r.M, alias).IsZero() {
		t.Error("no handover is recorded")
	}
}

package modules_test

import (
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/modules"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/log"
)

// TestDeletedUsersAreGone: whatever any feature has written about a user is gone
// when the user is deleted, so that a later one of the same name finds nothing
// of it. The golden script has an entry of every kind, so a new feature is
// covered by the entry that it must add there.
func TestDeletedUsersAreGone(t *testing.T) {
	r := fsmtest.New(t, modules.Control()...)
	removals := []log.Kind{log.RosterRemove, log.BlockRemove, log.RoomDestroy, log.UserDelete, log.NodeRemove, log.NodeDown, log.DomainRemove, log.GroupRemove}
	for _, l := range script() {
		if l.entry.Kind == log.ClusterVersionSet { // the node that the script removes is here, and must know the version
			r.Apply(cluster.StartEntry(1, "muster 0.1", log.NewestVersion))
		}
		if !slices.Contains(removals, l.entry.Kind) {
			r.Apply(l.entry) // some depend on what was left out
		}
	}
	records := []string{"audit.notes", "files.trail"} // of who did what: they have a time of their own
	gone := alice.String()
	about := func() map[string]string { // table → key of a row that names the user
		out := map[string]string{}
		for k, v := range r.Store.Rows() {
			table, key, _ := strings.Cut(k, "\x00")
			if k[0] != '!' && !slices.Contains(records, table) && (strings.Contains(key, gone) || strings.Contains(v, gone)) {
				out[table] = key
			}
		}
		return out
	}
	before := about()
	for _, m := range modules.Control() {
		named := false
		for _, table := range m.Tables {
			named = named || before[table.Name()] != ""
		}
		if m.UserDeleted != nil && !named {
			t.Errorf("the golden script writes nothing of %s about %s: let it, so that this test means something", m.Name, gone)
		}
	}
	r.Must(user.CreateEntry(user.User{Name: "zoe@" + alice.Domain, IM: true, Admin: true})) // the last administrator stays
	r.Must(user.PurgedEntry(user.Tombstone{Name: gone, Index: r.Must(user.DeleteEntry(gone)).Index}))
	for table, key := range about() {
		t.Errorf("%s still has %q", table, key)
	}
	r.Verify()
}

package goldentest

import (
	"slices"

	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
)

var (
	// endedByRename lists the tables in which renaming a user deletes the user's rows instead of moving them. They hold
	// credentials, notifications that were already sent, and planned renames.
	endedByRename = []string{"token.clients", "roles.tokens", "push.services", "pubsub.retracted", "config.history", "pws.sessions", "pws.subscriptions",
		"sso.sessions", "sso.subjects", "sso.expiries", "scheme.planned", "scheme.skipped", "peering.duplicates", "sipfederation.dialogs"}
	// removalTables lists the tables that may still contain a renamed user's old JID. They record that the JID was
	// removed from a roster, so that clients can be notified, or an identifier that the account retains.
	removalTables = []string{"roster.removed", "scheme.user-ids"}
)

// presentRows is ownRows without the removalTables.
func presentRows(r *fsmtest.Rig, name string) map[string]int {
	rows := ownRows(r, name)
	for _, table := range removalTables {
		delete(rows, table)
	}
	return rows
}

// CheckRename renames the test user Alice. It fails the test for each table that still contains her old JID or has lost
// any of her rows.
func CheckRename(r *fsmtest.Rig) {
	r.TB.Helper()
	from, to := Alice.String(), "alicia@"+Alice.Domain
	no := ""
	r.Must(user.UpdateEntry(from, user.Update{Email: &no})) // clear the email address, which may equal the JID but is not renamed
	Settle(r)
	before := presentRows(r, from)
	r.Must(user.RenameEntry(from, to))
	Settle(r)
	for table := range presentRows(r, from) {
		r.TB.Errorf("%s still names %s after the rename", table, from)
	}
	after := presentRows(r, to)
	for table, n := range before {
		if after[table] < n && !slices.Contains(endedByRename, table) {
			r.TB.Errorf("%s has %d of %d rows after a rename: move them in the module's UserRenamed", table, after[table], n)
		}
	}
	r.Verify()
}

// endedByDeletion lists the further tables whose rows a restore does not bring back: credentials, and copies that a
// synchronization repeats.
var endedByDeletion = []string{"bots.credentials", "bots.jids", "sync.lines", "sync.reach"}

// CheckRestore deletes Alice reversibly. It fails the test for each table that names her meanwhile, has lost rows after
// a restore, or has her alias after her erasure.
func CheckRestore(r *fsmtest.Rig) {
	r.TB.Helper()
	name, no := Alice.String(), ""
	r.Must(user.CreateEntry(user.User{Name: "zoe@" + Alice.Domain, IM: true, Admin: true}), user.UpdateEntry(name, user.Update{Email: &no}),
		config.SetEntry(user.DeletedRetention.Name(), "1h", 0))
	before := presentRows(r, name)
	remove := func() (alias string) {
		r.Must(user.DeleteEntry(r.M, name))
		Settle(r)
		return user.DeletedWith(r.M, name)[0].Alias
	}
	alias := remove()
	for table := range presentRows(r, name) {
		if table != user.DeletedTable.Name() && table != "user.kept" {
			r.TB.Errorf("%s still names %s after the deletion", table, name)
		}
	}
	r.Must(user.RestoreEntry(alias, ""))
	Settle(r)
	after := presentRows(r, name)
	for table, n := range before {
		if after[table] < n && !slices.Contains(endedByRename, table) && !slices.Contains(endedByDeletion, table) {
			r.TB.Errorf("%s has %d of %d rows after a restore: see the module's UserRetained and UserRestored", table, after[table], n)
		}
	}
	for table := range presentRows(r, alias) {
		r.TB.Errorf("%s still has the alias after a restore", table)
	}
	r.Must(user.EraseEntry(remove()))
	Settle(r)
	for table := range rowsNaming(r, alias, fsm.WithAccount) {
		r.TB.Errorf("%s still has the alias after its erasure", table)
	}
	r.Verify()
}

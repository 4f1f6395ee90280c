package goldentest

import (
	"slices"
	"strings"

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
	removalTables = []string{"roster.removed", "scheme.user-ids", "archive.occupant-seeds"}
)

// rowsNaming returns, for each table, the number of rows that contain the given JID.
func rowsNaming(r *fsmtest.Rig, name string) map[string]int {
	rows := map[string]int{}
	for k, v := range r.Store.Rows() {
		table, key, _ := strings.Cut(k, "\x00")
		if k[0] != '!' && !slices.Contains(auditTables, table) && !slices.Contains(peerTables, table) && !slices.Contains(removalTables, table) && (strings.Contains(key, name) || strings.Contains(v, name)) {
			rows[table]++
		}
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
	before := rowsNaming(r, from)
	index := r.Must(user.RenameEntry(from, to)).Index
	r.Must(user.RenamedEntry(user.Rename{From: from, To: to, Index: index}))
	for table := range rowsNaming(r, from) {
		r.TB.Errorf("%s still names %s after the rename", table, from)
	}
	after := rowsNaming(r, to)
	for table, n := range before {
		if after[table] < n && !slices.Contains(endedByRename, table) {
			r.TB.Errorf("%s has %d of %d rows after a rename: move them in the module's UserRenamed", table, after[table], n)
		}
	}
	r.Verify()
}

// Package deletiontest lists, for tests, the code paths by which messages, records and files are deleted.
//
// Callers: the table tests in cmd/internal/scenarios and feature/compliance/postgres, which fail for a path without a row, and
// internal/tidy, which fails for a function that deletes or asks a Guard and is not listed here.
//
// Invariants: every path has a row in the table test of its store. docs/operator/retention.md describes the paths.
package deletiontest

import (
	"slices"
	"strings"
	"testing"
)

// Store is where a path deletes.
type Store string

// The stores.
const (
	Nodes    Store = "nodes" // and the bucket
	Database Store = "PostgreSQL"
)

// Path is a way of deleting.
type Path struct {
	Store     Store
	Name      string // of its row
	Functions string // that decide or delete, as FILE:NAME below feature/
}

// Paths returns all paths.
func Paths() []Path {
	const (
		records = "compliance/maintenance.go:expire compliance/maintenance.go:next"
		purge   = "messaging/message/tombstones.go:purgeOwner"
		discard = "compliance/postgres/deletions.go:newDeleter compliance/postgres/deletions.go:discard"
		sweep   = "compliance/postgres/retention.go:maintain compliance/postgres/retention.go:step compliance/postgres/deletions.go:unrecord " + discard
	)
	return []Path{
		{Nodes, "archive.max_age", "messaging/message/retention.go:trimAge messaging/message/retention.go:trimPast messaging/message/retention.go:trim messaging/acknowledgements/acknowledgements.go:endedRequests"},
		{Nodes, "archive.max_bytes", "messaging/message/retention.go:trimSize messaging/message/retention.go:trimOldest messaging/message/retention.go:keeps"},
		{Nodes, "compliance.retention", records},
		{Nodes, "domain:example.com", records},
		{Nodes, "members:Interns", records},
		{Nodes, "deleting all users", purge},
		{Nodes, "the end of account.deleted_retention", "identity/account/deleted.go:protection " + purge},
		{Nodes, "importing over deleted users", purge},
		{Nodes, "moving all users to a peer", "peering/move/protection.go:checkProtection " + purge},
		{Nodes, "destroying all rooms", "messaging/rooms/destroy.go:purge messaging/rooms/destroy.go:sweep messaging/rooms/group_chats.go:expired"},
		{Nodes, "erasing the askers of a duty", "messaging/rooms/ownerless.go:keepsConversation records/ownerless/ownerless.go:Accounts"},
		{Nodes, "erasing the messages of all files", "filetransfer/files/erased_messages.go:step"},
		{Nodes, "files.expiry", "filetransfer/files/deletion.go:expire filetransfer/files/deletion.go:newDeletion filetransfer/files/deletion.go:add filetransfer/files/deletion.go:decide filetransfer/files/deletion.go:commit filetransfer/files/peer_claims.go:answerClaims"},
		{Nodes, "deleting all files", "filetransfer/files/operations.go:opDelete"},
		{Nodes, "the end of a quarantine", "filetransfer/files/content_scan.go:dropRefused"},
		{Nodes, "orphans on disk", "filetransfer/files/repair.go:expireOrphans filetransfer/files/deletion.go:keptCopies"},
		{Nodes, "the bucket sweep", "filetransfer/files/bucket.go:sweepOnce filetransfer/files/bucket.go:strayObjects"},
		{Database, "archive.max_age", sweep},
		{Database, "compliance.retention", sweep},
		{Database, "deleting all users", discard},
		{Database, "postgresql.local_retention", "compliance/postgres/offload.go:offload"},
	}
}

// Listed reports whether a function belongs to a path.
func Listed(function string) bool {
	return slices.ContainsFunc(Paths(), func(p Path) bool { return slices.Contains(strings.Fields(p.Functions), function) })
}

// RequireRows fails a test whose table lacks a path of a store.
func RequireRows(t testing.TB, store Store, rows []string) {
	t.Helper()
	for _, p := range Paths() {
		if p.Store == store && !slices.Contains(rows, p.Name) {
			t.Errorf("the deletion path %q has no row", p.Name)
		}
	}
}

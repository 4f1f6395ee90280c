// Package deletiontest is the list of the ways in which messages, records and files are deleted.
//
// Callers: the table tests in cmd/internal/scenarios and feature/postgres, which fail for a path without a row, and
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
		records = "compliance/maintain.go:expire compliance/maintain.go:next"
		purge   = "message/retention.go:purge message/tombstones.go:purgeTombstone message/tombstones.go:purgeOwner"
		sweep   = "postgres/retention.go:maintain postgres/retention.go:step postgres/edits.go:queueUnreferenced"
	)
	return []Path{
		{Nodes, "archive.max_age", "message/retention.go:trimAge message/retention.go:trimPast message/retention.go:trim"},
		{Nodes, "archive.max_bytes", "message/retention.go:trimSize message/retention.go:trimOldest message/retention.go:keeps"},
		{Nodes, "compliance.retention", records},
		{Nodes, "domain:example.com", records},
		{Nodes, "members:Interns", records},
		{Nodes, "deleting all users", purge},
		{Nodes, "importing over deleted users", "transfer/history.go:afresh"},
		{Nodes, "moving all users to a peer", "peering/move/operations.go:start " + purge},
		{Nodes, "destroying all rooms", "rooms/destroy.go:purge rooms/destroy.go:sweep"},
		{Nodes, "files.expiry", "files/deletion.go:expire files/deletion.go:newDeletion files/deletion.go:add files/deletion.go:decide files/deletion.go:commit files/claims.go:answerClaims"},
		{Nodes, "deleting all files", "files/operations.go:opDelete"},
		{Nodes, "the end of a quarantine", "files/check.go:overdue"},
		{Nodes, "orphans on disk", "files/repair.go:expireOrphans files/deletion.go:keptCopies"},
		{Nodes, "the bucket sweep", "files/bucket.go:sweepOnce"},
		{Database, "archive.max_age", sweep},
		{Database, "compliance.retention", sweep},
		{Database, "deleting all users", "postgres/edits.go:applyEdits"},
		{Database, "postgresql.local_retention", "postgres/offload.go:offload"},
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

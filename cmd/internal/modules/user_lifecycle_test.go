package modules_test

import (
	"slices"
	"testing"

	"muster/cmd/internal/modules"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
	"muster/log"
)

// TestDeletedUsersAreGone: with all modules in one state machine, deleting a user deletes every row that
// names the user, so that a later user of that name finds none. goldentest.Control checks each feature alone.
func TestDeletedUsersAreGone(t *testing.T) {
	goldentest.CheckDeletion(withAllRows(t, log.ComplianceHold, log.HoldAdopt)) // a legal hold retains files: see TestLegalHoldCoversFiles
}

// TestRenamedUsersKeepEverything fails for a table that ignores renames.
func TestRenamedUsersKeepEverything(t *testing.T) { goldentest.CheckRename(withAllRows(t)) }

// TestRestoredUsersKeepEverything fails for a table that ignores reversible deletions.
func TestRestoredUsersKeepEverything(t *testing.T) {
	goldentest.CheckRestore(withAllRows(t, log.ComplianceHold, log.HoldAdopt, log.UserRestore))
}

// withAllRows returns a state machine with all modules and the rows of all golden entries, except those of some kinds.
func withAllRows(t *testing.T, except ...log.Kind) *fsmtest.Rig {
	r := fsmtest.New(t, modules.Control()...)
	removals := []log.Kind{log.RosterRemove, log.BlockRemove, log.RoomDestroy, log.FileRemove, log.UserDelete, log.NodeRemove, log.NodeDown, log.DomainRemove, log.GroupRemove}
	var entries []*log.Entry
	for _, s := range script() {
		entries = append(entries, s.Entry)
	}
	for _, e := range append(entries, featureEntries(t, log.Control)...) {
		if e.Kind == log.ClusterVersionSet { // the node that the script removes is here, and must know the version
			r.Apply(cluster.StartEntry(1, "muster 0.1", log.NewestVersion))
		}
		if !slices.Contains(removals, e.Kind) && !slices.Contains(except, e.Kind) {
			r.Apply(e) // some depend on what was left out
		}
	}
	return r
}

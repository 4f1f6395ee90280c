// Package state stores the counts of the bulk-deletion guard of LDAP user synchronization.
//
// Callers: the directory feature proposes and reads.
package state

import (
	"slices"
	"time"

	"muster/feature/identity/directory/state/directorypb"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/log"
)

// MaxLossWindow is how long suspensions are counted for the bulk-deletion guard.
const MaxLossWindow = 30 * 24 * time.Hour

// The counts are one row of a table of the groups module.
var losses = groups.Revisions.As[string, *directorypb.LossesRow]()

const lossesKey = "losses"

// Module returns the module of LDAP user synchronization.
func Module() fsm.Module {
	return fsm.Module{Name: "feature/identity/directory/state", Handlers: map[log.Kind]fsm.Handler{log.DirectoryLosses: fsm.Handle(recordLosses)}}
}

// LossesEntry records how many users who are missing from LDAP were just suspended, and how many await confirmation.
// A confirmation restarts the count.
func LossesEntry(suspended, held int, confirmed bool) *log.Entry {
	return log.New(log.DirectoryLosses, &directorypb.RecordLosses{Suspended: uint32(suspended), Held: uint32(held), Confirmed: confirmed})
}

// Losses returns how many users were suspended without confirmation after a time, and how many await confirmation.
func Losses(r fsm.Reader, after time.Time) (recent, held int) {
	row := losses.Value(r, lossesKey)
	for _, s := range row.Recent {
		if s.Time > after.UnixNano() {
			recent += int(s.Users)
		}
	}
	return recent, int(row.Held)
}

func recordLosses(tx *fsm.Tx, body *directorypb.RecordLosses) error {
	row := losses.Value(tx, lossesKey)
	row.Held = body.Held
	if body.Suspended > 0 {
		row.Recent = append(row.Recent, &directorypb.Suspension{Time: tx.Time().UnixNano(), Users: body.Suspended})
	}
	oldest := tx.Time().Add(-MaxLossWindow).UnixNano()
	row.Recent = slices.DeleteFunc(row.Recent, func(s *directorypb.Suspension) bool { return body.Confirmed || s.Time < oldest })
	losses.Put(tx, lossesKey, row)
	return nil
}

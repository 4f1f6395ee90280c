package user

import (
	"time"

	"muster/fsm"
	"muster/fsm/user/userpb"
)

var creationAhead = fsm.RedateObstacle("user-creation", "a user's creation is dated in the future (%s)")

// refuseRedate refuses if an account began or ended after now. These times tell the holders of a JID apart, also at peer
// clusters and in PostgreSQL, so they can neither change nor stay ahead of new messages.
func refuseRedate(tx *fsm.Tx, now time.Time) (bool, error) {
	limit := now.UnixNano()
	for name, row := range Table.All(tx) {
		if row.Created > limit {
			return false, tx.CannotRedate(creationAhead, name)
		}
	}

	if Tick(tx) > uint64(limit) ||
		RenameTable.Range(tx).Any(func(r *userpb.Rename) bool { return r.Time > limit }) ||
		releases.Range(tx).Any(func(r *userpb.Release) bool { return r.Settled > limit }) ||
		HandoverTable.Range(tx).Any(func(h handover) bool { return h.At > limit }) {
		return false, tx.CannotRedate(HolderChangeAhead)
	}
	return false, nil
}

// HolderChangeAhead is a cause for fsm.Tx.CannotRedate.
var HolderChangeAhead = fsm.RedateObstacle("holder-change", "a user's rename, deletion or move is dated in the future")

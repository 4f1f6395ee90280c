package user

import (
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/user/userpb"
)

var creationAhead = fsm.RedateObstacle("user-creation", "a user's creation is dated in the future (%s)")

// refuseRedate refuses if an account began or ended after now. These times tell the holders of a JID apart, also at peer
// clusters and in PostgreSQL, so they can neither change nor stay ahead of new messages.
func refuseRedate(tx *fsm.Tx, now time.Time) (bool, error) {
	limit := now.UnixNano()
	handedOver := func(name []byte) bool { at, _ := handoverOf(tx, string(name)); return at > limit }
	var newer string
	tx.Scan(Table, nil, nil, func(name, v []byte) bool {
		var row userpb.UserRow
		if fsm.Decode(Table, v, &row); row.Created > limit {
			newer = string(name)
		}
		return newer == ""
	})
	switch {
	case newer != "":
		return false, tx.CannotRedate(creationAhead, newer)
	case Tick(tx) > uint64(limit),
		fsm.AnyRow(tx, RenameTable, func(r *userpb.Rename) bool { return r.Time > limit }),
		fsm.AnyRow(tx, releases, func(r *userpb.Release) bool { return r.Settled > limit }),
		slices.ContainsFunc(fsm.Keys(tx, HandoverTable, nil), handedOver):
		return false, tx.CannotRedate(HolderChangeAhead)
	}
	return false, nil
}

// HolderChangeAhead is a cause for fsm.Tx.CannotRedate.
var HolderChangeAhead = fsm.RedateObstacle("holder-change", "a user's rename, deletion or move is dated in the future")

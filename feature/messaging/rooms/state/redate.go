package state

import (
	"time"

	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/fsm/cluster"
)

func redate(tx *fsm.Tx, now time.Time) (bool, error) {
	Rooms.Range(tx).Update(tx, func(row *roomspb.RoomRow) bool {
		// Anonymous messages must stay before the disclosure, and another node's clock may have re-dated them.
		disclosed := fsm.Lower(now.Add(cluster.ClockTolerance).UnixNano(), &row.Disclosed)
		return fsm.Lower(now.UnixNano(), &row.Created) || disclosed
	})
	return false, nil
}

package state

import (
	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/internal/fault"
)

// OwningGroup is the user group that a room belongs to. Such a room needs no owner.
type OwningGroup = roomspb.OwningGroup

var errNoGroupRoom = fault.Declare("room.not-of-group", fault.Conflict, "the room was deleted or belongs to another user group")

// setOwningGroup ties a new room to a group, or passes on what has become of the group. Giving a closed room any
// group by hand makes it an ordinary room.
func setOwningGroup(tx *fsm.Tx, row *roomspb.RoomRow, body *roomspb.Set) error {
	group, old := body.OwningGroup, row.OwningGroup
	if group == nil {
		if body.AddGroup != "" && old.GetClosed() {
			row.OwningGroup = nil
		}
		return nil
	}

	same := old != nil && old.Id == group.Id && old.Created == group.Created
	if !same && !body.Create {
		return errNoGroupRoom.New(body.Room)
	}

	if group.Name != old.GetName() {
		row.Config.Name = group.Name
	}
	row.OwningGroup = group
	if group.Closed {
		removeGroup(tx, body.Room, group.Id)
	} else {
		addGroup(tx, body.Room, group.Id)
	}
	return nil
}

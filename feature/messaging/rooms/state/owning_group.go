package state

import (
	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/internal/fault"
)

// OwningGroup is the user group that a room belongs to. Such a room needs no owner.
type OwningGroup = roomspb.OwningGroup

var errNoGroupRoom = fault.Declare("room.not-of-group", fault.Conflict, "the room was deleted or belongs to another user group")

// setOwningGroup ties a new room to a group, or passes on what has become of the group.
func setOwningGroup(tx *fsm.Tx, row *roomspb.RoomRow, body *roomspb.Set) error {
	group, old := body.OwningGroup, row.OwningGroup
	if group == nil {
		if body.AddGroup != "" && old != nil {
			groupAddedByHand(tx, row, body)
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
		addOwningGroup(tx, body.Room, group)
	}
	return nil
}

// groupAddedByHand makes a room ordinary that is closed, or is about to be because its group was deleted.
func groupAddedByHand(tx *fsm.Tx, row *roomspb.RoomRow, body *roomspb.Set) {
	own := row.OwningGroup
	if !own.Closed && isIncarnation(tx, own.Id, own.Created) {
		if body.AddGroup == own.Id {
			addOwningGroup(tx, body.Room, own)
		}
		return
	}

	row.OwningGroup = nil
	if body.AddGroup != own.Id {
		removeGroup(tx, body.Room, own.Id)
	}
}

func addOwningGroup(tx *fsm.Tx, room string, group *OwningGroup) {
	addGroup(tx, room, group.Id)
	if group.Created != 0 {
		key := MemberGroupKey{room, group.Id}
		MemberGroups.Put(tx, key, groupRow{group.Created, MemberGroups.Value(tx, key).use})
	}
}

func isIncarnation(r fsm.Reader, id string, created uint64) bool {
	return groups.Incarnation(r, groups.Group{ID: id}) == created
}

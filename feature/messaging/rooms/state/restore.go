package state

import (
	"slices"

	groups "muster/feature/identity/groups/state"
	duties "muster/feature/messaging/duties/state"
	"muster/fsm"
	"muster/internal/jid"
)

// laterRemoval is fsm.Module.Revoked.
func laterRemoval(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	switch c.Table {
	case MemberGroups:
		return laterGroupRemoval(h, c)
	case groups.Members:
		return laterMemberRemoval(h, c)
	}
	return none
}

// laterGroupRemoval keeps a group out of a room from which it was later removed, unless it was also added again.
func laterGroupRemoval(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	key := MemberGroups.KeyOf(c)
	room, id := key.Room, key.Group
	restored := MemberGroups.Has(h.Restored, key)
	exists := Rooms.Has(h.Later, room) // the destruction of a whole room is undone
	if !restored || !exists || groups.IsHolders(id) || c.Before != nil && c.After != nil {
		return none
	}

	name := id
	if g, ok := groups.Get(h.Restored, id); ok {
		name = g.Name
	}
	if MemberGroups.Has(h.Later, key) {
		return fsm.Revokes(room, "the group "+name+" was added to the room again",
			SetEntry(Change{Room: jid.MustParse(room), AddGroup: id}))
	}
	return fsm.Revokes(room, "the group "+name+" was removed from the room",
		SetEntry(Change{Room: jid.MustParse(room), RemoveGroup: id}))
}

// laterMemberRemoval keeps the users out of a room who later left one of its groups. They stay in the
// group as restricted members, because the restored state may have them behind its ethical walls.
func laterMemberRemoval(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	id, later, changesRights := groups.DecodeMember(c)
	name := h.JID(later)
	if !changesRights || groups.IsHolders(id) || !groups.Grants(h.Restored, id, name) || !grantsRooms(h.Restored, id) {
		return none
	}
	g, exists := groups.Get(h.Later, id)
	if !exists { // the deletion of a whole group is undone
		return none
	}

	m, _ := groups.MemberOf(h.Restored, id, name)
	m.Restricted = !groups.Grants(h.Later, id, later)
	entry := groups.Update{ID: id, Put: []groups.Member{m}}.Entry()
	switch {
	case m.Restricted:
		return fsm.Revokes(name, "the user left the group "+g.Name+", which is a member of MUC rooms", entry)
	case name != later: // the row may only have followed a rename
		return fsm.Revokes("", "", entry)
	}
	return fsm.Revokes(name, "the user joined the group "+g.Name+" again", entry)
}

// grantsRooms reports whether a group is a member of a room, or may hold a duty and thus read its conversations.
func grantsRooms(r fsm.Reader, id string) bool {
	return len(WithGroup(r, id)) > 0 || slices.ContainsFunc(duties.All(r), func(d duties.Duty) bool { return d.Group == id })
}

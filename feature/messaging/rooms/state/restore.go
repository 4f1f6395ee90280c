package state

import (
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
)

// laterRemoval is fsm.Module.Revoked. It keeps the users out of a room who later left one of its groups. They stay in the
// group as restricted members, because the restored state may have them behind its ethical walls.
func laterRemoval(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	if c.Table != groups.Members {
		return none
	}
	id, later, changesRights := groups.DecodeMember(c)
	name := h.JID(later)
	if !changesRights || !groups.Grants(h.Restored, id, name) || len(WithGroup(h.Restored, id)) == 0 {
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

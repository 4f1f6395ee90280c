package state

import (
	"muster/fsm"
	"muster/internal/operation"
)

// laterRevocation is fsm.Module.Revoked. It covers the roles that groups grant.
func laterRevocation(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	switch c.Table {
	case Groups:
		later, _ := Groups.After(c)
		if g, _ := Get(h.Restored, Groups.KeyOf(c)); g.Role != "" && g.Role != operation.Role(later.Role) {
			return fsm.Revokes(g.Name, "the group lost the role "+string(g.Role), Update{ID: g.ID, Role: new(operation.Role)}.Entry())
		}
	case Members:
		id, later, changesRights := DecodeMember(c)
		g, _ := Get(h.Restored, id)
		name := h.JID(later)
		if changesRights && g.Role != "" && name != "" && Grants(h.Restored, id, name) && !Grants(h.Later, id, later) {
			return fsm.Revokes(name, "the user left the group "+g.Name+", which has the role "+string(g.Role),
				Update{ID: id, Put: []Member{{JID: name, Restricted: true}}}.Entry())
		}
	}
	return none
}

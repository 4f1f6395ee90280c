package groups

import (
	"slices"

	compliance "muster/feature/compliance/state"
	blocking "muster/feature/contacts/blocking/state"
	"muster/feature/identity/groups/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm"
)

// Kinds of uses.
const (
	byWall = "ethical wall"
	byRule = "retention rule"
	byHold = "legal hold"
	byRoom = "room"
	byRole = "role"
	byMUC  = "room creation"
)

// use is something that names a group.
type use struct{ kind, name string }

func (u use) String() string {
	if u.name == "" {
		return u.kind
	}
	return u.kind + " " + u.name
}

// confidential reports whether only compliance officers and administrators may know of the use.
func (u use) confidential() bool { return u.kind == byWall || u.kind == byRule || u.kind == byHold }

// uses has the uses of each group, by ID.
type uses map[string][]use

func (all uses) add(id string, u use) { all[id] = append(all[id], u) }

// wallUses returns the uses by the walls of this cluster and of its peers.
func wallUses(r fsm.Reader) uses {
	all := uses{}
	for _, cluster := range append([]blocking.PeerCopy{{Walls: blocking.AllWalls(r)}}, blocking.PeerCopies(r)...) {
		for _, wall := range cluster.Walls {
			if cluster.ID != "" {
				wall.Name += " (" + cluster.Name + ")"
			}
			for _, p := range slices.Concat(wall.Sides[0], wall.Sides[1]) {
				if p.Kind == blocking.LDAPGroup || p.Kind == blocking.LocalGroup && cluster.ID == "" {
					all.add(p.GroupID(), use{byWall, wall.Name})
				}
			}
		}
	}
	return all
}

// usesOf returns all uses. Roles and room creation are listed for the given groups.
func usesOf(r fsm.Reader, groups []state.Group) uses {
	all := wallUses(r)
	for _, rule := range compliance.Rules(r) {
		if rule.Scope == compliance.Group {
			all.add(rule.Name, use{kind: byRule})
		}
	}
	for _, hold := range compliance.Holds(r) {
		for _, id := range hold.Groups {
			all.add(id, use{byHold, hold.Name})
		}
	}
	rooms.EachGroup(r, func(id, room string) { all.add(id, use{byRoom, room}) })
	for _, g := range groups {
		if g.Role != "" {
			all.add(g.ID, use{byRole, string(g.Role)})
		}
		if g.CreatesRooms {
			all.add(g.ID, use{kind: byMUC})
		}
	}
	return all
}

func (all uses) has(id, kind string) bool {
	return slices.ContainsFunc(all[id], func(u use) bool { return u.kind == kind })
}

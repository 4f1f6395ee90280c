package groups

import (
	"slices"

	"muster/feature/identity/groups/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
)

// Kinds of uses.
const (
	byWall = "ethical wall"
	byRule = "retention rule"
	byHold = "legal hold"
	byRoom = "room"
	byDuty = "duty"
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

// References calls fn for each reference to a group, with the group's ID and the name of what refers to it.
type References func(r fsm.Reader, fn func(id, name string))

// wallUses returns the uses by the walls of this cluster and of its peers.
func (f *Feature) wallUses(r fsm.Reader) uses {
	all := uses{}
	f.walls(r, func(id, wall string) { all.add(id, use{byWall, wall}) })
	return all
}

// usesOf returns all uses. Roles and room creation are listed for the given groups.
func (f *Feature) usesOf(r fsm.Reader, groups []state.Group) uses {
	all := f.wallUses(r)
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
	f.rooms(r, func(id, room string) { all.add(id, use{byRoom, room}) })
	f.duties(r, func(id, duty string) { all.add(id, use{byDuty, duty}) })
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

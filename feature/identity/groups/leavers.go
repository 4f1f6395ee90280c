package groups

import (
	"cmp"
	"fmt"
	"slices"

	"muster/feature/identity/groups/state"
	"muster/fsm/user"
	"muster/internal/model/person"
)

// problem is why a group's stored members may be wrong. The text is only for administrators.
type problem struct {
	doubt state.Doubt
	text  string
}

func (p problem) and(other problem) problem {
	return problem{max(p.doubt, other.doubt), cmp.Or(p.text, other.text)}
}

func emptied(name string) problem { return problem{state.Depleted, textEmptied.Text(name)} }

func reportedProblem(g person.Group) problem {
	switch {
	case g.Unread || g.Partial:
		return problem{state.Withheld, g.Problem}
	case g.Problem != "":
		return problem{state.SomeMembers, g.Problem}
	}
	return problem{}
}

func (c *comparison) isStored(p problem, g state.Group) bool {
	return g.Problem == p.text && g.Doubt == p.doubt
}

// leave removes or restricts the members whom the source no longer lists, and returns the group's problem.
func (c *comparison) leave(old state.Group, g person.Group, leavers []state.Member) problem {
	found := reportedProblem(g)
	if len(leavers) == 0 {
		return found
	}

	closed := c.failsClosed(g.ID) && !c.confirmed
	a := c.absences(old, g, leavers)
	u, lost := state.Update{ID: g.ID}, 0
	var presumed []string
	for _, m := range leavers {
		if m.Presumed() {
			presumed = append(presumed, m.JID)
			continue
		}
		if a.others[m.Entry] && !user.Exists(c.r, m.JID) && c.hasAccount(m.JID) {
			continue // the source still lists the user, who is outside this cluster's scope since moving to a peer
		}

		stays := false
		if closed {
			p := a.problemOf(m)
			found = found.and(p)
			stays = p.doubt != state.NoDoubt || a.unseen[m.JID]
		}
		if !stays {
			u.Remove = append(u.Remove, m.JID)
		}
		switch {
		case m.Restricted:
		case stays:
			m.Restricted = true
			u.Put = append(u.Put, m)
		default:
			lost++
		}
	}

	if !closed || !found.doubt.HidesNewcomers() {
		u.Remove = append(u.Remove, presumed...)
	}
	if lost > 0 {
		c.shrinking = append(c.shrinking, g.ID)
	}
	c.remove(u, lost)
	return found
}

// absences has what explains why members are missing from a group.
type absences struct {
	g        person.Group
	before   state.Doubt     // NoDoubt once all users have returned
	others   map[uint64]bool // see person.Group.Others
	unseen   map[string]bool // see person.Group.Unseen
	branches map[string]bool // those that list a member
}

// branchOf identifies the nested or primary group that leads to a member.
func branchOf(path []string, primary bool) string { return fmt.Sprintf("%q %t", path, primary) }

func (c *comparison) absences(old state.Group, g person.Group, leavers []state.Member) absences {
	a := absences{g, old.Doubt, map[uint64]bool{}, map[string]bool{}, map[string]bool{branchOf(nil, false): true}}
	for _, entry := range g.Others {
		a.others[entry] = entry != 0
	}
	for _, who := range g.Unseen {
		a.unseen[who.String()] = c.hasAccount(who.String())
	}
	for _, m := range g.Members {
		a.branches[branchOf(m.Path, m.Primary)] = true
	}

	missed := func(m state.Member) bool { return a.awaits(m) && c.hasAccount(m.JID) && !a.unseen[m.JID] }
	if !slices.ContainsFunc(leavers, missed) {
		a.before = state.NoDoubt
	}
	return a
}

// awaits reports whether a member went missing with the group's earlier problem. The return of others says nothing
// about it, because the group may be half refilled.
func (a absences) awaits(m state.Member) bool {
	if a.before == state.NoDoubt || m.Presumed() {
		return false
	}
	return m.Restricted || a.before == state.Depleted || a.before == state.Unspecified // held removals restrict nobody
}

// problemOf returns why a missing member may not have left. A server that denies access to an attribute omits it
// without an error.
func (a absences) problemOf(m state.Member) problem {
	path := append([]string{a.g.Name}, m.Path...)
	if m.Primary {
		path = path[:len(path)-1]
	}

	switch at := slices.IndexFunc(path, func(name string) bool { return slices.Contains(a.g.Empty, name) }); {
	case at >= 0:
		return emptied(path[at])
	case len(a.g.Members) == 0:
		return emptied(a.g.Name)
	case a.others[m.Entry]:
		return problem{state.SomeMembers, textNoUser.Text(m.JID)}
	case a.g.Problem != "" && (a.before == state.Depleted || !a.branches[branchOf(m.Path, m.Primary)]):
		return problem{state.Depleted, a.g.Problem}
	case a.g.Problem != "":
		return reportedProblem(a.g)
	case !a.awaits(m):
		return problem{}
	case a.before == state.SomeMembers:
		return problem{state.SomeMembers, textNotBack.Text(a.g.Name)}
	}
	return problem{state.Depleted, textNotBack.Text(a.g.Name)}
}

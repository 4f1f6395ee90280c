package state

import (
	"cmp"
	"slices"
	"strings"

	"muster/feature/identity/groups/state/groupspb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
)

// Get returns a group.
func Get(r fsm.Reader, id string) (Group, bool) {
	if row, ok := Groups.Get(r, id); ok {
		return groupOf(id, row), true
	}
	return earlierGroup(r, id)
}

// All returns the groups in order of ID, without those of the holders of duties.
func All(r fsm.Reader) (all []Group) {
	if !Unified(r) {
		return earlierGroups(r)
	}
	for id, row := range Groups.All(r) {
		if !IsHolders(id) {
			all = append(all, groupOf(id, row))
		}
	}
	return all
}

// Named returns the group with an ID, or else all groups with a name in any letter case. A deleted group yields to those that exist.
func Named(r fsm.Reader, name string) []Group {
	name = strings.TrimSpace(name)
	if g, ok := Get(r, name); ok && !IsHolders(name) {
		return []Group{g}
	}
	all := slices.DeleteFunc(All(r), func(g Group) bool { return !strings.EqualFold(g.Name, name) })
	replaced := slices.ContainsFunc(all, func(g Group) bool { return !g.Gone && !g.IsWallGroup() })
	return slices.DeleteFunc(all, func(g Group) bool { return g.Gone && replaced })
}

// One returns the only one of the groups that a name has matched. Faults: NotFound, Conflict.
func One(name string, found []Group) (Group, error) {
	if len(found) == 1 {
		return found[0], nil
	} else if len(found) == 0 {
		return Group{}, fault.New(fault.NotFound, "usergroup", name, "there is no user group "+name+"; list the groups with muster usergroup list")
	}
	ids := make([]string, len(found))
	for i, g := range found {
		ids[i] = g.ID + " (" + string(g.Source()) + ")"
	}
	return Group{}, fault.New(fault.Conflict, "usergroup", name, "several groups are named "+name+"; give one of their IDs instead: "+strings.Join(ids, ", "))
}

// EachMember calls fn for a group's members whose JID sorts after a given one, until it returns false.
func EachMember(r fsm.Reader, id, after string, fn func(Member) bool) {
	if !Unified(r) {
		for _, name := range earlierMembers(r, id) {
			if name > after && !fn(Member{JID: name}) {
				return
			}
		}
		return
	}
	for key, row := range Members.Range(r, id).After(MemberKey{id, after}).All() {
		if !fn(decodeMember(key.JID, row)) {
			return
		}
	}
}

// JIDs returns the sorted JIDs of all members of a group, including the restricted ones.
func JIDs(r fsm.Reader, id string) (all []string) {
	if !Unified(r) {
		return earlierMembers(r, id)
	}
	for key := range Members.Keys(r, id) {
		all = append(all, key.JID)
	}
	return all
}

// MemberOf returns a user's membership in a group.
func MemberOf(r fsm.Reader, id, name string) (Member, bool) {
	if row, ok := Members.Get(r, MemberKey{id, name}); ok {
		return decodeMember(name, row), true
	}
	return Member{JID: name}, !Unified(r) && slices.Contains(earlierMembers(r, id), name)
}

// Grants reports whether a user has the rights of a group.
func Grants(r fsm.Reader, id, name string) bool {
	m, ok := MemberOf(r, id, name)
	return ok && !m.Restricted
}

// Of returns the IDs of a user's groups, including those in which the user is restricted. It requires Since.
func Of(r fsm.Reader, name string) (ids []string) {
	for key := range memberships.Keys(r, name) {
		ids = append(ids, key.Group)
	}
	return ids
}

// CreatesRooms reports whether one of a user's groups may create MUC rooms.
func CreatesRooms(r fsm.Reader, name string) bool {
	return slices.ContainsFunc(Of(r, name), func(id string) bool {
		return Groups.Value(r, id).CreatesRooms && Grants(r, id, name)
	})
}

// Problem returns why a group's members may differ from those in its source, or "".
func Problem(r fsm.Reader, g Group) string {
	if g.Gone {
		return "it was deleted in " + string(g.Source()) + ", is not readable, or is no longer selected for synchronization; check the read access and the selection, or replace it where it is used"
	}
	if problem := SourceProblem(r, g.Source()); problem != "" {
		return problem
	}
	return g.Problem
}

// SourceProblem returns why a source's synchronization fails, or "".
func SourceProblem(r fsm.Reader, source Source) string { return Sources.Value(r, string(source)) }

// DecodeMember returns the group and the JID of a change of Members, and whether it gave or took the group's rights.
func DecodeMember(c fsm.Change) (id, name string, changesRights bool) {
	key := Members.KeyOf(c)
	grants := func(row *groupspb.Member, exists bool) bool { return exists && !row.Restricted }
	return key.Group, key.JID, grants(Members.Before(c)) != grants(Members.After(c))
}

// Path explains a membership: the user, and the groups from the innermost to g.
func Path(g Group, m Member) string {
	steps := append([]string{g.Name}, m.Path...)
	if m.Primary {
		steps[len(steps)-1] += " (primary group)"
	}
	slices.Reverse(steps)
	return m.JID + " > " + strings.Join(steps, " > ")
}

// Status says what a membership means.
func Status(r fsm.Reader, m Member) string {
	switch {
	case m.Restricted && !user.Exists(r, m.JID) && !user.HeldByPeer(r, m.JID):
		return "walls only: no account"
	case m.Presumed():
		return "walls only: presumed"
	case m.Restricted:
		return "walls only: unconfirmed"
	case m.Disabled:
		return "member, disabled in LDAP"
	case m.LocalPassword:
		return "member, without the role: local password"
	}
	return "member"
}

// Users returns the sorted JIDs of a group's members who have an account on this cluster, including the restricted ones.
// Presumed members do not count, and a group that its source has deleted has none.
func Users(r fsm.Reader, id string) []string {
	if g, _ := Get(r, id); g.Gone {
		return nil
	}
	return slices.DeleteFunc(withoutPresumed(r, id, JIDs(r, id)), func(name string) bool { return !user.Exists(r, name) })
}

// Names returns the names of groups. A deleted group's ID stands for its name.
func Names(r fsm.Reader, ids []string) (names []string) {
	for _, id := range ids {
		g, _ := Get(r, id)
		names = append(names, cmp.Or(g.Name, id))
	}
	return names
}

package state

import (
	"slices"
	"strings"

	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
)

// laterWallMembers is fsm.Module.Revoked. It keeps the users behind a restored wall who were put there later, unless
// they were also taken out again.
func laterWallMembers(h fsm.History, c fsm.Change) (none fsm.Revocation) {
	id, joined, left := membershipChange(h.Later, c)
	if len(joined)+len(left) == 0 || !usedByWall(h.Restored, id) {
		return none
	}
	joined, left = restoredOutsiders(h, id, joined), restoredOutsiders(h, id, left)
	g, exists := groups.Get(h.Restored, id)
	if len(joined)+len(left) == 0 || !exists {
		return none
	}

	update := groups.Update{ID: id, Remove: left}
	for _, name := range joined { // a restore repeats no grant, and other groups may have rooms or a role
		update.Put = append(update.Put, groups.Member{JID: name, Restricted: !g.IsWallGroup()})
	}
	if len(joined) == 0 {
		return fsm.Revokes(strings.Join(left, ", "), "the user left the group "+g.Name+" again", update.Entry())
	}
	return fsm.Revokes(strings.Join(joined, ", "), "the user joined the group "+g.Name+", which is behind an ethical wall",
		update.Entry())
}

// membershipChange returns who has joined or left a group, at any cluster version. The members of a deleted group do
// not count as having left, because the restore brings the group and its wall back.
func membershipChange(later fsm.Reader, c fsm.Change) (id string, joined, left []string) {
	var name string
	switch {
	case c.Table == groups.Members:
		id, name, _ = groups.DecodeMember(c)
		if _, exists := groups.Get(later, id); !exists {
			return "", nil, nil
		}
	case c.Table == groups.WallMembers && !groups.Unified(later):
		key := groups.WallMembers.KeyOf(c)
		if !hasGroup(later, key.Group) {
			return "", nil, nil
		}
		id, name = groups.WallID(key.Group), key.JID
	case c.Table == groups.Rosters && !groups.Unified(later) && c.After != nil:
		ch, _ := groups.DecodeChange(c)
		joined = slices.DeleteFunc(slices.Clone(ch.After.Members), ch.Before.Has)
		left = slices.DeleteFunc(slices.Clone(ch.Before.Members), ch.After.Has)
		return groups.Rosters.KeyOf(c), joined, left
	default:
		return "", nil, nil
	}

	if c.Before == nil {
		joined = []string{name}
	} else if c.After == nil {
		left = []string{name}
	}
	return id, joined, left
}

func usedByWall(r fsm.Reader, group string) (used bool) {
	EachWallGroup(r, func(id, _ string) { used = used || id == group })
	return used
}

// restoredOutsiders returns the restored JIDs of the later users whom the restored group lacks.
func restoredOutsiders(h fsm.History, id string, later []string) (all []string) {
	for _, name := range later {
		name = h.JID(name)
		if _, member := groups.MemberOf(h.Restored, id, name); !member && name != "" && !user.IsStandIn(name) {
			all = append(all, name)
		}
	}
	return all
}

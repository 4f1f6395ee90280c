package state

import (
	"encoding/binary"
	"slices"
	"strings"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/internal/jid"
)

// The members of a room's user groups are members of the room. No affiliation is stored for them, so it ends with the
// membership in the group.

// MaxGroups is the number of user groups that one room may have.
const MaxGroups = 100

// ByGroup is Person.JID for an affiliation through a group. It is no valid JID.
const ByGroup = "@group"

// Tables of the user groups of rooms.
var (
	MemberGroups = fsm.NewTable[[]byte, []byte]("rooms.groups", fsm.Impersonal).Since(groups.Since)      // room, group ID → see groupRow
	byGroup      = fsm.NewTable[[]byte, []byte]("rooms.group-rooms", fsm.Impersonal).Since(groups.Since) // group ID, room → empty
)

func setGroups(tx *fsm.Tx, body *roomspb.Set) {
	if body.RemoveGroup != "" {
		removeGroup(tx, body.Room, body.RemoveGroup)
	}
	if body.AddGroup != "" {
		addGroup(tx, body.Room, body.AddGroup)
	}
}

func addGroup(tx *fsm.Tx, room, id string) {
	is := readingGroup
	if slices.Contains(PosterGroups(tx, jid.MustParse(room)), id) {
		is = postingGroup
	}

	putGroupRow(tx, room, id, nil, is)
	tx.Put(byGroup, fsm.Key(id, room), nil)
}

// groupUse says whether a room's group may post announcements. The values are stored.
type groupUse byte

const (
	readingGroup groupUse = iota
	postingGroup
	onlyPostingGroup // it was added as a poster, so its membership ends with that right
)

// groupRow decodes a row of MemberGroups: eight bytes with the incarnation if the room belongs to the group, and then one
// byte unless it is a readingGroup.
func groupRow(r fsm.Reader, room, id string) (incarnation []byte, is groupUse) {
	value, _ := r.Get(MemberGroups, fsm.Key(room, id))
	if len(value)%8 == 0 {
		return value, readingGroup
	}
	return value[:len(value)-1], groupUse(value[len(value)-1])
}

func putGroupRow(tx *fsm.Tx, room, id string, incarnation []byte, is groupUse) {
	value := slices.Clone(incarnation)
	if is != readingGroup {
		value = append(value, byte(is))
	}
	tx.Put(MemberGroups, fsm.Key(room, id), value)
}

func removeGroup(tx *fsm.Tx, room, id string) {
	tx.Delete(MemberGroups, fsm.Key(room, id))
	tx.Delete(byGroup, fsm.Key(id, room))
}

func secondParts(r fsm.Reader, t fsm.AnyTable, first string) (all []string) {
	for _, key := range fsm.Keys(r, t, fsm.Prefix(first)) {
		all = append(all, string(key[len(first)+1:]))
	}
	return all
}

// GroupsOf returns the IDs of a room's groups. The group that a room belongs to counts only until it is deleted, so a
// new group with its ID has no access while the room is not closed yet.
func GroupsOf(r fsm.Reader, room jid.JID) (ids []string) {
	name := room.Bare().String()
	for _, id := range secondParts(r, MemberGroups, name) {
		incarnation, _ := groupRow(r, name, id)
		if len(incarnation) == 0 || isIncarnation(r, id, binary.BigEndian.Uint64(incarnation)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// WithGroup returns the JIDs of the rooms that have a group, or are about to be closed because of its deletion.
func WithGroup(r fsm.Reader, id string) []string { return secondParts(r, byGroup, id) }

// AnyGroup reports whether any room has a group.
func AnyGroup(r fsm.Reader) (found bool) {
	r.Scan(byGroup, nil, nil, func(_, _ []byte) bool {
		found = true
		return false
	})
	return found
}

// EachGroup calls fn for each group of each room. It omits a local group's own room, which does not prevent the group's deletion.
func EachGroup(r fsm.Reader, fn func(id, room string)) {
	for _, key := range fsm.Keys(r, byGroup, nil) {
		parts := fsm.SplitKey(key)
		id, name := parts[0], parts[1]
		if (groups.Group{ID: id}).Source() == groups.Local {
			if room, _ := Get(r, jid.MustParse(name)); room.OwningGroup.GetId() == id {
				continue
			}
		}
		fn(id, name)
	}
}

func inGroup(r fsm.Reader, ids []string, who jid.JID) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return groups.Grants(r, id, who.Bare().String()) })
}

// Everybody returns People, followed by at most limit users who are members only through a group.
func Everybody(r fsm.Reader, room jid.JID, limit int) []Person {
	all, ids := People(r, room), GroupsOf(r, room)
	if len(ids) == 0 {
		return all
	}
	listed, banned, own := map[string]bool{}, map[string]bool{}, len(all)
	for _, p := range all {
		listed[p.JID], banned[p.JID] = true, p.Affiliation == Outcast
	}
	for _, id := range ids {
		groups.EachMember(r, id, "", func(m groups.Member) bool {
			if _, domain, _ := strings.Cut(m.JID, "@"); !m.Restricted && !listed[m.JID] && !banned[domain] && len(all)-own < limit {
				listed[m.JID], all = true, append(all, Person{JID: m.JID, Affiliation: Member})
			}
			return len(all)-own < limit
		})
	}
	return all
}

// HasManyMembers reports whether a room has more members than a group chat may have, including those of its user groups.
func HasManyMembers(r fsm.Reader, room jid.JID) bool {
	members := 0
	for _, p := range Everybody(r, room, MaxGroupChatMembers+1) {
		if p.Affiliation >= Member {
			members++
		}
	}
	return members > MaxGroupChatMembers
}

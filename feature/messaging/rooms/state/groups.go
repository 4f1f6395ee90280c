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
	MemberGroups = fsm.NewTable[MemberGroupKey, groupRow]("rooms.groups", fsm.Impersonal).Since(groups.Since)
	byGroup      = fsm.NewTable[groupRoomKey, fsm.None]("rooms.group-rooms", fsm.Impersonal).Since(groups.Since)
)

// MemberGroupKey names a room and the ID of one of its user groups.
type MemberGroupKey struct{ Room, Group string }

type groupRoomKey struct{ Group, Room string }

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

	MemberGroups.Put(tx, MemberGroupKey{room, id}, groupRow{use: is})
	byGroup.Add(tx, groupRoomKey{id, room})
}

// groupUse says whether a room's group may post announcements. The values are stored.
type groupUse byte

const (
	readingGroup groupUse = iota
	postingGroup
	onlyPostingGroup // it was added as a poster, so its membership ends with that right
)

// groupRow is stored as eight bytes with the incarnation unless it is 0, and then one byte unless it is a readingGroup.
type groupRow struct {
	incarnation uint64 // of the group, if the room belongs to it
	use         groupUse
}

func (g *groupRow) EncodeStored() (stored []byte) {
	if g.incarnation != 0 {
		stored = binary.BigEndian.AppendUint64(stored, g.incarnation)
	}
	if g.use != readingGroup {
		stored = append(stored, byte(g.use))
	}
	return stored
}

func (g *groupRow) DecodeStored(stored []byte) {
	if len(stored) >= 8 {
		g.incarnation = binary.BigEndian.Uint64(stored)
	}
	if len(stored)%8 != 0 {
		g.use = groupUse(stored[len(stored)-1])
	}
}

func removeGroup(tx *fsm.Tx, room, id string) {
	MemberGroups.Delete(tx, MemberGroupKey{room, id})
	byGroup.Delete(tx, groupRoomKey{id, room})
}

func removeGroups(tx *fsm.Tx, room string) {
	for key := range MemberGroups.Keys(tx, room) {
		removeGroup(tx, room, key.Group)
	}
}

// GroupsOf returns the IDs of a room's groups. The group that a room belongs to counts only until it is deleted, so a
// new group with its ID has no access while the room is not closed yet.
func GroupsOf(r fsm.Reader, room jid.JID) (ids []string) {
	for key, row := range MemberGroups.All(r, room.Bare().String()) {
		if row.incarnation == 0 || isIncarnation(r, key.Group, row.incarnation) {
			ids = append(ids, key.Group)
		}
	}
	return ids
}

// WithGroup returns the JIDs of the rooms that have a group, or are about to be closed because of its deletion.
func WithGroup(r fsm.Reader, id string) []string {
	return byGroup.Range(r, id).Map(func(key groupRoomKey, _ fsm.None) string { return key.Room })
}

// AnyGroup reports whether any room has a group.
func AnyGroup(r fsm.Reader) bool { return !byGroup.Range(r).Empty() }

// EachGroup calls fn for each group of each room. It omits a local group's own room, which does not prevent the group's deletion.
func EachGroup(r fsm.Reader, fn func(id, room string)) {
	for key := range byGroup.Keys(r) {
		id, name := key.Group, key.Room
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

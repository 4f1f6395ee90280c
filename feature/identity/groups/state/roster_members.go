package state

import (
	"encoding/binary"
	"slices"

	"muster/fsm"
	"muster/internal/jid"
)

// RosterGroups are the groups in one user's roster. Every login reads them, so their members are decoded only on demand, and
// without an allocation for each.
type RosterGroups []encodedGroup

type encodedGroup struct {
	id, name string
	row      []byte
}

// Field numbers of groupspb.RosterRow.
const (
	membersField  = 2
	revisionField = 3
)

// GroupsInRoster returns the groups in a user's roster. It is quick if there are none.
func GroupsInRoster(r fsm.Reader, who jid.JID) (all RosterGroups) {
	for _, m := range people.Value(r, who.Bare().String()).Groups {
		if row, ok := encodedRosters.Get(r, m.Id); ok {
			all = append(all, encodedGroup{m.Id, m.Name, row})
		}
	}
	return all
}

func revisionOf(row []byte) uint64 { return fsm.FindField(Rosters, row, revisionField).Varint }

// Key identifies the groups with their present members.
func (gs RosterGroups) Key() string {
	var key []byte
	for _, g := range gs {
		key = binary.AppendUvarint(append(append(key, g.id...), 0), revisionOf(g.row))
	}
	return string(key)
}

// Each calls fn once for each member, in order, with the names of its groups. fn may keep the names, but not change them.
func (gs RosterGroups) Each(fn func(member string, names []string)) {
	members, names := make([][]string, len(gs)), make([]string, len(gs))
	for i, g := range gs {
		members[i], names[i] = g.members(), g.name
	}
	for {
		first := -1
		for i, rest := range members {
			if len(rest) > 0 && (first < 0 || rest[0] < members[first][0]) {
				first = i
			}
		}
		if first < 0 {
			return
		}
		member, shared := members[first][0], slices.Clip(names[first:first+1])
		for i := first; i < len(gs); i++ {
			if len(members[i]) == 0 || members[i][0] != member {
				continue
			}
			if members[i] = members[i][1:]; !slices.Contains(shared, names[i]) {
				shared = append(shared, names[i])
			}
		}
		fn(member, shared)
	}
}

func (g encodedGroup) members() []string {
	const shortJID = 20 // bytes
	text, all := string(g.row), make([]string, 0, len(g.row)/shortJID)
	fsm.EachField(Rosters, g.row, func(f fsm.Field) {
		if f.Number == membersField {
			all = append(all, text[f.Start:f.End])
		}
	})
	return all
}

package state

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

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
	for _, m := range load(r, who.Bare().String()).Groups {
		if row, ok := r.Get(Rosters, []byte(m.Id)); ok {
			all = append(all, encodedGroup{m.Id, m.Name, row})
		}
	}
	return all
}

func revisionOf(row []byte) (revision uint64) {
	fsm.EachField(Rosters, row, func(f fsm.Field) {
		if f.Number == revisionField {
			revision = f.Varint
		}
	})
	return revision
}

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
	type membership struct {
		member string
		group  int
	}
	all, names := make([]membership, 0, MaxRosterMembers), make([]string, len(gs))
	for i, g := range gs {
		names[i] = g.name
		text := string(g.row)
		fsm.EachField(Rosters, g.row, func(f fsm.Field) {
			if f.Number == membersField {
				all = append(all, membership{text[f.Start:f.End], i})
			}
		})
	}
	if len(gs) > 1 {
		slices.SortFunc(all, func(a, b membership) int { return cmp.Or(strings.Compare(a.member, b.member), a.group-b.group) })
	}
	for len(all) > 0 {
		first := all[0]
		shared := slices.Clip(names[first.group : first.group+1])
		for all = all[1:]; len(all) > 0 && all[0].member == first.member; all = all[1:] {
			if name := names[all[0].group]; !slices.Contains(shared, name) {
				shared = append(shared, name)
			}
		}
		fn(first.member, shared)
	}
}

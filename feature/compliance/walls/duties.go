package walls

import (
	"cmp"
	"slices"

	groups "muster/feature/identity/groups/state"
	duties "muster/feature/messaging/duties/state"
	"muster/fsm"
	"muster/internal/jid"
)

// addDuties puts each duty on every side that one of its members is on, because any of them can take it over and read
// its conversations. A handover therefore changes no wall.
func (w *walls) addDuties(r fsm.Reader) {
	for _, d := range duties.All(r) {
		w.groups[d.Group] = true
		all := slices.Clone(w.users[d.JID])
		for _, member := range groups.JIDs(r, d.Group) {
			all = append(all, w.sidesOf(jid.MustParse(member))...)
		}
		slices.SortFunc(all, func(a, b side) int { return cmp.Compare(a.wall, b.wall) })

		var joined []side
		for _, s := range all {
			joined = join(joined, side{wall: s.wall, which: s.which})
		}
		w.users[d.JID] = joined
	}
}

// dutyChanged follows a new or deleted duty, and a change of its group.
func (f *Feature) dutyChanged(ch fsm.Change) {
	if before, after := duties.GroupsInChange(ch); before != after && f.walls() != nil {
		f.refreshWalls(ch.Index)
	}
}

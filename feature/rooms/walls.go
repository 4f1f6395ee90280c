package rooms

import (
	"slices"

	"muster/feature/rooms/state"
	"muster/internal/jid"
	"muster/router"
)

// walled reports whether an ethical wall keeps a user out of the room: it separates the user from an earlier occupant,
// or from an owner. An owner is not kept out by absent co-owners.
func (r *room) walled(c *router.Ctx, who jid.JID, personal state.Affiliation) bool {
	walls := c.Router().Walls()
	if walls == nil || !walls.Covers(who) {
		return false
	}
	for _, o := range r.occupants {
		if o.user == who.Bare() {
			break
		}
		if walls.Separates(who, o.user) {
			return true
		}
	}
	return personal != state.Owner && slices.ContainsFunc(state.People(c.State(), r.jid), func(p state.Person) bool {
		if p.Affiliation != state.Owner {
			return false
		}
		owner, err := jid.Parse(p.JID)
		return err == nil && walls.Separates(who, owner)
	})
}

// wallsChanged removes the occupants that may no longer stay, in the order in which they joined.
func (f *Feature) wallsChanged(router.Walls) {
	f.eachOpen(func(c *router.Ctx, r *room) {
		for _, o := range slices.Clone(r.occupants) {
			if walls := f.r.Walls(); walls != nil && walls.Covers(o.user) && r.walled(c, o.user, r.personal(c, o.user)) {
				r.expel(c, o, event{codes: []int{lostRight}, reason: router.WallText})
			}
		}
	})
}

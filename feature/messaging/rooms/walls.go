package rooms

import (
	"slices"

	"muster/feature/messaging/archive"
	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// walled reports whether an ethical wall keeps a user out of the room: it separates the user from an earlier occupant,
// or from an owner. An owner is not kept out by absent co-owners.
func (r *room) walled(c *router.Ctx, who jid.JID, personal state.Affiliation) bool {
	walls := c.Router().Walls()
	if walls == nil || !walls.Covers(who) {
		return false
	}
	x, own := r.indexWalls(c, walls), r.users[who.Bare()]
	for _, side := range x.sides {
		if first := side[0]; (len(own) == 0 || first.arrival < own[0].arrival) && !r.f.r.May(who, router.ShareRoom, first.user) {
			return true
		}
	}
	return personal != state.Owner && slices.ContainsFunc(x.owners, func(owner jid.JID) bool { return !r.f.r.May(who, router.ShareRoom, owner) })
}

// hidesMember reports whether a list of members omits one for its reader. An owner who adds a group would otherwise
// see the members that user search hides. See also Extension.Confidential.
func (r *room) hidesMember(c *router.Ctx, member string, reader jid.JID) bool {
	purpose := router.ShareRoom
	if r.f.isConfidential(r.jid) {
		purpose = router.SeeHolder
	} else if !r.f.r.BehindWall(reader) {
		return false
	}

	who, err := jid.Parse(member)
	return err == nil && !r.f.r.May(reader, purpose, who) && state.PersonOf(c.State(), r.jid, who).JID == state.ByGroup
}

// refuseForward refuses a forwarded message whose author an ethical wall separates from an occupant or an owner.
func (r *room) refuseForward(c *router.Ctx, p *stanza.Packet) *stanza.Error {
	walls := c.Router().Walls()
	if walls == nil || !archive.IsForward(p) {
		return nil
	}

	index := r.indexWalls(c, walls)
	readers := slices.Clone(index.owners)
	for _, side := range index.sides {
		readers = append(readers, side[0].user)
	}

	for _, reader := range readers {
		if refusal := archive.RefuseForward(c, p, reader); refusal != nil {
			return refusal
		}
	}
	return nil
}

// wallIndex lets a join check one occupant per combination of wall sides instead of all.
type wallIndex struct {
	walls  router.Walls           // nil: not built
	sides  map[string][]*occupant // by Walls.Sides, in join order
	state  uint64                 // control log index at which it was built
	owners []jid.JID
}

func (x *wallIndex) add(o *occupant) {
	if x.walls != nil {
		o.sides = x.walls.Sides(o.user)
		x.sides[o.sides] = append(x.sides[o.sides], o)
	}
}

func (x *wallIndex) remove(o *occupant) {
	if rest := without(x.sides[o.sides], o); len(rest) > 0 {
		x.sides[o.sides] = rest
	} else {
		delete(x.sides, o.sides)
	}
}

// indexWalls returns the index for the current walls and owners.
func (r *room) indexWalls(c *router.Ctx, walls router.Walls) *wallIndex {
	x, index := &r.wallIndex, c.State().Index()
	if x.walls == walls && x.state == index {
		return x
	}
	*x = wallIndex{walls: walls, sides: map[string][]*occupant{}, state: index}
	for _, o := range r.occupants {
		x.add(o)
	}
	for _, p := range state.People(c.State(), r.jid) {
		if !state.StandsForWalls(r.jid, p) {
			continue
		}
		if owner, err := jid.Parse(p.JID); err == nil {
			x.owners = append(x.owners, owner)
		}
	}
	return x
}

// keptOut is walled for a user whose affiliation is not known yet.
func (r *room) keptOut(c *router.Ctx, who jid.JID) bool {
	return r.f.r.BehindWall(who) && r.walled(c, who, r.personal(c, who.Bare()))
}

func (f *Feature) wallsChanged(router.WallChange) {
	f.eachOpen(func(c *router.Ctx, r *room) { r.enforceWalls(c) })
}

// enforceWalls removes the occupants that may no longer stay, in the order in which they joined.
func (r *room) enforceWalls(c *router.Ctx) {
	for _, o := range slices.Clone(r.occupants) {
		if r.keptOut(c, o.user) {
			r.expel(c, o, event{codes: []int{lostRight}, reason: router.WallText})
		}
	}
}

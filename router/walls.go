package router

import (
	"muster/internal/jid"
	"muster/router/stanza"
)

// Walls is an immutable snapshot of the ethical walls and their members.
type Walls interface {
	// Separates reports whether a wall stands between two JIDs, in either order.
	Separates(a, b jid.JID) bool
	// Covers reports whether a JID is on a side of any wall.
	Covers(j jid.JID) bool
}

// Walls returns the walls in force; nil if there are none.
func (r *Router) Walls() Walls {
	if w := r.walls.Load(); w != nil {
		return *w
	}
	return nil
}

// Separated reports whether an ethical wall stands between two JIDs. It reads memory only.
func (r *Router) Separated(a, b jid.JID) bool {
	w := r.Walls()
	return w != nil && w.Separates(a, b)
}

// SetWalls puts a snapshot in force; nil: there are no walls. Calls must not overlap.
func (r *Router) SetWalls(w Walls) {
	before := r.Walls()
	r.walls.Store(&w)
	if before == nil && w == nil {
		return
	}
	for _, fn := range r.reg.onWalls {
		r.guard("walls", func() { fn(before) })
	}
}

// OnWalls registers fn to run after the walls or their members changed. before may be nil. fn must not block.
func (g *Registry) OnWalls(fn func(before Walls)) { g.onWalls = append(g.onWalls, fn) }

// WallText is the error text for a stanza that a wall stops.
const WallText = "an ethical wall of your organization does not allow this communication"

// CrossesWalls reports whether a stanza is exempt from walls: an empty unavailable presence, or an error from a local
// JID. Only this cluster produces the latter, because a wall stops everything that its clients send.
func (r *Router) CrossesWalls(p *stanza.Packet) bool {
	return p.Kind == stanza.KindPresence && p.Type == stanza.TypeUnavailable && len(p.Inner) == 0 || p.IsError() && r.IsLocal(p.From)
}

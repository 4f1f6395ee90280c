package router

import (
	"muster/internal/jid"
	"muster/router/stanza"
)

// Walls is an immutable snapshot of the ethical walls and their members.
type Walls interface {
	// Separates reports whether an ethical wall forbids communication between two JIDs. Their order does not matter.
	Separates(a, b jid.JID) bool
	// SeparatesAuthor is Separates for the sides on which an author wrote.
	SeparatesAuthor(reader jid.JID, a Author) bool
	// Covers reports whether any ethical wall applies to j.
	Covers(j jid.JID) bool
	// Sides returns a key for j's positions at the walls. JIDs with the same key are separated from the same JIDs.
	Sides(j jid.JID) string
}

// Walls returns the current ethical walls, or nil if there are none. It serves indexes and caches: to decide, use May.
func (r *Router) Walls() Walls {
	if w := r.walls.Load(); w != nil {
		return *w
	}
	return nil
}

// BehindWall reports whether any ethical wall applies to a JID. If none does, a loop over other JIDs can be skipped.
func (r *Router) BehindWall(j jid.JID) bool {
	w := r.Walls()
	return w != nil && w.Covers(j)
}

// WallChange says whom a new snapshot of the walls may affect. Its sets are shared and must not be modified.
type WallChange struct {
	Before Walls // nil if there were none

	// Of two JIDs whose separation has begun or ended, at least one is in Moved, unless BetweenDomains is set.
	Moved          map[jid.JID]bool
	BetweenDomains bool

	// Each of the two is in Members, or in one of Domains or below it.
	Members map[jid.JID]bool
	Domains map[string]bool
}

// SetWalls replaces the current ethical walls with w, which is nil if there are none, and fills in change.Before. It
// must not be called concurrently.
func (r *Router) SetWalls(w Walls, change WallChange) {
	change.Before = r.Walls()
	r.walls.Store(&w)
	if change.Before == nil && w == nil {
		return
	}
	for _, fn := range r.reg.onWalls {
		r.guard("walls", func() { fn(change) })
	}
}

// WallText is the error text for a stanza that an ethical wall blocks.
const WallText = "an ethical wall of your organization does not allow this communication"

// CrossesWalls reports whether a stanza may pass ethical walls (rules that forbid communication between groups of
// users). Two kinds of stanza may:
//   - Unavailable presence without child elements.
//   - An error from a local JID. Only the server can have generated it, because a local client's own stanzas are
//     blocked earlier, when the client sends them.
func (r *Router) CrossesWalls(p *stanza.Packet) bool {
	return p.Kind == stanza.KindPresence && p.Type == stanza.TypeUnavailable && len(p.Inner) == 0 || p.IsError() && r.IsLocal(p.From)
}

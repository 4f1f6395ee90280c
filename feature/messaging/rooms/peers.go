package rooms

import (
	"slices"

	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Evict removes the remote occupants for which lost reports true from this node's rooms, with status 333.
func (f *Feature) Evict(lost func(who jid.JID) bool) {
	f.eachRemoteSeat(func(c *router.Ctx, r *room, s *seat) {
		if lost(s.jid) {
			r.leave(c, s, event{codes: []int{isLost}})
		}
	})
}

// ProbePeers sends a presence probe to each occupant of this node's rooms who is on a peer cluster. That cluster answers
// with unavailable presence if the client has left. Occupants who are no longer routed anywhere are removed.
func (f *Feature) ProbePeers() {
	f.eachRemoteSeat(func(c *router.Ctx, r *room, s *seat) {
		if !f.r.IsUser(s.jid.Bare()) {
			r.probe(c, s)
		}
	})
}

// ProbeUser is ProbePeers for a user whose routing has changed.
func (f *Feature) ProbeUser(who jid.JID) {
	f.eachJoined(who, func(c *router.Ctx, r *room) {
		for _, s := range r.everybody() {
			if s.isRemote() && s.jid.Bare() == who {
				r.probe(c, s)
			}
		}
	})
}

// watchHolders removes a peer's user from this node's rooms when the account loses its JID. The routing does not change
// if the JID is reused at once.
func (f *Feature) watchHolders(reg *router.Registry) {
	changed := func(name string, ch fsm.Change) {
		if who, err := jid.Parse(name); err == nil && ch.After != nil {
			f.eachJoined(who, func(c *router.Ctx, r *room) { r.expelPredecessor(c, who) })
		}
	}
	reg.Watch(user.HandoverTable, func(ch fsm.Change) { changed(user.HandoverTable.KeyOf(ch), ch) })
	reg.Watch(user.RenameTable, func(ch fsm.Change) { changed(user.RenameTable.KeyOf(ch), ch) })
	reg.OnReload(func() { f.eachOpen(func(c *router.Ctx, r *room) { r.expelPredecessors(c) }) })
}

// expelPredecessor removes the remote occupants who joined as an earlier account with a bare JID.
func (r *room) expelPredecessor(c *router.Ctx, who jid.JID) {
	for {
		i := slices.IndexFunc(r.users[who], func(o *occupant) bool { return r.replaced(c, o) })
		if i < 0 {
			return
		}
		r.expel(c, r.users[who][i], event{codes: []int{isLost}})
	}
}

// expelPredecessors is expelPredecessor for all JIDs, after a snapshot or a failover may have hidden a change.
func (r *room) expelPredecessors(c *router.Ctx) {
	for _, o := range slices.Clone(r.occupants) {
		if r.replaced(c, o) {
			r.expel(c, o, event{codes: []int{isLost}})
		}
	}
}

func (r *room) replaced(c *router.Ctx, o *occupant) bool {
	return len(o.seats) > 0 && o.seats[0].isRemote() && o.id != r.occupantID(c, o.user)
}

// inFrom is in for a stanza, which may arrive before watchHolders has reported that its sender's JID has a new holder.
func (f *Feature) inFrom(c *router.Ctx, sender jid.JID, fn func(c *router.Ctx, r *room)) {
	f.in(c, func(c *router.Ctx, r *room) {
		if s := r.seats[sender]; s == nil || s.isRemote() {
			r.expelPredecessor(c, sender.Bare())
		}
		f.in(c, fn) // the removal of the last occupant may be destroying the room
	})
}

// eachJoined runs fn in every room on this node in which a user is an occupant.
func (f *Feature) eachJoined(who jid.JID, fn func(c *router.Ctx, r *room)) {
	f.mu.Lock()
	rooms := slices.Clone(f.joined[who])
	f.mu.Unlock()
	for _, where := range rooms {
		f.r.Active(where, func(c *router.Ctx) { f.in(c, fn) })
	}
}

func (r *room) probe(c *router.Ctx, s *seat) {
	switch {
	case r.f.r.IsPeer(s.jid):
		c.Route(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", r.jid.WithResource(s.who.nick), s.jid, nil))
	case !r.f.r.IsRemote(s.jid):
		r.leave(c, s, event{codes: []int{isLost}})
	}
}

func (f *Feature) eachRemoteSeat(fn func(c *router.Ctx, r *room, s *seat)) {
	f.eachOpen(func(c *router.Ctx, r *room) {
		for _, s := range r.everybody() {
			if s.isRemote() && r.seats[s.jid] == s {
				fn(c, r, s)
			}
		}
	})
}

package presence

import (
	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// notice is one change of a resource's presence on its way to watchers. The
// stanza is parsed once for all of them.
type notice struct {
	unseen  bool           // it ends a resource that was hidden from its recipient
	from    jid.JID        // full address of the resource
	session uint64         // whose row it is, or was
	stanza  *stanza.Packet // from set, to not
	version uint32         // of available presence
	rules   *reach.Rules   // the subject's
	active  uint64         // the row's active privacy list
	client  bool           // the row is available and belongs to a session
}

// newNotice reads a stanza out of a row; a damaged one is replaced by a plain one.
func newNotice(user jid.JID, resource string, row *presencestore.Row, farewell []byte) *notice {
	n := &notice{from: user.WithResource(resource)}
	raw := farewell
	if row != nil {
		raw, n.version = row.Stanza(), version(row)
		n.active, n.client = reach.ParseTag(row.Tag()).Active, row.Session != 0
	}
	if len(raw) > 0 {
		if p, err := stanza.ParsePacket(raw); err == nil && p.Kind == stanza.KindPresence {
			n.stanza = p
		}
	}
	if n.stanza == nil {
		n.stanza = &stanza.Packet{Kind: stanza.KindPresence}
	}
	if n.stanza.From = n.from; row == nil {
		n.stanza.Type = stanza.TypeUnavailable
	}
	return n
}

// rowChanged tells the subject's own clients and its watchers of a change of a
// row: those of them that are active on this node. It runs on the hot store's side.
func (f *Feature) rowChanged(ch presencestore.Change) {
	r := f.reg.Router()
	n := newNotice(ch.User, ch.Resource, ch.After, ch.Unavailable)
	if ch.Before != nil {
		n.session = ch.Before.Session
	}
	retagged := onlyRetagged(&ch)
	if f.noteInvisibility(&ch); !retagged {
		r.ActiveBackground(ch.User, func(c *router.Ctx) { f.tellOwn(c, n) })
	}
	f.audience.tell(ch.User, func(circle *circle) {
		n.rules = &circle.rules
		if ch.After == nil {
			f.audience.part(ch.User, ch.Resource, circle)
		} else if ch.Before == nil {
			f.audience.returned(ch.User, ch.Resource)
		}
		if f.conceal(ch.User, circle, &ch, n) || retagged {
			return
		}
		show := func(c *router.Ctx) { f.show(c, n) }
		for watcher := range circle.watchers.all() {
			if r.IsRemote(watcher) {
				f.notifyRemote(r, watcher, n)
				continue
			}
			r.ActiveBackground(watcher, show)
		}
	})
}

// tellOwn gives a change to all of the user's available clients, the one it is
// from included (RFC 6121 sections 4.2.2, 4.4.2 and 4.5.2): not another one that has its resource since.
func (f *Feature) tellOwn(c *router.Ctx, n *notice) {
	p := n.stanza.Clone()
	p.To = c.User()
	for _, at := range c.Sessions() {
		if at.Available() || at.ID == n.session {
			c.ShowPresence(at, p, n.version)
		}
	}
}

// show gives a change to the clients of a watcher, unless the watcher or the subject blocks the other.
func (f *Feature) show(c *router.Ctx, n *notice) {
	if state.Blocked(reach.Of(c).Blocked, n.from) {
		return
	}
	var p *stanza.Packet
	for _, at := range c.Sessions() {
		if !at.Available() || n.deniedTo(c.Router(), at.JID) {
			continue
		}
		if n.session == 0 && !n.client && f.showsOwnDerived(at, n.from.Bare()) {
			continue
		}
		if !accepts(c, at, n.from) {
			if n.stanza.Type == stanza.TypeUnavailable { // it ended before the session was muted
				hide(c, at, n.from.Bare(), n.from.Resource)
			}
			continue
		}
		if p == nil {
			p = n.stanza.Clone()
			p.To = c.User()
		}
		c.ShowPresence(at, p, n.version)
		if n.mayEndPresence() {
			f.showNotice(c, at, n.from.Bare())
		}
	}
}

// mayEndPresence reports whether the subject may be offline to the recipient from now on, so that an absence is due.
func (n *notice) mayEndPresence() bool { return n.stanza.Type == stanza.TypeUnavailable && !n.unseen }

// accepts reports whether a session's own rules and the walls let it receive a resource's presence.
func accepts(c *router.Ctx, at *router.Attached, from jid.JID) bool {
	return admits(c.Router(), reach.Of(c), reach.TagOf(at).Active, from)
}

// admits is accepts outside the watcher's actor. active is the session's active privacy list.
func admits(r *router.Router, own *reach.Rules, active uint64, from jid.JID) bool {
	return own.Check(r, active, from, state.PresenceIn) == router.NoBarrier
}

// deniedTo reports whether the subject's rules name this very resource of a watcher. Unavailable presence passes
// privacy lists, which may have changed since the watcher saw the resource.
func (n *notice) deniedTo(r *router.Router, client jid.JID) bool {
	return state.Blocked(n.rules.Blocked, client) || n.client && n.rules.ListDenies(r, n.active, client, state.PresenceOut)
}

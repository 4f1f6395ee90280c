package presence

import (
	"muster/feature/blocking/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/hot"
	"muster/router/stanza"
)

// notice is one change of a resource's presence on its way to watchers. The
// stanza is parsed once for all of them.
type notice struct {
	from    jid.JID        // full address of the resource
	session uint64         // whose row it is, or was
	stanza  *stanza.Packet // from set, to not
	version uint32         // of available presence
	blocked []jid.JID      // the subject's blocking list
}

// newNotice reads a stanza out of a row; a damaged one is replaced by a plain one.
func newNotice(user jid.JID, resource string, row *hot.Row, farewell []byte) *notice {
	n := &notice{from: user.WithResource(resource)}
	raw := farewell
	if row != nil {
		raw, n.version = row.Presence, version(row)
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
func (f *Feature) rowChanged(ch hot.Change) {
	r := f.reg.Router()
	n := newNotice(ch.User, ch.Resource, ch.After, ch.Farewell)
	if ch.Before != nil {
		n.session = ch.Before.Session
	}
	r.ActiveBackground(ch.User, func(c *router.Ctx) { f.tellOwn(c, n) })
	f.audience.tell(ch.User, func(circle *circle) {
		n.blocked = circle.blocked
		if ch.After == nil {
			f.audience.part(ch.User, ch.Resource, circle)
		}
		show := func(c *router.Ctx) { f.show(c, n) }
		for watcher := range circle.watchers.all() {
			if r.IsRemote(watcher) {
				tellAbroad(r, watcher, n)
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
	if blocks(c, n.from) {
		return
	}
	var p *stanza.Packet
	for _, at := range c.Sessions() {
		if !at.Available() || len(n.blocked) > 0 && state.Blocked(n.blocked, at.JID) {
			continue
		}
		if p == nil {
			p = n.stanza.Clone()
			p.To = c.User()
		}
		c.ShowPresence(at, p, n.version)
	}
}

// blocklist is a user's own blocking list, kept with the actor.
type blocklist struct {
	loaded  bool
	blocked []jid.JID
}

type blocklistKey struct{}

func blocklistOf(c *router.Ctx) *blocklist {
	return router.Value(c.Actor, blocklistKey{}, func() *blocklist { return &blocklist{} })
}

// blocks reports whether the actor's user blocks j.
func blocks(c *router.Ctx, j jid.JID) bool {
	l := blocklistOf(c)
	if !l.loaded {
		l.blocked, l.loaded = state.List(c.State(), c.User()), true
	}
	return len(l.blocked) > 0 && state.Blocked(l.blocked, j)
}

package presence

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	"muster/feature/contacts/following"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// directedAttr begins the marks that remember whom a session sent directed
// presence to (RFC 6121 section 4.6); they move with the session.
const directedAttr = router.DirectedAttr

// direct passes on presence to one address, and remembers who has to hear when the session goes.
func (f *Feature) direct(c *router.Ctx, p *stanza.Packet) {
	key := directedAttr + p.To.String()
	if p.Type == stanza.TypeUnavailable {
		if c.Session.Attr(key) != "" {
			*directed(c.Session)--
			_ = c.SetAttr(c.Session, key, "") // removing a mark cannot fail
		}
		c.Route(p)
		return
	}

	before := c.Session.Attr(key)
	n, first := directed(c.Session), before == ""
	if first && !f.hasRoomForDirected(c) {
		c.Reply(p.ErrorReply(stanza.NewError(stanza.PolicyViolation, "directed presence to too many JIDs")))
		return
	}

	value := tenureOf(c, p.To) + directedValue(c, p, *n)
	startsLookUp := first && f.follows(c.Session, p.To)
	if startsLookUp || isLookUp(before) {
		value = lookUpPrefix + value
	}
	if err := c.SetAttr(c.Session, key, value); err != nil {
		c.Reply(p.ErrorReply(stanza.FromFault(err)))
		return
	}

	if first {
		*n++
	}
	c.Route(p)
}

// The content of directed presence is kept within these limits, because it is part of the session record.
const (
	maxKeptDirected      = 32 // recipients
	maxKeptDirectedBytes = 512
)

// directedValue returns the value of directedAttr: "on", or "=" and the content to repeat after a local recipient's failover.
func directedValue(c *router.Ctx, p *stanza.Packet, recipients int) string {
	if !c.Router().IsLocal(p.To) || recipients > maxKeptDirected || len(p.Inner) > maxKeptDirectedBytes {
		return "on"
	}
	return "=" + string(p.Inner)
}

// tenureOf tells apart the accounts that have had a local JID. It precedes the value of directedAttr, and is empty for
// the first account, or if there is none.
func tenureOf(c *router.Ctx, to jid.JID) string {
	if !c.Router().IsUser(to.Bare()) {
		return ""
	}

	released := user.ReleaseOf(c.State(), to.Bare().String()).Index
	if released == 0 {
		return ""
	}
	return strconv.FormatUint(released, 10) + " "
}

type directedKey struct{}

// directed counts the session's directed marks; the first time on a new home they are counted anew.
func directed(at *router.Attached) *int {
	n, ok := at.Data(directedKey{}).(*int)
	if !ok {
		n = new(int)
		at.Attrs(directedAttr, func(string, string) { *n++ })
		at.SetData(directedKey{}, n)
	}
	return n
}

// partDirected sends unavailable to whom the session sent directed presence,
// except where the row's end says it already. p is the client's own stanza, or nil.
func (f *Feature) partDirected(c *router.Ctx, p *stanza.Packet) {
	c.Session.SetData(directedKey{}, nil)
	c.Session.Attrs(directedAttr, func(key, _ string) { f.part(c, key, p) })
}

// part ends the directed presence of one session attribute.
func (f *Feature) part(c *router.Ctx, key string, p *stanza.Packet) {
	_ = c.SetAttr(c.Session, key, "") // removing a mark cannot fail
	if to, err := jid.Parse(key[len(directedAttr):]); err == nil && !(c.Session.Available() && f.watches(c, to)) {
		c.Route(farewell(p, c.Session.JID, to))
	}
}

func farewell(p *stanza.Packet, from, to jid.JID) *stanza.Packet {
	if p == nil {
		return unavailable(from, to)
	}

	p = p.Clone()
	p.From, p.To = from, to
	return p
}

// lapsed is partDirected for a lost session. It spares the recipients that know a later session of the same resource.
func (f *Feature) lapsed(c *router.Ctx, s *router.Recorded) {
	successor := c.SessionByResource(s.Resource)
	if row, ok := c.Router().PresenceStore().Row(s.User, s.Resource); ok && row.Session != s.ID && successor == nil {
		return // that session is still attaching
	}
	available := s.Presence != nil || successor != nil && successor.Available()

	for _, key := range slices.Sorted(maps.Keys(s.Attrs)) {
		name, directed := strings.CutPrefix(key, directedAttr)
		to, err := jid.Parse(name)
		if !directed || err != nil || available && f.watches(c, to) || successor != nil && directedTo(successor, to) != "" {
			continue
		}
		c.Route(unavailable(s.User.WithResource(s.Resource), to))
	}
}

// watches reports whether to hears of the user's rows anyway.
func (f *Feature) watches(c *router.Ctx, to jid.JID) bool {
	item, _ := rosterstate.Get(c.State(), c.User(), to.Bare())
	return item.Sub.HasFrom() || to.Bare() == c.User() || following.Watches(c.State(), to.Bare(), c.User())
}

// sentTo returns the user's session that sent directed presence to j, or nil.
func sentTo(c *router.Ctx, j jid.JID) *router.Attached {
	for _, at := range c.Sessions() {
		if directedTo(at, j) != "" {
			return at
		}
	}
	return nil
}

func directedTo(at *router.Attached, j jid.JID) string {
	return cmp.Or(at.Attr(directedAttr+j.String()), at.Attr(directedAttr+j.Bare().String()))
}

// repeatDirected answers a session.ProbeID with what the addressed session has directed to the asker. It adds nothing of
// the status that subscribers see, and does not overwrite that for a subscriber.
func (f *Feature) repeatDirected(c *router.Ctx, probe *stanza.Packet) {
	at := c.SessionByResource(probe.To.Resource)
	if at != nil && directedTo(at, probe.From) != "" {
		f.repeatTo(c, at, probe.From)
	}
}

func (f *Feature) repeatTo(c *router.Ctx, at *router.Attached, to jid.JID) {
	if at.Available() && f.watches(c, to) {
		return
	}

	_, content, _ := strings.Cut(directedTo(at, to), "=")
	c.Route(stanza.WithInner(stanza.KindPresence, "", "", at.JID, to, []byte(content)))
}

// restoreDirected repeats a session's directed presence to local users after a crash. They have dropped it if the session
// has lapsed, or if they resumed first. It omits a JID that has passed to another account since.
func (f *Feature) restoreDirected(c *router.Ctx) {
	at, r := c.Session, c.Router()
	at.Attrs(directedAttr, func(key, value string) {
		to, err := jid.Parse(key[len(directedAttr):])
		if err != nil || !r.IsUser(to.Bare()) || !strings.HasPrefix(strings.TrimPrefix(value, lookUpPrefix), tenureOf(c, to)) {
			return
		}
		if reach.Of(c).Check(r, reach.TagOf(at).Active, to, state.PresenceOut) == router.NoBarrier {
			f.repeatTo(c, at, to)
		}
	})
}

// forgetDirected follows the end of a local watcher's subscription, whose unavailable presence also ends directed presence.
func forgetDirected(c *router.Ctx, watcher jid.JID) {
	forAvailable(c, func(at *router.Attached) {
		_ = c.SetAttr(at, directedAttr+watcher.String(), "") // a removal cannot fail
		forgetResources(c, at, watcher)
	})
}

// LeftRoom forgets a session's directed presence to a room that it was removed from.
func (*Feature) LeftRoom(c *router.Ctx, at *router.Attached, room jid.JID) {
	forgetResources(c, at, room)
}

// forgetResources deletes a session's attributes for directed presence to the resources of a bare JID.
func forgetResources(c *router.Ctx, at *router.Attached, bare jid.JID) {
	at.Attrs(directedAttr+bare.String()+"/", func(key, _ string) {
		_ = c.SetAttr(at, key, "") // a removal cannot fail
	})
	at.SetData(directedKey{}, nil)
}

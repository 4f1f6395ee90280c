package presence

import (
	rosterstate "muster/feature/contacts/roster/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/session"
	"muster/router/stanza"
)

// out handles presence from one of the user's own clients.
func (f *Feature) out(c *router.Ctx, p *stanza.Packet) bool {
	if refusal := f.dispatch(c, p); refusal != nil {
		c.Reply(p.ErrorReply(refusal))
	}
	return true
}

func (f *Feature) dispatch(c *router.Ctx, p *stanza.Packet) *stanza.Error {
	switch p.Type {
	case "", stanza.TypeUnavailable:
		p = tidy(p)
		priority, refusal := check(p)
		if refusal != nil {
			return refusal
		}
		for _, by := range f.complete {
			if p.Type == "" {
				p = by.Complete(c.State(), c.User(), p)
			}
		}
		if p.To.IsZero() {
			f.endChosenDND(c, p)
			f.broadcast(c, p, priority)
		} else {
			f.direct(c, p)
		}
	case stanza.TypeProbe, stanza.TypeError:
		if !p.To.IsZero() {
			c.Route(p)
		}
	default:
		typ, ok := rosterstate.ParseType(p.Type)
		if !ok || p.To.IsZero() {
			return stanza.NewError(stanza.BadRequest, "unknown presence type, or missing recipient")
		}
		return f.recordSubscription(c, p, typ)
	}
	return nil
}

// in handles presence that is addressed to the user. Subscription stanzas come
// from the log's outcome only: the sender's actor makes no others.
func (f *Feature) in(c *router.Ctx, p *stanza.Packet) bool {
	if p.Type == stanza.TypeProbe {
		f.probed(c, p)
		return true
	}
	typ, ok := rosterstate.ParseType(p.Type)
	if !ok && !bouncedRequest(c, p) {
		return false // plain, unavailable, error: the router's table
	}
	for _, at := range c.Sessions() {
		if at.Available() || p.Type != stanza.TypeSubscribe && at.Attr("interested") != "" {
			c.Deliver(at, p)
		}
	}
	if ok && typ == rosterstate.Subscribed {
		f.grant(c, p.From.Bare(), heard)
	}
	return true
}

// probed answers who asks for the user's presence (RFC 6121 section 4.3). Who
// may not see it hears nothing: as if the user did not exist.
func (f *Feature) probed(c *router.Ctx, p *stanza.Packet) {
	if list, ok := p.Child(nsResources, "resources"); ok && c.Router().IsPeer(p.From) {
		takeResources(c, p.From.Bare(), p.Element(list))
		return
	}
	if p.ID == session.ProbeID {
		f.repeatDirected(c, p)
		return
	}

	asker := p.From
	rules, shown := f.audience.shows(c.User(), asker.Bare())
	if !shown && asker.Bare() != c.User() {
		if at := sentTo(c, asker); at != nil {
			f.answerDirected(c, at, asker)
		}
		return
	}
	if delegateProbe(c, p) {
		return
	}

	rows, _ := rules.Visible(c.Router(), f.rowsFor(c.User(), asker), asker)
	for i := range rows {
		if p.To.IsBare() || p.To.Resource == rows[i].Resource {
			c.Route(current(&rows[i], asker))
		}
	}
	if notice := f.noticeFor(c.User(), asker); notice != nil && p.To.IsBare() {
		c.Route(notice)
	}
}

// answerDirected answers a recipient of directed presence: that session is there.
func (f *Feature) answerDirected(c *router.Ctx, at *router.Attached, to jid.JID) {
	answer := &stanza.Packet{Kind: stanza.KindPresence}
	if at.Presence != nil {
		answer = at.Presence.Clone()
	}
	answer.From, answer.To = at.JID, to
	c.Route(answer)
}

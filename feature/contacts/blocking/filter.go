package blocking

import (
	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// The stanza filters. Package reach decides; this file classifies stanzas and chooses the errors.

func isNotification(p *stanza.Packet) bool {
	return p.Kind == stanza.KindPresence && (p.Type == "" || p.Type == stanza.TypeUnavailable)
}

func inbound(p *stanza.Packet) state.Traffic {
	switch {
	case p.Kind == stanza.KindMessage:
		return state.Message
	case p.Kind == stanza.KindIQ:
		return state.IQ
	case isNotification(p):
		return state.PresenceIn
	}
	return state.Other
}

// filterOut rejects what a client may not send (XEP-0191 section 3.5, XEP-0016 section 2.14). The user's own account
// and the server are always within reach.
func (f *Feature) filterOut(c *router.Ctx, p *stanza.Packet) *stanza.Error {
	if p.To.IsZero() || p.To.Local == "" && f.r.IsLocalDomain(p.To.Domain) {
		return nil
	}
	traffic := state.Other
	if isNotification(p) {
		traffic = state.PresenceOut
	}
	switch cause := reach.Of(c).Check(f.r, reach.TagOf(c.Session).Active, p.To, traffic); {
	case cause == router.Wall:
		f.walled.Add(1)
		c.Stopped(p, router.ByWall)
		if p.Kind == stanza.KindPresence && (p.Type == stanza.TypeSubscribe || p.Has(stanza.NSMUC, "x")) {
			c.Reply(p.ErrorReply(wallError())) // the router drops rejected presence silently, and these await an answer
		}
		return wallError()
	case cause == router.NoBarrier, p.Kind == stanza.KindIQ && !p.IsRequest():
		return nil
	case cause == router.PrivacyList && !state.Blocked(state.List(c.State(), c.User()), p.To):
		e := stanza.NewError(stanza.NotAcceptable, "your privacy list blocks this JID")
		e.Type = stanza.Cancel
		return e
	}
	e := stanza.NewError(stanza.NotAcceptable, "you have blocked this address; unblock it first")
	e.Type = stanza.Cancel // as XEP-0191 has it
	e.Extra = stanza.NewBuilder("").Leaf("blocked", stanza.NSBlockErrors).Bytes()
	return e
}

// wallError does not name the wall: its name and reason may be confidential.
func wallError() *stanza.Error {
	e := stanza.NewError(stanza.PolicyViolation, router.WallText)
	e.Type = stanza.Cancel
	return e
}

// filterIn answers a denied sender as if the user were not there.
func (f *Feature) filterIn(to router.Recipient, p *stanza.Packet) router.Verdict {
	c := to.Actor
	if c == nil { // the rules are not cached, and the sessions' lists come from the presence store
		rules, resource := reach.Load(to.State, to.User), ""
		if p.To.Bare() == to.User {
			resource = p.To.Resource
		}
		return bounce(rules.Inbound(f.r, resource, p.From, inbound(p)))
	}

	if p.From.IsZero() {
		return router.Pass
	}
	rules := reach.Of(c)
	cause := rules.Check(f.r, 0, p.From, inbound(p))
	if rules.Privacy != nil && (cause == router.NoBarrier || cause == router.PrivacyList) {
		cause = f.bySession(c, rules, p, cause)
	}
	return f.verdict(cause, p)
}

// bySession applies the list of the addressed session, or else those of the available ones, of which one must
// accept the stanza. Without sessions, and for requests that the server answers, the default list has decided.
func (f *Feature) bySession(c *router.Ctx, rules *reach.Rules, p *stanza.Packet, byDefault router.Barrier) router.Barrier {
	if at := c.SessionByResource(p.To.Resource); at != nil {
		return rules.Check(f.r, reach.TagOf(at).Active, p.From, inbound(p))
	}
	cause := byDefault
	for _, at := range c.Sessions() {
		if p.Kind == stanza.KindMessage && at.Eligible() || p.Kind == stanza.KindPresence && at.Available() {
			if cause = rules.Check(f.r, reach.TagOf(at).Active, p.From, inbound(p)); cause == router.NoBarrier {
				break
			}
		}
	}
	return cause
}

// accepts applies one session's list to a stanza that was admitted for the account.
func (f *Feature) accepts(c *router.Ctx, at *router.Attached, p *stanza.Packet) bool {
	from := p.From
	if p.IsError() || p.Kind == stanza.KindIQ && !p.IsRequest() || p.Kind == stanza.KindPresence && f.r.CrossesWalls(p) { // the last: a muted contact goes offline
		return true
	}
	if carbon, ok := p.Child(stanza.NSCarbons, "received"); ok && from == c.User() {
		from, _ = jid.Parse(p.Element(carbon).Find(stanza.NSForward, "forwarded").Find(stanza.NSClient, "message").Attr("from"))
	}
	return from.IsZero() || reach.Of(c).Check(f.r, reach.TagOf(at).Active, from, inbound(p)) != router.PrivacyList
}

// bounce returns the decision on a message or a request.
func bounce(cause router.Barrier) router.Verdict {
	switch cause {
	case router.NoBarrier:
		return router.Pass
	case router.Wall:
		return router.Bounce(wallError()).Because(router.FilteredWall)
	case router.Blocklist:
		return router.Bounce(stanza.NewError(stanza.ServiceUnavailable, "")).Because(router.FilteredBlock)
	}
	return router.Bounce(stanza.NewError(stanza.ServiceUnavailable, "")).Because(router.FilteredPrivacyList)
}

func (f *Feature) verdict(cause router.Barrier, p *stanza.Packet) router.Verdict {
	switch {
	case cause == router.NoBarrier, cause == router.Wall && f.r.CrossesWalls(p):
		return router.Pass
	case cause == router.Wall:
		f.walled.Add(1)
	}

	if p.Kind == stanza.KindMessage || p.IsRequest() {
		return bounce(cause)
	}
	return router.Drop
}

package router

import (
	"muster/internal/jid"
	"muster/router/stanza"
)

// receive handles a stanza for this user.
func (a *Actor) receive(p *stanza.Packet) {
	c := &a.self
	own := sameUser(p.From, a.user)
	if !own {
		if a.ReadOnly() && p.Kind == stanza.KindMessage && p.Type != stanza.TypeError && !a.r.persistedByService(p) {
			a.r.bounce(p, stanza.FromFault(isolatedFault("message.receive", a.user)))
			return
		}
		if v := c.filterInbound(p); v.drop {
			a.r.noteRejected(p, v, RejectedInbound)
			if v.err != nil {
				a.r.bounce(p, v.err)
			}
			return
		}
	}
	if p.Kind == stanza.KindPresence {
		for _, fn := range a.r.reg.presenceIn {
			if fn(c, p) {
				return
			}
		}
	}
	if a.holdReply(p) {
		return
	}
	typ := p.Type
	if p.Kind == stanza.KindMessage {
		typ = p.MessageType()
	}
	a.perform(c, p, decide(p.Kind, typ, a.target(p), a.presence()))
}

func (a *Actor) target(p *stanza.Packet) target {
	switch {
	case p.To.Resource == "":
		return targetBare
	case a.SessionByResource(p.To.Resource) == nil:
		return targetMissing
	case p.Kind == stanza.KindMessage && !p.IsError() && a.Addressee(p.To) == nil:
		return targetBare
	}
	return targetSession
}

// sendOnlyAttr is the attribute that marks a session whose client cannot receive messages (BindRequest.SendOnly).
const sendOnlyAttr = "send-only"

// Addressee returns the session that receives messages addressed to a full JID; nil if there is none.
func (a *Actor) Addressee(to jid.JID) *Attached {
	if at := a.SessionByResource(to.Resource); at != nil && at.Attr(sendOnlyAttr) == "" {
		return at
	}
	return nil
}

// presence summarizes the availability of the user's sessions.
func (a *Actor) presence() presenceState {
	have := stateNone
	for _, at := range a.sessions {
		switch {
		case at.Presence == nil:
		case at.Priority >= 0:
			return stateReady
		default:
			have = stateNegative
		}
	}
	return have
}

// eligible returns the available sessions of priority 0 or more.
func (a *Actor) eligible() []*Attached {
	var out []*Attached
	for _, at := range a.sessions {
		if at.eligible() {
			out = append(out, at)
		}
	}
	return out
}

func (a *Actor) available() []*Attached {
	var out []*Attached
	for _, at := range a.sessions {
		if at.Presence != nil {
			out = append(out, at)
		}
	}
	return out
}

func (a *Actor) perform(c *Ctx, p *stanza.Packet, do action) {
	if p.Kind == stanza.KindMessage && (do == doDeliver || do == doAll || do == doStore) {
		if a.persist(c, p) { // persist the message here if the sender's home node did not
			return
		}
	}
	switch do {
	case doIgnore:
		a.r.count.ignored.Add(1)
	case doHandleIQ:
		a.dispatchIQ(c, Account, p)
	case doDeliver:
		a.deliver(c, p, []*Attached{a.SessionByResource(p.To.Resource)})
	case doAll:
		to := a.eligible()
		if p.Kind == stanza.KindMessage {
			a.recent.add(p, a.bound, len(to))
		}
		a.deliver(c, p, to)
	case doEvery:
		a.deliver(c, p, a.available())
	case doStore, doRefuse:
		a.r.noteRejected(p, Drop, RejectedNoSession)
		a.r.bounce(p, stanza.NewError(stanza.ServiceUnavailable, ""))
	}
}

package calls

import (
	"slices"
	"time"

	"muster/feature/messaging/jingle"
	"muster/feature/messaging/message"
	archive "muster/feature/messaging/message/state"
	"muster/feature/telephony/calls/state"
	"muster/internal/jid"
	"muster/internal/model/signaling"
	"muster/router"
	"muster/router/stanza"
)

// Under do-not-disturb a proposal is archived, but withheld from the devices until the caller gives up. They then get it
// together with its retraction, which clients show as a missed call. To the caller it is a call that nobody answers.

const (
	maxWithheld  = 32          // proposals for one user; further ones are only in the archive
	withholdTime = time.Minute // after which the server retracts a proposal itself

	proceededAttr = "call-proceeded" // session attribute: caller and ID of the last proposal that the client took
)

type proposal struct {
	p    *stanza.Packet
	id   string
	sent time.Time
}

type withheldKey struct{}

func withheld(c *router.Ctx) *[]proposal {
	return router.Value(c.Actor, withheldKey{}, func() *[]proposal { return new([]proposal) })
}

func proposalName(caller jid.JID, id string) string {
	return caller.Bare().String() + " " + id
}

// noteProceeded exempts a call that the client has answered. It may have found a withheld proposal in the archive, whose
// later retraction would end the call.
func noteProceeded(c *router.Ctx, caller jid.JID, id string) {
	takeWithheld(c, caller, id)
	if len(id) <= state.MaxID {
		_ = c.SetAttr(c.Session, proceededAttr, proposalName(caller, id)) // without it, do-not-disturb stops the call
	}
}

func (f *Feature) doNotDisturb(c *router.Ctx, p *stanza.Packet) router.Verdict {
	s, ok := jingle.Read(p)
	switch {
	case !ok, p.Kind == stanza.KindMessage && p.Number == 0 && !message.IsTransient(p): // filtered again once it is persisted
	case s.Action == signaling.End && p.Kind == stanza.KindMessage:
		release(c, p.From, s.ID, false)
	case !s.Action.Offers() || !f.presence.DoNotDisturb(c.User()):
	case s.Action == signaling.Propose:
		return f.withhold(c, p, s)
	default:
		return f.declineDirect(c, p, s)
	}
	return router.Pass
}

func (f *Feature) withhold(c *router.Ctx, p *stanza.Packet, s jingle.Signal) router.Verdict {
	sent := time.Now()
	if m, ok := archive.ByNumber(c.Messages(), p.Number); ok {
		sent = m.Time
	}
	if time.Since(sent) > ringTimeout || !slices.ContainsFunc(c.Sessions(), (*router.Attached).Eligible) {
		return router.Pass // an offline message
	}
	all := withheld(c)
	if len(*all) < maxWithheld && !slices.ContainsFunc(*all, func(w proposal) bool { return w.id == s.ID && w.p.From == p.From }) {
		f.silenced.Add(1)
		*all = append(*all, proposal{p, s.ID, sent})
		c.After(withholdTime, func(c *router.Ctx) { release(c, p.From, s.ID, true) })
	}
	return router.Drop
}

func takeWithheld(c *router.Ctx, caller jid.JID, id string) (proposal, bool) {
	all := withheld(c)
	i := slices.IndexFunc(*all, func(w proposal) bool { return w.id == id && w.p.From.Bare() == caller.Bare() })
	if i < 0 {
		return proposal{}, false
	}
	w := (*all)[i]
	*all = slices.Delete(*all, i, i+1)
	return w, true
}

// release delivers a withheld proposal. Unless retract is set, the caller's own retraction follows.
func release(c *router.Ctx, caller jid.JID, id string, retract bool) {
	w, ok := takeWithheld(c, caller, id)
	if !ok || !c.Router().Accepts(c.User(), w.p).Passes() {
		return
	}
	late := w.p.Delayed(c.User().Domain, w.sent).Clone()
	late.Number = 0 // it has left the offline queue
	for _, at := range c.Sessions() {
		if !at.Eligible() || late.To.Resource != "" && late.To != at.JID {
			continue
		}
		if c.Deliver(at, late); retract {
			c.Deliver(at, jingle.Cancel(late.From, late.To, "retract", id))
		}
	}
}

// declineDirect answers a session-initiate that the device did not ask for, and leaves a missed call in the archive.
// A caller who may not see the user's presence gets the error for an offline device.
func (f *Feature) declineDirect(c *router.Ctx, p *stanza.Packet, s jingle.Signal) router.Verdict {
	at := c.SessionByResource(p.To.Resource)
	if at == nil || at.Attr(proceededAttr) == proposalName(p.From, s.ID) || joinedGroupCall(at, p) {
		return router.Pass
	}
	f.archiveMissed(c, p.From, s)
	if !f.r.May(p.From, router.SeePresence, c.User()) {
		return router.Bounce(stanza.NewError(stanza.ServiceUnavailable, ""))
	}
	busy := jingle.Terminate(p.To, p.From, s.ID, "busy")
	f.observe(c, busy, jingle.Signal{Action: signaling.End, ID: s.ID, Reason: "busy"})
	c.Reply(p.Result(nil))
	c.Route(busy)
	return router.Drop
}

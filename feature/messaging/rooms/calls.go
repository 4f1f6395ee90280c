package rooms

import (
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Calls tracks the Jingle calls between occupants, whose real JIDs only the room knows.
type Calls interface {
	// Enabled reports whether the administrator allows calls.
	Enabled() bool
	// ThroughRoom observes a stanza from the real JID p.From, shown as sender, to the occupant p.To, who is recipient.
	// It returns the recipient's client that takes part in the call, or the zero JID.
	ThroughRoom(c *router.Ctx, p *stanza.Packet, sender, recipient jid.JID, anonymous bool) jid.JID
}

// UseCalls has calls between occupants tracked. Call it before Setup.
func (f *Feature) UseCalls(calls Calls) { f.calls = calls }

// observeCall reports a relayed stanza, and returns the occupant's client that receives it if it is an IQ.
func (r *room) observeCall(c *router.Ctx, p *stanza.Packet, from *seat, to *occupant) jid.JID {
	first := to.address()
	if r.f.calls == nil {
		return first
	}
	device := r.f.calls.ThroughRoom(c, p, r.jid.WithResource(from.who.nick), first, !r.open(to))
	if s := r.seats[device]; s != nil && s.who == to {
		return device
	}
	return first
}

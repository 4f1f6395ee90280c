package rooms

import (
	"slices"
	"strconv"

	"muster/feature/messaging/jingle"
	"muster/router/stanza"
)

// A room's call (XEP-0272) consists of the seats whose presence says so. It has no other state, so it follows the
// room's access rules and failover. The participants connect to each other with ordinary Jingle sessions.

// maxInCall is the number of participants of a call. Each one sends its media to all others.
const maxInCall = 8

// callSeat returns the device with which an occupant is in the call, or nil.
func (o *occupant) callSeat() *seat {
	if i := slices.IndexFunc(o.seats, func(s *seat) bool { return jingle.InGroupCall(s.status) }); i >= 0 {
		return o.seats[i]
	}
	return nil
}

func (o *occupant) inCall() bool { return o.callSeat() != nil }

// refuseCall returns why a presence may not join the call, or nil. o is nil for a new occupant.
func (r *room) refuseCall(p *stanza.Packet, o *occupant, as role) *stanza.Error {
	switch {
	case !p.Has(jingle.NSMuji, "muji") || o != nil && o.inCall():
		return nil
	case r.f.calls != nil && !r.f.calls.Enabled():
		return stanza.NewError(stanza.NotAllowed, "calls are disabled by the administrator")
	case as < participant:
		return stanza.NewError(stanza.Forbidden, "you have no voice in this room, so you cannot join its call")
	case !r.discloses(&occupant{role: as}):
		return stanza.NewError(stanza.Forbidden, "this room does not show your presence, so you cannot join its call")
	case r.callSize() >= maxInCall:
		return stanza.NewError(stanza.PolicyViolation, "the call is full: it can have "+strconv.Itoa(maxInCall)+" participants")
	}
	return nil
}

func (r *room) callSize() (n int) {
	for _, o := range r.occupants {
		if o.inCall() {
			n++
		}
	}
	return n
}

// takeCallOver takes an occupant's other devices out of the call when one joins: the room shows only one of them.
func (s *seat) takeCallOver() {
	if !jingle.InGroupCall(s.status) {
		return
	}

	for _, other := range s.who.seats {
		if other != s && jingle.InGroupCall(other.status) {
			other.status = jingle.WithoutGroupCall(other.status)
		}
	}
}

// signalsCall reports whether an IQ is Jingle between two participants of the call. It needs no right to private messages.
func signalsCall(iq *stanza.Packet, from *seat, to *occupant) bool {
	return iq.Has(stanza.NSJingle, "jingle") && from.who.callSeat() == from && to.inCall()
}

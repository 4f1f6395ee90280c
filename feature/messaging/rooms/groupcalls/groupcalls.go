// Package groupcalls lets the occupants of a MUC room call each other, and hold a group call (XEP-0272).
//
// A room's call consists of the devices whose presence says so. It has no other state, so it follows the room's access
// rules and failover. The participants connect to each other with ordinary Jingle sessions.
package groupcalls

import (
	"strconv"

	"muster/feature/messaging/jingle"
	"muster/feature/messaging/rooms"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// maxInCall is the number of participants of a call. Each one sends its media to all others.
const maxInCall = 8

// Calls tracks the Jingle calls between occupants, whose real JIDs only the room knows.
type Calls interface {
	// Enabled reports whether the administrator allows calls.
	Enabled() bool
	// ThroughRoom is rooms.Extension.Relay. It returns the recipient's client that takes part in the call.
	ThroughRoom(c *router.Ctx, p *stanza.Packet, sender, recipient jid.JID, anonymous bool) jid.JID
}

// Feature extends rooms with calls.
type Feature struct {
	rooms *rooms.Feature
	calls Calls
}

// New returns the feature.
func New(muc *rooms.Feature, calls Calls) *Feature { return &Feature{muc, calls} }

// Setup implements router.Feature.
func (f *Feature) Setup(*router.Registry) error {
	f.rooms.Extend(rooms.Extension{
		RefusePresence: f.refuseJoin,
		Relay:          f.calls.ThroughRoom,
		Activity:       &rooms.Activity{In: jingle.InGroupCall, Without: jingle.WithoutGroupCall, Signals: isJingle},
	})
	return nil
}

func isJingle(iq *stanza.Packet) bool { return iq.Has(stanza.NSJingle, "jingle") }

// refuseJoin returns why a presence may not join the call, or nil.
func (f *Feature) refuseJoin(r rooms.Room, o rooms.Occupant, p *stanza.Packet) *stanza.Error {
	switch {
	case !p.Has(jingle.NSMuji, "muji") || jingle.InGroupCall(o.Status):
		return nil
	case !f.calls.Enabled():
		return stanza.NewError(stanza.NotAllowed, "calls are disabled by the administrator")
	case o.Role < rooms.Participant:
		return stanza.NewError(stanza.Forbidden, "you have no voice in this room, so you cannot join its call")
	case !r.Discloses(o.Role):
		return stanza.NewError(stanza.Forbidden, "this room does not show your presence, so you cannot join its call")
	case callSize(r) >= maxInCall:
		return stanza.NewError(stanza.PolicyViolation, "the call is full: it can have "+strconv.Itoa(maxInCall)+" participants")
	}
	return nil
}

func callSize(r rooms.Room) (n int) {
	for o := range r.Occupants() {
		if jingle.InGroupCall(o.Status) {
			n++
		}
	}
	return n
}

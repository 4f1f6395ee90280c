package duties

import (
	"muster/feature/messaging/duties/state"
	"muster/internal/jid"
	"muster/router"
)

// OnCallFor reports whether a conversation is a duty that a user holds, or one of that duty's rooms. Quiet hours do not
// apply to it.
func OnCallFor(r *router.Router, u jid.JID, conversation string) bool {
	d, isDuty := state.Get(r.State(), conversation)
	if room, err := jid.Parse(conversation); err == nil && r.Resolve(room).Class == router.ServiceJID {
		d, isDuty = state.OfRoom(r.State(), room)
	}
	return isDuty && d.HeldBy(r.State(), u)
}

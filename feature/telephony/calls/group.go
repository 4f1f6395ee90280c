package calls

import (
	"muster/feature/messaging/jingle"
	"muster/router"
	"muster/router/stanza"
)

// The room decides who is in a group call. Here each pair of participants is a call like any other.

// groupCallAttr is the session attribute with the room whose call the client has joined.
const groupCallAttr = "call-room"

// noteGroupCall follows a client's directed presence.
func noteGroupCall(c *router.Ctx, p *stanza.Packet) {
	if p.Kind != stanza.KindPresence || p.To.Resource == "" || c.Session == nil {
		return
	}

	room, noted := p.To.Bare().String(), c.Session.Attr(groupCallAttr)
	switch joined := p.Type == "" && p.Has(jingle.NSMuji, "muji"); {
	case joined && noted != room:
		_ = c.SetAttr(c.Session, groupCallAttr, room) // without it, do-not-disturb stops later participants
	case !joined && noted == room:
		_ = c.SetAttr(c.Session, groupCallAttr, "") // deleting cannot exceed a limit
	}
}

// joinedGroupCall reports whether a session-initiate belongs to the group call that a client is in.
func joinedGroupCall(at *router.Attached, iq *stanza.Packet) bool {
	room := jingle.GroupCallRoom(iq)
	return room != "" && at.Attr(groupCallAttr) == room
}

package jingle

import (
	"bytes"

	"muster/internal/jid"
	"muster/router/stanza"
)

// NSMuji is the namespace of Multiparty Jingle (XEP-0272). Its element <muji/> in an occupant's presence says that the
// client takes part in the room's call, and in a session-initiate names that room.
const NSMuji = "urn:xmpp:jingle:muji:0"

// InGroupCall reports whether the children of a presence say that its sender is in a group call.
func InGroupCall(children []byte) bool {
	return bytes.Contains(children, []byte(NSMuji)) && presenceWith(children).Has(NSMuji, "muji")
}

// WithoutGroupCall returns the children of a presence without the group call.
func WithoutGroupCall(children []byte) []byte {
	return presenceWith(children).Without(func(ch *stanza.Child) bool { return ch.Space == NSMuji }).Inner
}

func presenceWith(children []byte) *stanza.Packet {
	return stanza.WithInner(stanza.KindPresence, "", "", jid.JID{}, jid.JID{}, children)
}

// GroupCallRoom returns the room whose call a session-initiate belongs to; "" for a one-to-one call.
func GroupCallRoom(iq *stanza.Packet) string {
	payload, ok := iq.Child(stanza.NSJingle, "jingle")
	if !ok {
		return ""
	}
	return iq.Element(payload).Find(NSMuji, "muji").Attr("room")
}

package rooms

import (
	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// nsNick (XEP-0172) in a request for an affiliation list asks for the members' display names.
const nsNick = "http://jabber.org/protocol/nick"

// maxNameBytes bounds the names in one list, so that it fits into a session's queue.
const maxNameBytes = 128 << 10

// maxListedIDs bounds the occupant IDs in one list likewise.
const maxListedIDs = 250

// nameWriter returns a function that adds a member's display name to a list item, if the request asks for names.
// Federated users get none, and an ethical wall hides the names behind it.
func (r *room) nameWriter(c *router.Ctx, iq *stanza.Packet) func(b *stanza.Builder, member string) {
	payload, _ := iq.Payload()
	if iq.Element(payload).Find(nsNick, "nick") == nil || r.f.IsFederated(iq.From) {
		return func(*stanza.Builder, string) {}
	}

	// Occupant IDs attribute archived messages to accounts, which JIDs cannot: they are reused. They would also expose
	// the authors of a time when the room was semi-anonymous.
	left, idsLeft := maxNameBytes, maxListedIDs
	if stored, _ := state.Get(c.State(), r.jid); r.config.Anonymous || !stored.Disclosed.IsZero() {
		idsLeft = 0
	}

	return func(b *stanza.Builder, member string) {
		who, err := jid.Parse(member)
		if left <= 0 || err != nil || !r.f.r.May(iq.From, router.ShareRoom, who) {
			return
		}

		name := state.DisplayName(c.State(), member)
		if name == "" {
			return
		}
		b.TextElement("nick", nsNick, name)
		left -= len(nsNick) + len(name)

		if idsLeft > 0 {
			b.Leaf("occupant-id", nsOccupantID, "id", r.occupantID(c, who))
			idsLeft--
		}
	}
}

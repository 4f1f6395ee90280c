package rooms

import (
	peering "muster/feature/identity/peers/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// nsNick (XEP-0172) in a request for an affiliation list asks for the members' display names.
const nsNick = "http://jabber.org/protocol/nick"

// maxNameBytes bounds the names in one list, so that it fits into a session's queue.
const maxNameBytes = 128 << 10

// nameWriter returns a function that adds a member's display name to a list item, if the request asks for names.
// Federated users get none, and an ethical wall hides the names behind it.
func (r *room) nameWriter(c *router.Ctx, iq *stanza.Packet) func(b *stanza.Builder, member string) {
	payload, _ := iq.Payload()
	if iq.Element(payload).Find(nsNick, "nick") == nil || r.f.isRemote(iq.From) {
		return func(*stanza.Builder, string) {}
	}
	left := maxNameBytes
	return func(b *stanza.Builder, member string) {
		if who, err := jid.Parse(member); left <= 0 || err != nil || r.f.r.Separated(iq.From, who) {
			return
		}
		u, local := user.Get(c.State(), member)
		if !local {
			u.DisplayName, _ = peering.DisplayName(c.State(), member)
		}
		if u.DisplayName != "" {
			b.TextElement("nick", nsNick, u.DisplayName)
			left -= len(nsNick) + len(u.DisplayName)
		}
	}
}

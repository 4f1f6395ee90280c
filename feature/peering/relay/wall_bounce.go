package relay

import (
	"bytes"

	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// wallBounce handles a peer's bounce of a message that was in transit when a wall was created. The wall would drop it
// here, so the sender gets an error from the own domain instead, without any of the bounce's content.
func (f *Feature) wallBounce(p *stanza.Packet) bool {
	if p.Kind != stanza.KindMessage || !p.IsError() || !f.r.IsPeer(p.From) || !f.r.IsLocal(p.To) || f.r.May(p.From, router.Route, p.To) || !bytes.Contains(p.Inner, []byte(router.WallText)) {
		return false
	}
	refusal := stanza.NewError(stanza.PolicyViolation, router.WallText)
	refusal.Type = stanza.Cancel
	f.r.RoutePacket(stanza.WithInner(p.Kind, "", p.ID, p.To, jid.JID{Domain: p.To.Domain}, nil).ErrorReply(refusal))
	return true
}

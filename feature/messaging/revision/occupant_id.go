package revision

import "muster/router/stanza"

// OccupantID returns a message's occupant ID (XEP-0421), or "". In a direct message it is the tag that distinguishes
// the accounts that have had the sender's JID (package authorship).
func OccupantID(p *stanza.Packet) string { return childID(p, stanza.NSOccupantID, "occupant-id") }

// WithOccupantID replaces a message's occupant ID. The result has none if id is empty, or the message has no text and amends nothing.
func WithOccupantID(p *stanza.Packet, id string) *stanza.Packet {
	if p.Has(stanza.NSOccupantID, "") {
		p = p.Without(func(ch *stanza.Child) bool { return ch.Space == stanza.NSOccupantID })
	}
	if id == "" || !hasText(p) && !Amends(p) && !p.Has(nsRetract, "") {
		return p
	}
	return p.With(stanza.NewBuilder("").Leaf("occupant-id", stanza.NSOccupantID, "id", id).Bytes())
}

package revision

import "muster/router/stanza"

// NSHolder is the namespace of the tag that distinguishes the accounts that have had one JID. Package authorship adds it.
const NSHolder = "urn:muster:holder:0"

// Holder returns a message's holder tag. The messages of a JID's first holder have none.
func Holder(p *stanza.Packet) string { return childID(p, NSHolder, "holder") }

// WithHolder replaces a message's holder tag. The result has none if tag is empty, or the message has no text and amends nothing.
func WithHolder(p *stanza.Packet, tag string) *stanza.Packet {
	if p.Has(NSHolder, "") {
		p = p.Without(func(ch *stanza.Child) bool { return ch.Space == NSHolder })
	}
	if tag == "" || !hasText(p) && !Amends(p) && !p.Has(nsRetract, "") {
		return p
	}
	return p.With(stanza.NewBuilder("").Leaf("holder", NSHolder, "id", tag).Bytes())
}

package rooms

import (
	"slices"

	"muster/feature/contacts/visible"
	"muster/feature/messaging/mention"
	"muster/internal/jid"
	"muster/router/stanza"
)

// Namespaces of XEP-0425 before version 0.3, which clients still act on.
const (
	nsOldModerate = "urn:xmpp:message-moderate:0"
	nsOldRetract  = "urn:xmpp:message-retract:0"
	nsFasten      = "urn:xmpp:fasten:0"
)

func (r *room) sanitize(p *stanza.Packet) *stanza.Packet { return r.f.Sanitize(r.jid, p) }

// Sanitize removes the elements that only the room may send from an occupant's message or presence.
func (f *Feature) Sanitize(room jid.JID, p *stanza.Packet) *stanza.Packet {
	return mention.WithoutUserGroups(p).Without(func(ch *stanza.Child) bool {
		switch ch.Space {
		case stanza.NSMUC, stanza.NSMUCUser, stanza.NSMAM, stanza.NSBot, nsOccupantID, nsHats, Namespace, nsVersions, stanza.NSAttendance, nsModerate, nsOldModerate, visible.NS:
			return true
		case stanza.NSStanzaID:
			return ch.Local == "stanza-id"
		case stanza.NSDelay, stanza.NSDelayLegacy:
			from, err := jid.Parse(p.Element(*ch).Attr("from"))
			return err == nil && from.Domain == room.Domain
		case nsRetract, nsOldRetract, nsFasten:
			return ch.Local == "retracted" || slices.ContainsFunc(p.Element(*ch).Elements(), func(e *stanza.Element) bool { return e.Local == "moderated" })
		case stanza.NSAddresses: // the sender's real JID in history
			return slices.ContainsFunc(p.Element(*ch).Elements(), func(e *stanza.Element) bool { return e.Attr("type") == "ofrom" })
		case stanza.NSData: // the voice request that moderators get
			return stanza.ReadForm(p.Element(*ch)).Has("muc#request_allow")
		}
		return slices.ContainsFunc(f.extensions, func(x *Extension) bool { return x.Reserved && x.Namespace == ch.Space })
	})
}

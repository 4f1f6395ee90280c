package stanza

import (
	"slices"

	"muster/internal/jid"
	"muster/router/xmltok"
)

// NSBot is the namespace of the element with which the server marks a message from a bot or webhook.
const NSBot = "urn:muster:bot:0"

// NSAttendance is the namespace of the joins and leaves in a MUC room's archive.
const NSAttendance = "urn:muster:attendance"

// NSMusterInbox is the namespace of Muster's additions to the conversation list.
const NSMusterInbox = "urn:muster:inbox:0"

// StripForged returns a client's stanza without the children that only servers may add, and that could deceive the
// recipient (XEP-0359 section 6, XEP-0203 section 4, XEP-0280 section 11, XEP-0313 section 6, XEP-0421, XEP-0045):
//
//   - <stanza-id/> and <delay/> attributed to a JID of a local domain. A delay from the sender itself is allowed,
//     because clients use it to report how long they have been away;
//   - <occupant-id/>, and <x/> in the muc#user namespace, except for invitations and declines, which clients send;
//   - <sent/> and <received/> of carbon copies, and <result/> and <fin/> of MAM;
//   - <bot/>.
//
// p.From must already be set. local reports whether a domain is served here. If nothing is forged, p itself is
// returned.
func StripForged(p *Packet, local func(domain string) bool) *Packet {
	return p.Without(func(c *Child) bool { return forged(p, c, local) })
}

// StripForgedRemote is like StripForged, for a stanza from a remote server. Unlike a client, a server may send MUC
// occupant data for its own rooms and MAM results. It may not add elements on behalf of local JIDs.
func StripForgedRemote(p *Packet, local func(domain string) bool) *Packet {
	return p.Without(func(c *Child) bool {
		switch c.Space {
		case NSStanzaID:
			return c.Local == "stanza-id" && claimsStanzaID(p, c, local)
		case NSDelay, NSDelayLegacy:
			return claimsDelay(p, c, local)
		case NSBot:
			return p.Kind != KindIQ
		case NSCarbons:
			return p.Kind == KindMessage && (c.Local == "sent" || c.Local == "received")
		}
		return false
	})
}

// StripForgedPeer is like StripForgedRemote, for a stanza from a peer cluster. A peer cluster serves some of the same
// IM domains as this one. It may therefore add <delay/> elements that name those domains.
func StripForgedPeer(p *Packet, local func(domain string) bool) *Packet {
	return p.Without(func(c *Child) bool { return (c.Space == NSStanzaID || c.Space == NSCarbons) && forged(p, c, local) })
}

// Without returns a copy of p without the top-level children for which drop returns true, and without text between
// children. If no child is dropped, it returns p itself.
func (p *Packet) Without(drop func(c *Child) bool) *Packet {
	first := slices.IndexFunc(p.Children, func(c Child) bool { return drop(&c) })
	if first < 0 {
		return p
	}
	inner := make([]byte, 0, len(p.Inner))
	for i := range p.Children {
		if c := &p.Children[i]; i < first || i > first && !drop(c) {
			inner = append(inner, p.Inner[c.Start:c.End]...)
		}
	}
	c := WithInner(p.Kind, p.Type, p.ID, p.From, p.To, inner)
	c.Lang, c.Number = p.Lang, p.Number
	return c
}

func forged(p *Packet, c *Child, local func(string) bool) bool {
	switch c.Space {
	case NSStanzaID:
		return c.Local == "stanza-id" && claimsStanzaID(p, c, local)
	case NSDelay, NSDelayLegacy:
		return claimsDelay(p, c, local)
	case NSOccupantID, NSBot:
		return p.Kind != KindIQ
	case NSCarbons:
		return p.Kind == KindMessage && (c.Local == "sent" || c.Local == "received")
	case NSMAM:
		return p.Kind == KindMessage && (c.Local == "result" || c.Local == "fin")
	case NSMUCUser:
		return p.Kind != KindIQ && !fromClient(p, c)
	}
	return false
}

// claimsStanzaID reports whether a <stanza-id/> element is forged. It is forged if its 'by' attribute is missing,
// invalid, or a JID of a local domain.
func claimsStanzaID(p *Packet, c *Child, local func(string) bool) bool {
	by, valid := stanzaIDAuthor(p, c)
	return !valid || local(by.Domain)
}

func stanzaIDAuthor(p *Packet, c *Child) (by jid.JID, valid bool) {
	by, err := jid.Parse(startAttr(p, c, "by"))
	return by, err == nil
}

// HasStanzaID reports whether p has a <stanza-id/> element whose 'by' attribute is the given JID.
func (p *Packet) HasStanzaID(by jid.JID) bool {
	return slices.ContainsFunc(p.Children, func(c Child) bool {
		if c.Space != NSStanzaID || c.Local != "stanza-id" {
			return false
		}
		author, valid := stanzaIDAuthor(p, &c)
		return valid && author == by
	})
}

// claimsDelay reports whether a <delay/> element is forged. It is forged if its 'from' attribute is invalid, or is a
// JID of a local domain that is not the sender's own.
func claimsDelay(p *Packet, c *Child, local func(string) bool) bool {
	from := startAttr(p, c, "from")
	if from == "" {
		return false
	}
	j, err := jid.Parse(from)
	return err != nil || local(j.Domain) && j.Bare() != p.From.Bare()
}

// fromClient reports whether a muc#user element is one of those that clients send:
// a mediated invitation or a decline (XEP-0045 section 7.8.2).
func fromClient(p *Packet, c *Child) bool {
	e := p.Element(*c)
	for _, child := range e.Elements() {
		if child.Local != "invite" && child.Local != "decline" {
			return false
		}
	}
	return len(e.Elements()) > 0
}

// startAttr returns an attribute of a child's start tag, or "".
func startAttr(p *Packet, c *Child, name string) string {
	t, err := xmltok.NewReader(p.ChildBytes(*c), NSClient).Next()
	if err != nil {
		return ""
	}
	for _, a := range t.Attrs {
		if a.Local == name && a.Space == "" {
			return a.Value
		}
	}
	return ""
}

// NeverRelayed reports whether p is a request that only a server may send to a client: a push of a roster or a
// block list. From another user it is forged, and must be answered instead of delivered (RFC 6121 section 2.1.6,
// XEP-0191 section 3.3).
func NeverRelayed(p *Packet) bool {
	return p.Kind == KindIQ && p.Type == TypeSet && (p.Has(NSRoster, "") || p.Has(NSBlocking, ""))
}

package revision

import (
	"hash/crc32"
	"slices"

	message "muster/feature/messaging/message/state"
	"muster/feature/records/e2ee"
	"muster/router/stanza"
)

const (
	nsRetract    = "urn:xmpp:message-retract:1"
	nsOldRetract = "urn:xmpp:message-retract:0"
	nsFasten     = "urn:xmpp:fasten:0"
	nsModerate   = "urn:xmpp:message-moderate:1"
	nsReply      = "urn:xmpp:reply:0"
	nsReactions  = "urn:xmpp:reactions:0"
)

// IsOriginal reports whether a stanza is a message with text, plain or encrypted, that does not amend or react to another.
func IsOriginal(p *stanza.Packet) bool {
	return hasText(p) && childID(p, stanza.NSCorrect, "replace") == ""
}

// CorrectedID returns the ID of the message whose text a stanza replaces; "" if it is no correction.
func CorrectedID(p *stanza.Packet) string {
	if !hasText(p) {
		return ""
	}
	return childID(p, stanza.NSCorrect, "replace")
}

// IsRetraction reports whether a stanza retracts a message.
func IsRetraction(p *stanza.Packet) bool {
	return p.Kind == stanza.KindMessage && !p.IsError() && retractedID(p) != ""
}

// Amends reports whether a stanza is a correction, retraction, reaction or other fastening. These may have a fallback body.
func Amends(p *stanza.Packet) bool {
	return retractedID(p) != "" || childID(p, stanza.NSCorrect, "replace") != "" || p.Has(nsReactions, "") || p.Has(nsFasten, "apply-to")
}

// hasText ignores the fallback bodies of retractions and reactions.
func hasText(p *stanza.Packet) bool {
	return (p.Has(stanza.NSClient, "body") || e2ee.Of(p) == e2ee.Encrypted) && retractedID(p) == "" && !p.Has(nsReactions, "")
}

func retractedID(p *stanza.Packet) string {
	if ch, ok := p.Child(nsFasten, "apply-to"); ok && !p.Has(nsRetract, "retract") { // before version 0.4 of XEP-0424
		if el := p.Element(ch); el.Find(nsOldRetract, "retract") != nil {
			return el.Attr("id")
		}
	}
	return childID(p, nsRetract, "retract")
}

func childID(p *stanza.Packet, space, local string) string {
	ch, ok := p.Child(space, local)
	if !ok {
		return ""
	}
	return p.Element(ch).Attr("id")
}

// header is what links a message to others.
type header struct {
	at                 *message.Message // without its XML
	archiveID          string
	author             string    // within one conversation; byRoom for the room's own messages
	occupantID         []byte    // set if it alone identifies the author: a room's archive keeps the JID from before a rename
	ids                [2]string // id and origin-id; either may be empty
	replaces, retracts string
	groupchat, hasText bool
	body               uint32 // checksum
}

const byRoom = "room"

// readHeader returns nil for a malformed stanza.
func readHeader(m *message.Message, owner string) *header {
	p, err := stanza.ParsePacket(m.XML)
	if err != nil {
		return nil
	}
	h := &header{at: position(m), archiveID: m.ID(owner), ids: [2]string{p.ID, childID(p, stanza.NSStanzaID, "origin-id")},
		retracts: retractedID(p), groupchat: p.MessageType() == stanza.TypeGroupchat}
	if body, ok := p.Child(stanza.NSClient, "body"); ok {
		h.body = crc32.ChecksumIEEE(p.ChildBytes(body))
	}
	if h.hasText = hasText(p); h.hasText {
		h.replaces = childID(p, stanza.NSCorrect, "replace")
	}
	occupant := OccupantID(p)
	if h.groupchat && occupant != "" && p.From.Resource != "" && p.From.Bare().String() == owner {
		h.author, h.occupantID = "\x00"+occupant, []byte(occupant)
		return h
	}
	if occupant == "" && m.To == owner && (h.groupchat || p.Has(stanza.NSMUCUser, "x")) {
		occupant = "/" + p.From.Resource
	}
	if h.author = m.From + "\x00" + m.To + "\x00" + occupant; h.groupchat && p.From.String() == owner {
		h.author = byRoom
	}
	return h
}

func (h *header) has(id string) bool { return slices.Contains(h.ids[:], id) }

func position(m *message.Message) *message.Message {
	at := *m
	at.XML = nil
	return &at
}

// identifies reports whether an element belongs to a message's identity instead of its content.
func identifies(ch *stanza.Child) bool {
	return ch.Space == stanza.NSStanzaID || ch.Space == stanza.NSOccupantID || ch.Space == stanza.NSCorrect || ch.Space == stanza.NSDelay
}

// withContent returns a message with the content of its correction. Encrypted payloads stay where they are,
// because clients can decrypt each only once.
func withContent(p, correction *stanza.Packet) *stanza.Packet {
	if e2ee.Of(p) == e2ee.Encrypted {
		return p
	}
	stays := func(ch *stanza.Child) bool {
		switch ch.Space {
		case stanza.NSMUCUser, stanza.NSMarkers, stanza.NSReceipts:
			return true
		case nsReply:
			return !correction.Has(nsReply, "")
		}
		return identifies(ch) || ch.Space == stanza.NSClient && ch.Local == "thread"
	}
	onlyBody := e2ee.Of(correction) == e2ee.Encrypted
	content := correction.Without(func(ch *stanza.Child) bool { return stays(ch) || onlyBody && ch.Local != "body" })
	return p.Without(func(ch *stanza.Child) bool { return !stays(ch) }).With(content.Inner)
}

// tombstone returns a retracted message without its content (XEP-0424 and XEP-0425, section 4). notice is the
// retraction's stanza, or empty if it has left the offline queue.
func tombstone(p *stanza.Packet, by *header, notice []byte) *stanza.Packet {
	b := stanza.NewBuilder("")
	if p.Has(stanza.NSMUCUser, "x") && !by.groupchat {
		b.Leaf("x", stanza.NSMUCUser)
	}
	b.Open("retracted", nsRetract, "stamp", by.at.Time.UTC().Format("2006-01-02T15:04:05.000000Z"), "id", by.ids[0])
	if n, err := stanza.ParseElement(notice); err == nil && by.author == byRoom {
		retract := n.Find(nsRetract, "retract")
		moderated := retract.Find(nsModerate, "moderated")
		b.Open("moderated", nsModerate, "by", moderated.Attr("by"))
		b.Leaf("occupant-id", stanza.NSOccupantID, "id", moderated.Find(stanza.NSOccupantID, "occupant-id").Attr("id")).Close()
		if reason := retract.Find(nsRetract, "reason").Text(); reason != "" {
			b.TextElement("reason", "", reason)
		}
	}
	return p.Without(func(ch *stanza.Child) bool { return !identifies(ch) }).With(b.Bytes())
}

package archive

import (
	"bytes"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// nsForward marks a copy of another message with its first author and time. XEP-0297 does not serve: some clients
// reject a message that has its element.
const nsForward = "urn:muster:forward:0"

// IsForward reports whether a stanza is a forwarded message.
func IsForward(p *stanza.Packet) bool {
	return p.Kind == stanza.KindMessage && p.Has(nsForward, "original")
}

// ForwardCrossesWall reports whether p is a forwarded message whose author an ethical wall separates from a reader.
// An anonymous author may be on any side, so a reader behind a wall must then be on the forwarder's sides.
func ForwardCrossesWall(r *router.Router, p *stanza.Packet, forwarder, reader jid.JID) bool {
	walls := r.Walls()
	if walls == nil || !IsForward(p) || !walls.Covers(reader) {
		return false
	}

	child, _ := p.Child(nsForward, "original")
	original := p.Element(child)
	author, authorErr := jid.Parse(original.Attr("from"))
	written, timeErr := time.Parse(time.RFC3339Nano, original.Attr("stamp"))
	if authorErr != nil || timeErr != nil {
		return walls.Sides(reader) != walls.Sides(forwarder)
	}

	name := author.Bare().String()
	m := &message.Message{From: name, Time: written}
	names := possibleAuthors(r.State(), m)
	if user.Exists(r.State(), name) { // a user's archive has the present JID of a renamed author
		names = append(names, name)
	}
	return !mayRead(r, reader, m, names)
}

// RefuseForward returns the error for a message that must not be forwarded to a reader, and records the attempt.
// It returns nil for any other stanza.
func RefuseForward(c *router.Ctx, p *stanza.Packet, reader jid.JID) *stanza.Error {
	if !ForwardCrossesWall(c.Router(), p, p.From, reader) {
		return nil
	}

	c.Stopped(p, router.ByWall)
	refusal := stanza.NewError(stanza.PolicyViolation, router.WallText)
	refusal.Type = stanza.Cancel
	return refusal
}

// archivedForwardCrossesWall is ForwardCrossesWall for a message in a room's archive.
func archivedForwardCrossesWall(r *router.Router, m *message.Message, reader jid.JID) bool {
	if !bytes.Contains(m.XML, []byte(nsForward)) {
		return false
	}

	forwarder, _ := jid.Parse(possibleAuthors(r.State(), m)[0]) // zero: on no side
	p, err := stanza.ParsePacket(m.XML)
	return err != nil || ForwardCrossesWall(r, p, forwarder, reader)
}

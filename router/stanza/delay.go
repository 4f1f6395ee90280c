package stanza

import (
	"bytes"
	"slices"
	"time"
)

// LateAfter is the age from which a message gets a delay stamp (XEP-0203). Younger ones get none, because some clients
// and bots take a stamped MUC message for history.
const LateAfter = 2 * time.Second

// stampFormat is XEP-0082's, with milliseconds.
const stampFormat = "2006-01-02T15:04:05.000Z"

// IfLate is Delayed for a message that has waited for LateAfter and has no delay stamp yet. It returns any other
// message unchanged.
func (p *Packet) IfLate(by string, sent time.Time) *Packet {
	if time.Since(sent).Abs() < LateAfter || p.Has(NSDelay, "delay") { // a time in the future is from another node's clock
		return p
	}
	return p.Delayed(by, sent)
}

// Delayed returns a message with a delay stamp of the given domain, unless it has one. In a carbon copy, the stamp
// belongs to the forwarded message.
func (p *Packet) Delayed(by string, sent time.Time) *Packet {
	delay := NewBuilder("").Leaf("delay", NSDelay, "from", by, "stamp", sent.UTC().Format(stampFormat)).Bytes()
	switch {
	case p.isCopy():
		return p.withForwarded(delay)
	case slices.ContainsFunc(p.Children, func(c Child) bool { return c.Space == NSDelay && p.Element(c).Attr("from") == by }):
		return p
	}
	return p.With(delay)
}

// DelayedBy returns the JID in a stanza's first delay stamp, and whether it has one.
func (p *Packet) DelayedBy() (by string, delayed bool) {
	c, delayed := p.Child(NSDelay, "delay")
	if !delayed {
		return "", false
	}
	return p.Element(c).Attr("from"), true
}

func (p *Packet) isCopy() bool {
	return len(p.Children) == 1 && p.Children[0].Space == NSCarbons && p.Children[0].Local != "private"
}

// withForwarded adds a delay stamp to the message in a carbon copy, unless that has one. It precedes the other
// children, because a session's node expects the archive's stanza-id last.
func (p *Packet) withForwarded(delay []byte) *Packet {
	message := p.Element(p.Children[0]).Find(NSForward, "forwarded").Find(NSClient, "message")
	if message == nil || message.Find(NSDelay, "delay") != nil {
		return p
	}

	tag := bytes.Index(p.Inner, []byte("<message "))
	if tag < 0 {
		return p
	}
	end := tag + bytes.IndexByte(p.Inner[tag:], '>') + 1 // canonical attribute values contain none
	if p.Inner[end-2] == '/' {
		return p
	}

	c := p.Clone()
	c.Inner = slices.Concat(p.Inner[:end], delay, p.Inner[end:])
	c.Children = slices.Clone(p.Children)
	c.Children[0].End += len(delay)
	return c
}

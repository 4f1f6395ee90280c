package capture

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"muster/feature/records/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/storage/fileid"
	"muster/log"
	"muster/router/stanza"
)

const (
	nsRetract  = "urn:xmpp:message-retract:1"
	nsModerate = "urn:xmpp:message-moderate:1"

	maxFiles = 100 // links of one message that are indexed

	maxThreadID = 64 // bytes
)

// signaling holds the namespaces of elements that are not meant to carry anything a user wrote.
var signaling = map[string]bool{
	stanza.NSChatStates: true, stanza.NSHints: true, stanza.NSStanzaID: true, stanza.NSOccupantID: true,
	stanza.NSDelay: true, stanza.NSDelayLegacy: true, stanza.NSPubSubEvent: true, "urn:muster:external:0": true,
}

// HasContent reports whether a message is more than a chat state, a PEP notification or an error without text.
func HasContent(p *stanza.Packet) bool {
	return slices.ContainsFunc(p.Children, func(c stanza.Child) bool {
		return !isSignaling(p, c) || c.Local == "thread" && len(p.Children) == 1
	})
}

// isSignaling reports whether a child of a message carries no text of a user.
func isSignaling(p *stanza.Packet, c stanza.Child) bool {
	switch {
	case c.Space == stanza.NSPubSubEvent:
		return p.From.IsBare() // clients send no notifications
	case c.Space == stanza.NSMUCUser:
		x := p.Element(c)
		return len(x.Elements()) == 0 && !hasText(x)
	case c.Space == stanza.NSClient && c.Local == "thread":
		thread := p.Element(c)
		id := thread.Text()
		return len(thread.Elements()) == 0 && len(id) <= maxThreadID && !strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' })
	case c.Space == stanza.NSClient && c.Local == "error", signaling[c.Space]:
		return !hasText(p.Element(c))
	}
	return false
}

func hasText(e *stanza.Element) bool {
	return strings.TrimSpace(e.Text()) != "" || slices.ContainsFunc(e.Elements(), hasText)
}

// Describe returns the record of a message as far as the stanza tells, without the stanza itself.
func Describe(p *stanza.Packet) state.Record {
	r := state.Record{Type: state.Chat, From: p.From.String(), To: p.To.String(), Files: LinkedFiles(p.Inner)}
	if p.MessageType() == stanza.TypeGroupchat {
		r.Type, r.Room = state.Groupchat, roomOf(p).String()
	} else if p.Has(stanza.NSMUCUser, "x") {
		r.Type = state.Private
	}
	retract, retracts := p.Child(nsRetract, "retract")
	switch {
	case retracts && p.From.IsBare() && r.Room != "" && p.Element(retract).Find(nsModerate, "moderated") != nil:
		r.Type = state.Moderation
	case retracts:
		r.Type = state.Retraction
	case p.Has(stanza.NSCorrect, "replace"):
		r.Type = state.Correction
	case isReceipt(p):
		r.Type = state.Receipt
	}
	return r
}

// roomOf returns the room of a groupchat message: its recipient, unless a remote room delivers it to an occupant.
func roomOf(p *stanza.Packet) jid.JID {
	if p.To.IsBare() {
		return p.To
	}
	return p.From.Bare()
}

// isReceipt reports whether a message is only a receipt or marker. Searches leave those out, so text must not pass for one.
func isReceipt(p *stanza.Packet) bool {
	if !p.Has(stanza.NSReceipts, "received") && !p.Has(stanza.NSMarkers, "") {
		return false
	}
	return !slices.ContainsFunc(p.Children, func(c stanza.Child) bool {
		if c.Space == stanza.NSReceipts || c.Space == stanza.NSMarkers {
			return hasText(p.Element(c))
		}
		return !isSignaling(p, c)
	})
}

// LinkedFiles returns the keys of the uploaded files whose URLs are in a payload.
func LinkedFiles(inner []byte) (keys []string) {
	for key := range fileid.Linked(inner) {
		if len(keys) < maxFiles && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// Entry records a stanza that is not stored. A session's input is recorded once, however often it is submitted; the content
// is part of its identity, because a resumed session may reuse the number. session 0: it is never submitted again.
func Entry(control fsm.Reader, r state.Record, p *stanza.Packet, session, input uint64) *log.Entry {
	r.XML = p.AppendTo(nil)
	if session == 0 {
		return state.EventEntry(control, r, []byte(rand.Text()))
	}
	return state.EventEntry(control, r, append(fmt.Appendf(nil, "%x.%x.%s.", session, input, r.RealTo), r.XML...))
}

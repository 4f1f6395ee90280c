package capture

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"muster/feature/compliance/state"
	"muster/internal/fileid"
	"muster/log"
	"muster/router/stanza"
)

const (
	nsRetract    = "urn:xmpp:message-retract:1"
	nsModerate   = "urn:xmpp:message-moderate:1"
	nsAttendance = "urn:muster:attendance"

	filePath = "/files/" // precedes the key in the URL of an uploaded file
	maxFiles = 100       // links of one message that are indexed
)

// signaling holds the namespaces of elements that carry nothing a user wrote to the recipient.
var signaling = map[string]bool{
	stanza.NSChatStates: true, stanza.NSHints: true, stanza.NSStanzaID: true, stanza.NSOccupantID: true,
	stanza.NSDelay: true, stanza.NSDelayLegacy: true, stanza.NSPubSubEvent: true,
}

// HasContent reports whether a message is more than a chat state, a PEP notification or a bare error.
func HasContent(p *stanza.Packet) bool {
	return slices.ContainsFunc(p.Children, func(c stanza.Child) bool {
		switch c.Space {
		case stanza.NSClient:
			return c.Local != "thread" && c.Local != "error"
		case stanza.NSMUCUser:
			return len(p.Element(c).Elements()) > 0
		}
		return !signaling[c.Space]
	})
}

// Describe returns the record of a message as far as the stanza tells, without the stanza itself.
func Describe(p *stanza.Packet) state.Record {
	r := state.Record{Type: state.Chat, From: p.From.String(), To: p.To.String(), Files: linkedFiles(p.Inner)}
	if p.MessageType() == stanza.TypeGroupchat {
		room := p.To // unless a remote room delivers it to an occupant
		if !p.To.IsBare() {
			room = p.From
		}
		r.Type, r.Room = state.Groupchat, room.Bare().String()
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

// isReceipt reports whether a message is only a receipt or marker. Searches leave those out, so text must not pass for one.
func isReceipt(p *stanza.Packet) bool {
	if !p.Has(stanza.NSReceipts, "received") && !p.Has(stanza.NSMarkers, "") {
		return false
	}
	return !slices.ContainsFunc(p.Children, func(c stanza.Child) bool {
		return !signaling[c.Space] && c.Space != stanza.NSReceipts && c.Space != stanza.NSMarkers && c.Space != stanza.NSMUCUser && c.Local != "thread"
	})
}

// linkedFiles returns the keys of the uploaded files whose URLs are in a payload.
func linkedFiles(inner []byte) (keys []string) {
	for found := true; found && len(keys) < maxFiles; {
		if _, inner, found = bytes.Cut(inner, []byte(filePath)); len(inner) < fileid.KeyLength {
			break
		}
		if key := string(inner[:fileid.KeyLength]); strings.Trim(key, "abcdefghijklmnopqrstuvwxyz234567") == "" && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// Entry records a stanza that is not stored. A session's input is recorded once, however often it is submitted; the content
// is part of its identity, because a resumed session may reuse the number. session 0: it is never submitted again.
func Entry(r state.Record, p *stanza.Packet, session, input uint64) *log.Entry {
	r.XML = p.AppendTo(nil)
	if session == 0 {
		return state.RecordEntry(r, []byte(rand.Text()))
	}
	return state.RecordEntry(r, append(fmt.Appendf(nil, "%x.%x.%s.", session, input, r.RealTo), r.XML...))
}

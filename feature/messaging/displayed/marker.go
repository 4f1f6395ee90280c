package displayed

import (
	"time"

	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router/stanza"
)

// Marker names the newest message that a user has read in a conversation.
type Marker struct {
	By, ID string    // the archive's owner, and the message's ID there
	Time   time.Time // of publication
}

// Get returns a user's marker for the conversation with a JID.
func Get(r fsm.Reader, user jid.JID, conversation string) (Marker, bool) {
	item, ok := state.GetItem(r, user, node, conversation)
	if !ok {
		return Marker{}, false
	}
	el, err := stanza.ParseElement(item.XML)
	if err != nil {
		return Marker{}, false
	}
	target := el.Find(stanza.NSStanzaID, "stanza-id")
	return Marker{target.Attr("by"), target.Attr("id"), item.Time}, true
}

// Changed returns whose marker a change of the PEP items concerns; false for an item of another node.
func Changed(ch fsm.Change) (user jid.JID, conversation string, ok bool) {
	user, name, conversation := state.DecodeKey(ch)
	return user, conversation, name == node
}

// Implied reports whether a user's own text stands for a marker. That is so only if its client has no markers
// (XEP-0333), because the text may have been written offline.
func Implied(own *stanza.Packet) bool { return !own.Has(stanza.NSMarkers, "markable") }

// Targets returns the message IDs that a stanza's chat markers (XEP-0333) declare read.
func Targets(p *stanza.Packet) (ids []string) {
	for _, ch := range p.Children {
		if ch.Space == stanza.NSMarkers && (ch.Local == "displayed" || ch.Local == "acknowledged") {
			if id := p.Element(ch).Attr("id"); id != "" {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

package state

import (
	"bytes"
	"html"
	"slices"
	"strings"

	"muster/router/stanza"
)

// Tagging is the occupant ID (XEP-0421) that a rename by release 1.6 adds to the messages from the old JID that have none. It separates
// them from the messages of the new JID's earlier holders (package authorship). The zero Tagging adds nothing.
type Tagging struct {
	Tag     string
	Domains []string // of the recipients whose messages are tagged; never a MUC service or a federated domain
}

func (t Tagging) apply(xml []byte, recipient string) []byte {
	if _, domain, _ := strings.Cut(recipient, "@"); !slices.Contains(t.Domains, domain) {
		return xml
	}
	return WithTag(xml, t.Tag)
}

// WithTag adds an occupant ID to a canonical message stanza that has content and no occupant ID. An empty tag adds nothing.
func WithTag(xml []byte, tag string) []byte {
	const end = "</message>"
	start, ok := bytes.CutSuffix(xml, []byte(end))
	if !ok || tag == "" || TagOf(xml) != "" {
		return xml
	}
	return slices.Concat(start, []byte(`<occupant-id xmlns="`+stanza.NSOccupantID+`" id="`+html.EscapeString(tag)+`"/>`+end))
}

// TagOf returns a stanza's occupant ID, or "". One in a nested element or in text does not count.
func TagOf(xml []byte) string {
	if !bytes.Contains(xml, []byte(stanza.NSOccupantID)) {
		return ""
	}
	if p, err := stanza.ParsePacket(xml); err == nil {
		if ch, ok := p.Child(stanza.NSOccupantID, "occupant-id"); ok {
			return p.Element(ch).Attr("id")
		}
	}
	return ""
}

package stanza

import "bytes"

var publishesPosition = []byte(`<publish node="` + NSDisplayed + `">`)

// IsReport reports whether a client's stanza only says what it has received or displayed: a receipt (XEP-0184), a chat
// marker (XEP-0333) or a read position (XEP-0490). No user waits for one.
func (p *Packet) IsReport() bool {
	switch p.Kind {
	case KindIQ:
		return p.Type == TypeSet && p.Has(NSPubSub, "pubsub") && bytes.Contains(p.Inner, publishesPosition)
	case KindMessage:
		return p.Type != TypeGroupchat && p.Type != TypeError && p.onlyReports()
	}
	return false
}

func (p *Packet) onlyReports() (reports bool) {
	for _, c := range p.Children {
		switch {
		case c.Space == NSReceipts && c.Local == "received", c.Space == NSMarkers && c.Local != "markable", c.Space == NSDisplayed:
			reports = true
		case c.Space == NSHints, c.Space == NSStanzaID, c.Space == NSChatStates, c.Space == NSClient && c.Local == "thread":
		default:
			return false
		}
	}
	return reports
}

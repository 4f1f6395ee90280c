package message

import (
	"bytes"

	"muster/feature/messaging/message/state"
	"muster/router"
	"muster/router/stanza"
)

// copyNumber returns the number of the persisted message that p is a carbon copy of; 0 if it is none. The archive's
// stanza-id is the last child of the forwarded message, where its sender cannot put one that names the account.
func copyNumber(p *stanza.Packet) (n uint64, sent bool) {
	if len(p.Children) != 1 || p.Children[0].Space != stanza.NSCarbons {
		return 0, false
	}
	direction := p.Children[0].Local
	inner, ok := bytes.CutSuffix(p.Inner, []byte(`"/></message></forwarded></`+direction+`>`))
	start := bytes.LastIndexByte(inner, '"') + 1
	before := bytes.TrimSuffix(idElement(p.From, "-"), []byte(`-"/>`))
	if !ok || !bytes.HasSuffix(inner[:start], before) {
		return 0, false
	}
	return state.NumberOf(string(inner[start:])), direction == "sent"
}

// copiesSent reports whether the sender's other sessions get a message from the log. Otherwise they get it when it is
// sent, because they could not catch up on it: the sender's archive lacks it, or a MUC room has stored it.
func (f *Feature) copiesSent(m *state.Message, p *stanza.Packet) bool {
	return f.r.Resolve(p.To).Class != router.ServiceJID && state.Archived(f.r.Messages(), m.From, m.Number)
}

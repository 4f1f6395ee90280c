package capture

import (
	"slices"
	"strings"

	"muster/feature/records/state"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

const (
	nsJingleFile = "urn:xmpp:jingle:apps:file-transfer:" // and a version
	nsSI         = "http://jabber.org/protocol/si"
	nsOOB        = "jabber:iq:oob"
)

// offersFile reports whether a stanza offers a peer-to-peer file transfer (XEP-0234, XEP-0096, XEP-0066).
func offersFile(p *stanza.Packet) bool {
	if p.Kind != stanza.KindIQ || p.Type != stanza.TypeSet || p.To.IsZero() {
		return false
	}
	ch, ok := p.Child(stanza.NSJingle, "jingle")
	if !ok {
		return p.Has(nsSI, "si") || p.Has(nsOOB, "query")
	}
	jingle := p.Element(ch)
	action := jingle.Attr("action")
	return (action == "session-initiate" || action == "content-add") && slices.ContainsFunc(jingle.Elements(), func(content *stanza.Element) bool {
		return slices.ContainsFunc(content.Elements(), func(e *stanza.Element) bool { return strings.HasPrefix(e.Space, nsJingleFile) })
	})
}

// hasReasonText reports whether a Jingle request, such as a hangup, carries text that clients may display.
func hasReasonText(p *stanza.Packet) bool {
	if p.Kind != stanza.KindIQ || p.Type != stanza.TypeSet || p.To.IsZero() {
		return false
	}
	ch, ok := p.Child(stanza.NSJingle, "jingle")
	return ok && p.Element(ch).Find(stanza.NSJingle, "reason").Find(stanza.NSJingle, "text") != nil
}

func offerRecord(p *stanza.Packet) state.Record {
	return state.Record{Type: state.Chat, From: p.From.String(), To: p.To.String(), Files: LinkedFiles(p.Inner)}
}

// Offer returns the entry that records the offer of a peer-to-peer file transfer, or the text of a Jingle reason; nil: none.
func (rec *Recorder) Offer(c *router.Ctx, p *stanza.Packet) *log.Entry {
	if !offersFile(p) && !hasReasonText(p) || !rec.Covers(p.From, p.To) {
		return nil
	}
	return inputEntry(c, rec.walled(offerRecord(p), p), p)
}

// ObserveOffer records a client's file offer while it is delivered.
func (rec *Recorder) ObserveOffer(c *router.Ctx, p *stanza.Packet) {
	if e := rec.Offer(c, p); e != nil {
		rec.after(c, new(offerRecord(p)), e)
	}
}

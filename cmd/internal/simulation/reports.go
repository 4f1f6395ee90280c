package simulation

import (
	"fmt"
	"time"
)

const positionsNode = "urn:xmpp:mds:displayed:0"

// report answers a new chat message with a receipt (XEP-0184), a marker (XEP-0333) and a read position (XEP-0490), whose
// writes the server defers. The first two are tokens without a text, so they must be stored and delivered like any other.
func (d *device) report(t *token, message *element) {
	if !d.w.result.Played.Reports || t.report || t.room != "" || !d.managed() {
		return
	}

	sender := bare(message.Attr("from"))
	for _, name := range aName.values {
		if userJID(name) == sender && name != d.name {
			d.sendReport(name, "<received xmlns='urn:xmpp:receipts' id='"+t.id()+"'/>")
			d.sendReport(name, "<displayed xmlns='urn:xmpp:chat-markers:0' id='"+t.id()+"'/>")
			d.publishPosition(sender, message.Child("stanza-id"))
		}
	}
}

func (d *device) sendReport(to, child string) {
	t := d.w.newToken(d.account)
	t.session, t.report = d.session, true
	d.w.address(t, to)
	d.w.count("reports")
	d.send(fmt.Sprintf("<message type='chat' id='%s' to='%s'>%s<origin-id xmlns='urn:xmpp:sid:0' id='%[1]s'/></message>", t.id(), userJID(to), child), t)
}

func (d *device) publishPosition(conversation string, stanzaID *element) {
	item := fmt.Sprintf("<displayed xmlns='%s'><stanza-id xmlns='urn:xmpp:sid:0' id='%s' by='%s'/></displayed>", positionsNode, stanzaID.Attr("id"), stanzaID.Attr("by"))
	publish := pubsub("<publish node='%s'><item id='%s'>%s</item></publish><publish-options>%s</publish-options>",
		positionsNode, conversation, item, pubsubForm("publish-options", "access_model", "whitelist"))
	d.send(fmt.Sprintf("<iq type='set' id='%s'>%s</iq>", d.w.unique("q"), publish), nil)
}

// checkEarlierSessions checks that a device does not get a chat message that it has acknowledged in an earlier session,
// in either form. Only a fault, a transfer of the account or a login within a second may repeat it (xmpp.md).
func (d *device) checkEarlierSessions(t *token) {
	if t.room != "" || t.archiveExpired || d.account.transferred() {
		return
	}

	for _, s := range filter(d.w.sessions, func(s *session) bool { return s.device == d && s != d.session }) {
		had := s.received[t]
		if had == nil || had.confirmed.IsZero() || s.listening.IsZero() || !had.at.After(s.listening) {
			continue
		}
		if time.Since(had.confirmed) > time.Second && d.w.calmAround(had.at, time.Now()) {
			d.w.violate("loss.repeat", "%v acknowledged %v at %s, and received it again in its next session", d, t, clock(had.confirmed))
		}
	}
}

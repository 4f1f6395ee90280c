package push

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"

	"muster/feature/messaging/jingle"
	"muster/feature/messaging/push/alert"
	"muster/feature/messaging/push/state"
	"muster/router/stanza"
)

// idPrefix begins the ids of requests to services.
const idPrefix = "push-"

// idOf is the id of requests to a service: its answer says all that is needed, also to another home.
func idOf(s state.Service) string {
	sum := sha256.Sum256([]byte(s.JID.String() + "\x00" + s.Node))
	return idPrefix + hex.EncodeToString(sum[:9])
}

// notification is the request that tells a service of a message.
func notification(s state.Service, waiting int, a alert.Alert, sender, text bool) []byte {
	p := a.Packet
	b := stanza.NewBuilder("").Open("pubsub", stanza.NSPubSub)
	b.Open("publish", "", "node", s.Node).Open("item", "").Open("notification", stanza.NSPush)
	b.Open("x", stanza.NSData, "type", "form")
	field := func(name, value string) { b.Open("field", "", "var", name).TextElement("value", "", value).Close() }
	field("FORM_TYPE", "urn:xmpp:push:summary")
	field("message-count", strconv.Itoa(max(waiting, 1)))
	if sender {
		field("last-message-sender", p.From.String())
	}
	body := "New message" // services for phones take a notification without a text for one that need not ring
	if ch, ok := p.Child(stanza.NSClient, "body"); ok && text {
		body = p.Element(ch).Text()
	} else if text && jingle.ProposesCall(p) {
		body = "Incoming call"
	} else if text && a.MissedCall { // XEP-0357 has no withdrawal: the woken client finds the retraction and stops ringing
		body = "Missed call"
	}
	field("last-message-body", body)
	b.Close().Close().Close().Close()
	if len(s.Options) > 0 {
		b.Open("publish-options", "").Raw(s.Options).Close()
	}
	return b.Bytes()
}

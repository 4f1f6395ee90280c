package softphone

import (
	"strconv"

	"muster/internal/jid"
	"muster/internal/model/softphone"
	"muster/router/stanza"
)

var features = []string{
	stanza.NSDiscoInfo, softphone.Namespace, stanza.NSJingle, stanza.NSJingleMessage, nsRTP, "urn:xmpp:jingle:apps:rtp:audio",
	"urn:xmpp:jingle:transports:ice-udp:1", "urn:xmpp:jingle:apps:dtls:0", nsTransfer, nsGateway,
}

// answerQuery returns the response to an IQ request that is no action of a call.
func (f *Feature) answerQuery(iq *stanza.Packet) *stanza.Packet {
	query, _ := iq.Payload()
	switch {
	case query.Space == stanza.NSJingle:
		return iq.ErrorReply(stanza.NewError(stanza.FeatureNotImplemented, "the softphone gateway supports one audio stream and transfer"))
	case query.Space == nsGateway:
		return f.answerLookup(iq, iq.Element(query))
	case query.Space != stanza.NSDiscoInfo || iq.Type != stanza.TypeGet || !f.SoftphoneEnabled():
		return iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, ""))
	case iq.Element(query).Attr("node") != "":
		return iq.ErrorReply(stanza.NewError(stanza.ItemNotFound, "no such node"))
	}
	b := stanza.NewBuilder("").Open("query", stanza.NSDiscoInfo)
	if iq.To.IsDomain() {
		b.Leaf("identity", "", "category", "gateway", "type", "pstn", "name", "Softphone")
	} else {
		b.Leaf("identity", "", "category", "client", "type", "phone")
	}
	for _, name := range features {
		b.Leaf("feature", "", "var", name)
	}
	if iq.To.IsDomain() {
		f.describe(b, iq.From.Bare())
	}
	return iq.Result(b.Bytes())
}

// describe adds the form that tells a user's clients what they may do (XEP-0128).
func (f *Feature) describe(b *stanza.Builder, u jid.JID) {
	field := func(name, typ string, values ...string) {
		b.Open("field", "", "var", name, "type", typ)
		for _, v := range values {
			if v != "" {
				b.TextElement("value", "", v)
			}
		}
		b.Close()
	}
	flag := func(name string, on bool) { field(name, "boolean", map[bool]string{false: "0", true: "1"}[on]) }
	p, refusal := f.authorize(u)
	number, mailbox := "", f.voicemail(u)
	if refusal == nil {
		number = p.lines[0].Trunk
	}
	b.Open("x", "jabber:x:data", "type", "result")
	field("FORM_TYPE", "hidden", softphone.Namespace)
	flag("allowed", refusal == nil)
	field("number", "text-single", number)
	field("emergency-numbers", "text-multi", f.emergencyNumbers().all()...)
	flag("emergency-routed", refusal == nil && f.r.Live().Bool(setRouteEmergency))
	field("voicemail-pilot", "text-single", f.r.Live().String(setPilot))
	flag("voicemail-waiting", mailbox.Waiting)
	field("voicemail-new", "text-single", strconv.Itoa(mailbox.New))
	field("voicemail-old", "text-single", strconv.Itoa(mailbox.Old))
	flag("call-waiting", f.r.Live().Bool(setCallWaiting))
	b.Close()
}

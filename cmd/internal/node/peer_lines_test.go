package node

import (
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/feature/telephony/phones"
	"muster/internal/jid"
)

// awaitNotify acknowledges NOTIFY requests until a body contains want, and returns that body.
func (p *sipPeer) awaitNotify(want string) string {
	for {
		headers := p.Exchange("", "NOTIFY sip:.*?\r\n(.*?CSeq:.*?\r\n)")
		body := p.Exchange("SIP/2.0 200 OK\r\n"+headers+"Content-Length: 0\r\n\r\n", "\r\n\r\n(.*?</dialog-info>)")
		if strings.Contains(body, want) {
			return body
		}
	}
}

// TestLineStateByNumber subscribes to a directory number at its owner's cluster and at a peer.
func TestLineStateByNumber(t *testing.T) { nodetest.Run(t, testLineStateByNumber) }

func testLineStateByNumber(t *testing.T) {
	front, home := newLab(t, "local"), newLab(t, "local")
	front.createWithEmail("fay@x.test", "")
	home.createWithEmail("pat@x.test", "")
	home.do("phone.line", &phones.Line{User: "pat@x.test", Number: "+4930123"})
	peerNode{front.Node, t}.pair("front", peerNode{home.Node, t}, "home")
	peerNode{front.Node, t}.awaitHome("pat", "home")
	peerNode{home.Node, t}.awaitHome("fay", "front")
	line := home.trunk()
	line.user = jid.MustParse("pat@x.test")
	line.must("PUBLISH", "Event: presence\r\nContent-Type: application/pidf+xml\r\n",
		"<presence xmlns='urn:ietf:params:xml:ns:pidf' entity='sip:pat@x.test'><tuple id='t'><status><basic>open</basic></status></tuple>"+
			"<person xmlns='urn:ietf:params:xml:ns:pidf:data-model' id='p'><activities xmlns='urn:ietf:params:xml:ns:pidf:rpid'><on-the-phone/></activities></person></presence>")

	const number, event, busy = "sip:+4930123@x.test", "Event: dialog\r\n", "<state>confirmed</state>"
	for l, name := range map[*lab]string{home: "bob", front: "fay"} {
		watcher := func(uri string) *sipPeer {
			p := l.trunk()
			p.user, p.to = jid.MustParse(name+"@x.test"), "<"+uri+">"
			return p
		}
		for _, uri := range []string{number, "sip:+4930123@127.0.0.1"} {
			p, response := watcher(uri), ""
			l.await(uri+" is not found", func() bool {
				response = p.request("SUBSCRIBE", event, "")
				return strings.HasPrefix(response, "200")
			})
			l.expect("line state", p.awaitNotify(busy), `entity="`+uri+`"`)
			p.to = submatch("\nTo: (.*)\r", response)
			p.must("SUBSCRIBE", event, "")
		}
		list := watcher("sip:keys@x.test")
		list.must("SUBSCRIBE", event+"Supported: eventlist\r\nContent-Type: application/resource-lists+xml\r\n",
			"<resource-lists xmlns='urn:ietf:params:xml:ns:resource-lists'><list><entry uri='"+number+"'/></list></resource-lists>")
		l.expect("resource list", list.awaitNotify(busy), `uri="`+number+`"`)
		l.expect("unassigned number", watcher("sip:999@x.test").request("SUBSCRIBE", event, ""), "404 ")
	}
}

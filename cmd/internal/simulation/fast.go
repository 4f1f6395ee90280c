package simulation

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"time"

	"muster/cmd/internal/nodetest"
)

const fastMechanism = "HT-SHA-256-NONE"

// fastToken obtains a login token (XEP-0484).
func (o operator) fastToken(c credentials) func() bool {
	issue := func() func(invalidate bool) bool {
		agent := fmt.Sprintf("00000000-0000-4000-8000-%012s", o.w.unique(""))
		success := o.sasl2(c.name, agent, "PLAIN", "\x00"+c.name+"\x00"+c.password, "<request-token xmlns='urn:xmpp:fast:0' mechanism='"+fastMechanism+"'/>")
		mac := hmac.New(sha256.New, []byte(success.Child("token").Attr("token")))
		mac.Write([]byte("Initiator"))
		return func(invalidate bool) bool {
			return success != nil && o.sasl2(c.name, agent, fastMechanism, c.name+"\x00"+string(mac.Sum(nil)), fmt.Sprintf("<fast xmlns='urn:xmpp:fast:0' invalidate='%t'/>", invalidate)) != nil
		}
	}
	if use := issue(); !use(true) {
		return nil
	}
	use := issue()
	return func() bool { return use(false) }
}

// sasl2 authenticates on a new connection (XEP-0388), and returns the success element or nil.
func (o operator) sasl2(name, agent, mechanism, response, extra string) *element {
	w, m := o.w, pick(o.c.serving())
	if m == nil {
		return nil
	}
	w.serial++
	ip := fmt.Sprintf("198.19.%d.%d", w.serial/250%250, 1+w.serial%250) // its own, so that no login limit applies
	tcp, err := w.Net.Host(ip).Dial(context.Background(), m.Address+nodetest.ClientPort)
	if err != nil {
		return nil
	}
	conn := tls.Client(tcp, w.trust)
	s := &stream{w: w, label: fmt.Sprintf("%s/fast at %s", name, m.Name), tcp: tcp, conn: conn, decoder: xml.NewDecoder(conn)}
	defer s.close()
	_ = tcp.SetDeadline(time.Now().Add(clientTimeout))
	if _, err := s.negotiate(fmt.Sprintf("<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' version='1.0' from='%s' to='%s'>", userJID(name), imDomain), "features"); err != nil {
		return nil
	}
	reply, err := s.negotiate(fmt.Sprintf("<authenticate xmlns='urn:xmpp:sasl:2' mechanism='%s'><initial-response>%s</initial-response><user-agent id='%s'/>%s</authenticate>",
		mechanism, base64.StdEncoding.EncodeToString([]byte(response)), agent, extra), "success")
	if err != nil {
		return nil
	}
	return reply
}

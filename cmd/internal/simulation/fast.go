package simulation

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"muster/internal/testutil/xmpptest"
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
	s, err := w.connect(m, name, "fast")
	if err != nil {
		return nil
	}
	defer s.close()

	if _, err := s.negotiate(xmpptest.Header("client", "from='"+userJID(name)+"' to='"+imDomain+"'"), "features"); err != nil {
		return nil
	}
	reply, err := s.negotiate(xmpptest.SASL2(mechanism, response, agent, extra), "success")
	if err != nil {
		return nil
	}
	return reply
}

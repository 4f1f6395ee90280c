package xmpptest

import "encoding/base64"

// Header returns a stream header for the namespace jabber:KIND.
func Header(kind, attributes string) string {
	return "<stream:stream xmlns='jabber:" + kind + "' xmlns:stream='http://etherx.jabber.org/streams' xmlns:db='jabber:server:dialback' version='1.0' " + attributes + ">"
}

// Plain returns the request to authenticate with SASL PLAIN (RFC 6120 section 6).
func Plain(user, password string) string {
	return "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>" + encode("\x00"+user+"\x00"+password) + "</auth>"
}

// SASL2 returns the request to authenticate as in XEP-0388. more is further children.
func SASL2(mechanism, response, agent, more string) string {
	return "<authenticate xmlns='urn:xmpp:sasl:2' mechanism='" + mechanism + "'><initial-response>" + encode(response) +
		"</initial-response><user-agent id='" + agent + "'/>" + more + "</authenticate>"
}

// BindRequest returns the IQ with the ID "b" that binds a resource.
func BindRequest(resource string) string {
	return "<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>" + resource + "</resource></bind></iq>"
}

func encode(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// Open sends a stream header, and waits for the end of the stream features.
func (s *Stream) Open(header string) {
	s.TB.Helper()
	s.Exchange(header, "</stream:features>")
}

// Login authenticates with Plain, and opens the stream again.
func (s *Stream) Login(header, user, password string) {
	s.TB.Helper()
	s.Exchange(Plain(user, password), "<success [^>]*/>")
	s.Open(header)
}

// Bind binds a resource, and returns the full JID.
func (s *Stream) Bind(resource string) string {
	s.TB.Helper()
	return s.Exchange(BindRequest(resource), "<jid>([^<]*)</jid></bind></iq>")
}

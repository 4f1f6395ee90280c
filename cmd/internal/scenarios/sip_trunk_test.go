package scenarios_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/feature/identity/phones/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/jid"
)

// trunk is a call manager that speaks over TLS, and has a certificate.
type trunk struct {
	o       *office
	conf    *tls.Config
	ln      net.Listener
	contact string
}

func (o *office) trunk(name string) *trunk {
	source, err := o.ca.IssueSource(time.Now(), name)
	if err != nil {
		o.t.Fatal(err)
	}
	t := &trunk{o: o, conf: &tls.Config{RootCAs: o.roots, ServerName: domain, ClientCAs: o.roots, ClientAuth: tls.RequireAndVerifyClientCert, Certificates: []tls.Certificate{*source.Certificate()}}}
	if t.ln, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() { _ = t.ln.Close() })
	t.contact = "<sip:8002@" + t.ln.Addr().String() + ";transport=tls>"
	return t
}

// stream is a connection with a trunk.
type stream struct {
	*tls.Conn
	o *office
	r *bufio.Reader
}

func (t *trunk) stream(c *tls.Conn, err error) *stream {
	t.o.t.Helper()
	if err != nil {
		t.o.t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(30 * time.Second))
	return &stream{c, t.o, bufio.NewReader(c)}
}

// called waits until the node connects.
func (t *trunk) called() *stream {
	t.o.t.Helper()
	_ = t.ln.(interface{ SetDeadline(time.Time) error }).SetDeadline(time.Now().Add(time.Minute))
	c, err := t.ln.Accept()
	return t.stream(tls.Server(c, t.conf), err)
}

// read returns the next message; its first line is "" if the connection ended before one came.
func (s *stream) read() (m sipMessage) {
	r := textproto.NewReader(s.r)
	first, err := r.ReadLine()
	if err != nil {
		return m
	}
	headers, err := r.ReadMIMEHeader()
	if err != nil {
		s.o.t.Fatal(err)
	}
	m = sipMessage{first: first, headers: map[string]string{}}
	for name := range headers {
		m.headers[name] = headers.Get(name)
	}
	n, _ := strconv.Atoi(headers.Get("Content-Length"))
	body := make([]byte, n)
	if _, err := io.ReadFull(s.r, body); err != nil {
		s.o.t.Fatal(err)
	}
	m.body = string(body)
	return m
}

func (s *stream) takes(activity string) {
	s.o.t.Helper()
	m := s.read()
	if !strings.HasPrefix(m.first, "NOTIFY ") || !strings.Contains(m.body, activity) {
		s.o.t.Fatalf("%+v came, want a notification with %s", m, activity)
	}
	s.answer(m, "200 OK")
}

func (s *stream) answer(m sipMessage, status string) {
	fmt.Fprintf(s, "SIP/2.0 %s\r\nVia: %s\r\nFrom: %s\r\nTo: %s\r\nCall-ID: %s\r\nCSeq: %s\r\nContent-Length: 0\r\n\r\n",
		status, m.headers["Via"], m.headers["From"], m.headers["To"], m.headers["Call-Id"], m.headers["Cseq"])
}

// TestTrunkClosesItsConnection: a call manager that watches over TLS closes its connections as it likes. The node connects
// to it, each knows the other by its certificate, and no notification is lost. Settings and certificates count at once.
func TestTrunkClosesItsConnection(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	o.must(config.SetEntry("sip.authorities", string(o.ca.PEM()), 0))
	o.must(config.SetEntry("sip.trunk_names", "cucm1.example.net", 0))
	cucm := o.trunk("cucm1.example.net")
	c, err := tls.Dial("tcp", o.mutualAt[1], cucm.conf)
	own := cucm.stream(c, err)
	fmt.Fprintf(own, "SUBSCRIBE sip:alice@example.com SIP/2.0\r\nVia: SIP/2.0/TLS 127.0.0.1:1;branch=z9hG4bK1\r\nFrom: <sip:8002@example.net>;tag=w\r\nTo: <sip:alice@example.com>\r\n"+
		"Call-ID: 1\r\nCSeq: 1 SUBSCRIBE\r\nMax-Forwards: 70\r\nContact: %s\r\nEvent: presence\r\nContent-Length: 0\r\n\r\n", cucm.contact)
	if m := own.read(); m.status() != "200 OK" {
		t.Fatalf("%+v", m)
	}
	own.takes("")
	_ = own.Close()

	o.publish(1, "on-the-phone")
	broken := cucm.called()
	if m := broken.read(); !strings.Contains(m.body, "on-the-phone") {
		t.Fatalf("%+v", m)
	}
	if shown := broken.ConnectionState().PeerCertificates; len(shown) == 0 || shown[0].VerifyHostname(domain) != nil {
		t.Errorf("the node shows %v", shown)
	}
	_ = broken.Close() // and nothing was answered
	again := cucm.called()
	again.takes("on-the-phone")
	o.publish(1, "away")
	again.takes("away") // over the same connection
	_ = again.Close()

	o.issue(domain, "renewed.example.com")
	if err := o.certs.Reload(); err != nil {
		t.Fatal(err)
	}
	o.publish(1, "on-the-phone")
	renewed := cucm.called()
	renewed.takes("on-the-phone")
	if err := renewed.ConnectionState().PeerCertificates[0].VerifyHostname("renewed.example.com"); err != nil {
		t.Error(err)
	}
	_ = renewed.Close()

	o.must(config.SetEntry("sip.authorities", "", 0))
	o.publish(1, "away")
	if m := cucm.called().read(); m.first != "" {
		t.Errorf("who is not trusted is told %s", m.first)
	}
	o.must(config.SetEntry("sip.authorities", string(o.ca.PEM()), 0))
	for { // it may have tried again before it knew
		c := cucm.called()
		if _, err := c.r.Peek(1); err == nil {
			c.takes("away")
			return
		}
	}
}

// TestGatewayOverTLS: a call manager that is asked for phones over TLS sees who asks, and its answers come back over its own connection.
func TestGatewayOverTLS(t *testing.T) {
	o := newOffice(t, 1)
	o.befriend("alice", "bob")
	bob := o.login("bob/pad")
	bob.send("<presence/>")
	o.must(config.SetEntry("sip.authorities", string(o.ca.PEM()), 0))
	cucm := o.trunk("cucm1.example.net")
	o.must(config.SetEntry("sip.gateway_tls", "true", 0))
	o.must(config.SetEntry("sip.trunk_names", "cucm1.example.net", 0))
	o.must(config.SetEntry("sip.gateways", cucm.ln.Addr().String(), 0))
	o.must(state.LineEntry(jid.MustParse("alice@example.com"), "8001"))
	asks := cucm.called()
	asked := asks.read()
	for ; !strings.HasPrefix(asked.first, "SUBSCRIBE sip:8001@"); asked = asks.read() {
		if asked.first == "" {
			t.Fatal("nobody asks for the line")
		}
		asks.answer(asked, "200 OK") // a ping, or about bob
	}
	asked.headers["To"] += ";tag=cm"
	asks.answer(asked, "200 OK\r\nExpires: 3600\r\nContact: "+cucm.contact)
	c, err := tls.Dial("tcp", o.tlsAt[1], cucm.conf)
	own := cucm.stream(c, err)
	if at := o.tlsAt[1]; !strings.Contains(asked.headers["Contact"], at+";transport=tls") {
		t.Errorf("the answer is to go to %s, not %s", asked.headers["Contact"], at)
	}
	fmt.Fprintf(own, "NOTIFY sip:presence@%s SIP/2.0\r\nVia: SIP/2.0/TLS 127.0.0.1:1;branch=z9hG4bK1\r\nFrom: %s\r\nTo: %s\r\nCall-ID: %s\r\nCSeq: 1 NOTIFY\r\nMax-Forwards: 70\r\n"+
		"Contact: %s\r\nEvent: presence\r\nSubscription-State: active;expires=3600\r\nContent-Type: application/pidf+xml\r\nContent-Length: %d\r\n\r\n%s",
		o.tlsAt[1], asked.headers["To"], asked.headers["From"], asked.headers["Call-Id"], cucm.contact, len(offHook), offHook)
	if m := own.read(); m.status() != "200 OK" {
		t.Fatalf("%+v", m)
	}
	bob.eventually("On the phone")

	_ = asks.Close() // it is started anew, and has forgotten who subscribed
	known := true
	for asks = cucm.called(); known; {
		m := asks.read()
		switch {
		case m.first == "":
			t.Fatal("nobody asks for the line again")
		case !strings.HasPrefix(m.first, "SUBSCRIBE sip:8"):
			asks.answer(m, "200 OK")
		case strings.Contains(m.headers["To"], "tag="):
			asks.answer(m, "481 Subscription Does Not Exist")
		default:
			known = false
		}
	}
}

// TestHomeHint: who publishes to another node than the user's home is told of the right one as sip.home_hint says.
func TestHomeHint(t *testing.T) {
	o := newOffice(t, 2)
	o.trust("127.0.0.1")
	home, _ := o.nodes[1].router.HomeOf(jid.MustParse("alice@example.com"))
	other := 3 - home.Node
	for id := range o.nodes {
		o.must(cluster.UpdateEntry(id, "", map[string]string{"sip": "0.0.0.0:5060"})) // as its bootstrap file may say
	}
	hint := fmt.Sprintf("<sip:alice@%s:5060;transport=udp>", host(home.Node))
	for setting, want := range map[string]string{"off": "200 OK ", "contact": "200 OK " + hint, "redirect": "302 Moved Temporarily " + hint} {
		o.must(config.SetEntry("sip.home_hint", setting, 0))
		if m := o.phone(other).ask("PUBLISH sip:alice@example.com", event(), offHook); m.status()+" "+m.headers["Contact"] != want {
			t.Errorf("%s: %s %s, want %s", setting, m.status(), m.headers["Contact"], want)
		}
		if m := o.phone(home.Node).ask("PUBLISH sip:alice@example.com", event(), offHook); m.status()+m.headers["Contact"] != "200 OK" {
			t.Errorf("%s at home: %s %s", setting, m.status(), m.headers["Contact"])
		}
	}
}

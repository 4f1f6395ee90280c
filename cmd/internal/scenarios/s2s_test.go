package scenarios_test

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"muster/edges/s2s"
	"muster/fsm/config"
	"muster/internal/security/certs"
	"muster/internal/testutil/xmpptest"
	"muster/monitor/health"
)

// abroad is a node that listens for other servers, and a partner of which the test plays the server.
type abroad struct {
	*edgeCluster
	t       *testing.T
	partner *certs.Source
}

const partnerDomain = "partner.example"

func newAbroad(t *testing.T) *abroad {
	return newEdgeCluster(t, 1, s2s.Edge(), "federation.partners", partnerDomain, "federation.policy", "partners").abroad(t)
}

func (c *edgeCluster) abroad(t *testing.T) *abroad {
	partner, err := c.ca.IssueSource(time.Now(), partnerDomain)
	if err != nil {
		t.Fatal(err)
	}
	return &abroad{c, t, partner}
}

func (a *abroad) set(pairs ...string) {
	a.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		a.must(config.SetEntry(pairs[i], pairs[i+1], 0))
	}
}

const partnerHeader = "<stream:stream xmlns='jabber:server' xmlns:stream='http://etherx.jabber.org/streams' xmlns:db='jabber:server:dialback' version='1.0' from='" + partnerDomain + "' to='" + domain + "' id='x'>"

// calls opens a stream as the partner's server and logs in; it wants stanzas on it, too.
func (a *abroad) calls() *xmpptest.Stream {
	a.t.Helper()
	l := a.knocks()
	l.Until("<success xmlns='urn:ietf:params:xml:ns:xmpp-sasl'/>")
	l.Open(partnerHeader)
	return l
}

// knocks is calls up to the login.
func (a *abroad) knocks() *xmpptest.Stream {
	a.t.Helper()
	s := a.dial(1)
	if s == nil {
		a.t.Fatal("the s2s port does not open")
	}
	l := s.Stream
	l.Open(partnerHeader)
	l.Send("<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
	l.Until("<proceed xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
	l.Conn = tls.Client(l.Conn, &tls.Config{InsecureSkipVerify: true, ServerName: domain, Certificates: []tls.Certificate{*a.partner.Certificate()}})
	l.Send(partnerHeader)
	if offer := l.Until("</stream:features>"); !strings.Contains(offer, "urn:xmpp:features:bidi") || !strings.Contains(offer, "EXTERNAL") {
		a.t.Fatalf("it offers %s", offer)
	}
	l.Send("<bidi xmlns='urn:xmpp:bidi'/><auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='EXTERNAL'>" + base64.StdEncoding.EncodeToString([]byte(partnerDomain)) + "</auth>")
	return l
}

func words(from, to, text string) string {
	return fmt.Sprintf("<message from='%s' to='%s' type='chat' id='%s'><body>%s</body></message>", from, to, text, text)
}

// TestPartnersShareTheirStream: what people here answer goes back on the stream that the partner opened, and nothing is lost
// when that breaks and is resumed.
func TestPartnersShareTheirStream(t *testing.T) {
	a := newAbroad(t)
	alice := a.login("alice/desk")
	l := a.calls()
	l.Send("<enable xmlns='urn:xmpp:sm:3' resume='true'/>")
	_, id, _ := strings.Cut(l.Until("/>"), "id='")
	id, _, _ = strings.Cut(id, "'")
	l.Send(words("bob@"+partnerDomain+"/pad", "alice@"+domain, "one") + "<r xmlns='urn:xmpp:sm:3'/>")
	l.Until("h='1'/>")

	say := func(text string) { alice.send(words("alice@"+domain+"/desk", "bob@"+partnerDomain, text)) }
	say("two")
	l.Until("<body>two</body></message><r xmlns='urn:xmpp:sm:3'/>")
	l.Send("<a xmlns='urn:xmpp:sm:3' h='1'/>")
	say("three")
	l.Until("<body>three</body>")
	l.Conn.(*tls.Conn).NetConn().Close() // and nobody has confirmed it

	l = a.calls()
	l.Send("<resume xmlns='urn:xmpp:sm:3' h='1' previd='" + id + "'/>")
	if again := l.Until("<body>three</body></message>"); !strings.Contains(again, "<resumed") || !strings.Contains(again, "h='1'") || strings.Contains(again, "two") {
		t.Errorf("the resumed stream begins with %s", again)
	}
	say("four")
	l.Until("<body>four</body>")
	l.Send("<a xmlns='urn:xmpp:sm:3' h='3'/>")
	l.Send(words("bob@stranger.example", "alice@"+domain, "five"))
	l.Until("<invalid-from ")
}

// TestOwnStreamsServeBothWays: the partner sends on the stream that this server opened, and both resume it.
func TestOwnStreamsServeBothWays(t *testing.T) {
	a := newAbroad(t)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	a.set("federation.hosts", partnerDomain+"="+ln.Addr().String())
	alice := a.login("alice/desk")
	alice.send("<presence/>")
	alice.send(words("alice@"+domain+"/desk", "bob@"+partnerDomain, "one"))
	takes := func() *xmpptest.Stream {
		conn, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		l := xmpptest.New(t, conn)
		const header = "<stream:stream xmlns='jabber:server' xmlns:stream='http://etherx.jabber.org/streams' version='1.0' from='" + partnerDomain + "' to='" + domain + "' id='x'>"
		l.Until("xml:lang='en'>")
		l.Send(header + "<stream:features><starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'><required/></starttls></stream:features>")
		l.Until("<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
		l.Send("<proceed xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
		l.Conn = tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{*a.partner.Certificate()}})
		l.Until("xml:lang='en'>")
		l.Send(header + "<stream:features><mechanisms xmlns='urn:ietf:params:xml:ns:xmpp-sasl'><mechanism>EXTERNAL</mechanism></mechanisms><bidi xmlns='urn:xmpp:features:bidi'/></stream:features>")
		l.Until("<bidi xmlns='urn:xmpp:bidi'/>")
		l.Until("</auth>")
		l.Send("<success xmlns='urn:ietf:params:xml:ns:xmpp-sasl'/>")
		l.Until("xml:lang='en'>")
		l.Send(header + "<stream:features><sm xmlns='urn:xmpp:sm:3'/></stream:features>")
		return l
	}
	l := takes()
	l.Until("<enable xmlns='urn:xmpp:sm:3' resume='true'/>")
	l.Send("<enabled xmlns='urn:xmpp:sm:3' resume='true' id='again'/>")
	l.Until("<body>one</body></message><r xmlns='urn:xmpp:sm:3'/>")
	l.Send("<a xmlns='urn:xmpp:sm:3' h='1'/>" + words("bob@"+partnerDomain+"/pad", "alice@"+domain, "two") + "<r xmlns='urn:xmpp:sm:3'/>")
	l.Until("<a xmlns='urn:xmpp:sm:3' h='1'/>")
	l.Conn.(*tls.Conn).NetConn().Close()

	l = takes() // though nothing is to be sent from here
	l.Until("<resume xmlns='urn:xmpp:sm:3' h='1' previd='again'/>")
	l.Send("<resumed xmlns='urn:xmpp:sm:3' h='1' previd='again'/>" + words("bob@"+partnerDomain+"/pad", "alice@"+domain, "three") + "<r xmlns='urn:xmpp:sm:3'/>")
	l.Until("<a xmlns='urn:xmpp:sm:3' h='2'/>")
	var got []string
	for end := time.Now().Add(time.Minute); len(got) < 2 && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		for _, p := range alice.take() {
			if strings.Contains(string(p.Inner), "<body>") {
				got = append(got, p.ID)
			}
		}
	}
	if strings.Join(got, " ") != "two three" {
		t.Errorf("alice got %q", got)
	}
}

// TestPartnersAreSlowedDown: beyond its limits a server is heard more slowly, and refused only where that does not help.
func TestPartnersAreSlowedDown(t *testing.T) {
	a := newAbroad(t)
	a.set("federation.peer_stanza_rate", "20", "federation.max_stanza_bytes", "10000", "federation.peer_streams", "1")
	l := a.calls()
	began := time.Now()
	var many strings.Builder
	for i := range 220 { // 200 may come at once
		many.WriteString(words("bob@"+partnerDomain, "alice@"+domain, fmt.Sprint(i)))
	}
	l.Send("<enable xmlns='urn:xmpp:sm:3'/>" + many.String() + "<r xmlns='urn:xmpp:sm:3'/>")
	l.Until("h='220'/>")
	if took := time.Since(began); took < 500*time.Millisecond {
		t.Errorf("20 stanzas beyond the rate took %v", took)
	}
	a.knocks().Until("<policy-violation ")
	l.Send(words("bob@"+partnerDomain, "alice@"+domain, strings.Repeat("x", 6000)))
	l.Until("<policy-violation ")
	if alarms := a.services[0].(health.Reporter).Alarms(); len(alarms) != 1 || alarms[0].Name != "server-limited/"+partnerDomain || !strings.Contains(alarms[0].Reason, "max_stanza_bytes") {
		t.Errorf("alarms: %+v", alarms)
	}
}

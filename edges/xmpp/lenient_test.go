package xmpp

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/internal/testutil/xmpptest"
	"muster/router/stanza"
)

// TestLineEndsBetweenElements: a client that ends each element with a line end gets as far as any other, by either profile of SASL.
func TestLineEndsBetweenElements(t *testing.T) {
	f := start(t)
	const bind = "<iq type='set' id='b'>\n <bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'>\n<resource>\n</resource>\n</bind>\n</iq>\n"
	c := f.dial()
	c.Send(openStream + "\n")
	c.Expect(`</stream:features>`)
	c.Send("<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>\n")
	c.Expect(`<proceed [^>]*/>`)
	c.secure(f)
	c.Send("\n" + xmpptest.Plain("alice", testPassword))
	c.Send("\n")
	c.Expect(`<success [^>]*/>`)
	c.Send("\r\n" + openStream + "\n")
	c.Expect(`</stream:features>`)
	c.Send(bind)
	c.Expect(`<jid>alice@example.com/made-0</jid>`)

	c, _ = f.secured("")
	c.Send(authenticate("PLAIN", "-") + "\n")
	c.Expect(`<challenge xmlns='urn:xmpp:sasl:2'/>`)
	c.Send("\n")
	c.Send("<response xmlns='urn:xmpp:sasl:2'>" + b64("\x00alice\x00"+testPassword) + "</response>\n")
	c.Expect(`<success xmlns='urn:xmpp:sasl:2'>.*</stream:features>`)
	c.Send(bind)
	c.Expect(`<jid>alice@example.com/made-1</jid>`)
}

// TestStreamManagementBeforeLogin: it fails, and the client can log in all the same (XEP-0198 section 3).
func TestStreamManagementBeforeLogin(t *testing.T) {
	f := start(t)
	const failed = `<failed xmlns='urn:xmpp:sm:3'><unexpected-request `
	c := f.dial()
	c.Send(openStream)
	c.Expect(`</stream:features>`)
	c.Send(enableResume)
	c.Expect(failed)
	c.Send(`<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>`)
	c.Expect(`<proceed [^>]*/>`)
	c.secure(f)
	c.Send(enableResume)
	c.Expect(failed)
	c.login("alice")
	c.Send(enableResume)
	c.Expect(failed)
	c.bind("desk")
	c.Send(enableResume)
	c.Expect(`<enabled `)
}

type oneCertificate struct{ tls.Certificate }

func (c oneCertificate) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return &c.Certificate, nil
}

// TestEndPointBinding: binding to the server's certificate is offered where RFC 5929 section 4.1 defines it. A signature
// by Ed25519 has no hash function to take, and a client that took one would never log in.
func TestEndPointBinding(t *testing.T) {
	_, edwards, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	curve, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		key     crypto.Signer
		offered bool
	}{"Ed25519": {edwards, false}, "ECDSA": {curve, true}} {
		t.Run(name, func(t *testing.T) {
			card := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "x"}, DNSNames: []string{testDomain}, NotAfter: time.Now().Add(time.Hour)}
			raw, err := x509.CreateCertificate(rand.Reader, card, card, tt.key.Public(), tt.key)
			if err != nil {
				t.Fatal(err)
			}
			f := startWith(t, func(o *Options) {
				o.Certs = oneCertificate{tls.Certificate{Certificate: [][]byte{raw}, PrivateKey: tt.key}}
			})
			c := f.dialTo(1)
			c.Conn = tls.Client(c.Conn, &tls.Config{InsecureSkipVerify: true}) // it is self-signed
			c.Send(openStream)
			features := c.Expect(`<stream:features>.*</stream:features>`)
			if got := strings.Contains(features, "tls-server-end-point"); got != tt.offered {
				t.Errorf("offered: %v in %s", got, features)
			}
			if !strings.Contains(features, "tls-exporter") || !strings.Contains(features, "SCRAM-SHA-256-PLUS") {
				t.Errorf("no binding at all in %s", features)
			}
		})
	}
}

// TestLargeRosterAtLogin: rosters have no limit unless an administrator sets one. Whoever has 10,000 contacts, all of them
// there, gets the roster and their presence at once, and the login holds.
func TestLargeRosterAtLogin(t *testing.T) {
	const contacts = 10_000
	f := start(t)
	f.router.receive = func(s *fakeSession, p *stanza.Packet) error {
		if p.Kind == stanza.KindIQ {
			return s.sink.Deliver(p.Result([]byte("<query xmlns=\"jabber:iq:roster\"><item name=\"" + strings.Repeat("x", 17<<20) + "\"/></query>")))
		}
		inner := []byte("<c xmlns=\"http://jabber.org/protocol/caps\" hash=\"sha-1\" node=\"" + strings.Repeat("n", 200) + "\" ver=\"v\"/>")
		for i := range contacts {
			if err := s.sink.Deliver(stanza.WithInner(stanza.KindPresence, "", strconv.Itoa(i), s.full, s.full, inner)); err != nil {
				t.Errorf("presence %d: %v", i, err)
				return nil
			}
		}
		return nil
	}
	c := f.online("alice", "desk")
	c.Send("<iq type='get' id='r'><query xmlns='jabber:iq:roster'/></iq>")
	c.Until("</query></iq>")
	c.Send("<presence/>")
	c.Until(" id=\"" + strconv.Itoa(contacts-1) + "\"")
}

// TestClientHangsUpFirst: after the end of both streams the connection stays until the client closes it, or a moment is over.
func TestClientHangsUpFirst(t *testing.T) {
	timed(t, func(t *testing.T) {
		f := start(t)
		f.srv.partingTime = time.Hour
		c := f.online("alice", "desk")
		c.Send("</stream:stream>")
		c.Expect("</stream:stream>")
		f.router.session("alice@example.com/desk").wait(t) // it is over for everybody else
		_ = c.Conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
		if _, err := c.Conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the server hung up first: %v", err)
		}
		c.Conn.Close()
		f.until("the server lets go of the connection", func() bool { return f.srv.running().streams.count() == 0 })

		f = start(t)
		f.srv.partingTime = time.Millisecond
		c = f.online("alice", "desk")
		c.Send("</stream:stream>")
		if rest := c.Closed(); rest != "</stream:stream>" {
			t.Errorf("got %q", rest)
		}
	})
}

package scenarios_test

import (
	"cmp"
	"context"
	"crypto/sha1"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/edges"
	"muster/edges/s2s"
	"muster/feature/federation"
	"muster/fsm/config"
	"muster/internal/format/xmltree"
	"muster/internal/operation"
	"muster/internal/security/certs"
	"muster/internal/testutil/freeport"
	"muster/internal/testutil/slow"
	"muster/internal/testutil/xmpptest"
	"muster/monitor"
	"muster/router/stanza"
)

// The simulated s2s partner and component of TestTransports.

// edgeCluster is a cluster whose nodes run one edge on the loopback interface.
type edgeCluster struct {
	*world
	ca       *certs.CA
	at       map[uint32]string
	services []monitor.Service

	mu    sync.Mutex
	conns []net.Conn // of the simulated peer
	over  bool
}

func newEdgeCluster(t *testing.T, nodes uint32, edge edges.Edge, settings ...string) *edgeCluster {
	c := &edgeCluster{at: map[uint32]string{}}
	var err error
	if c.ca, err = certs.NewCA("test", time.Now()); err != nil {
		t.Fatal(err)
	}
	own, err := c.ca.IssueSource(time.Now(), domain)
	if err != nil {
		t.Fatal(err)
	}
	c.world = newCluster(t, nodes, func(n *node) {
		c.at[n.id] = freeport.Address(t)
		s, err := edge.Open(&edges.Node{ID: n.id, Name: host(n.id), Addresses: map[string]string{"listen": c.at[n.id]}, State: n.machine,
			Certs: certs.NewSet(own, "", nil), Live: n.router.Live(), Router: n.router, Features: n.features, Logger: slog.New(slog.DiscardHandler), Key: []byte("key"),
			Listen: func(address string) (net.Listener, error) { return net.Listen("tcp", address) }})
		if err != nil {
			t.Fatal(err)
		}
		c.services = append(c.services, s)
	})
	c.real = true
	(&office{world: c.world, t: t}).connected()
	for i := 0; i < len(settings); i += 2 {
		c.must(config.SetEntry(settings[i], settings[i+1], 0))
	}
	c.must(config.SetEntry("federation.authorities", string(c.ca.PEM()), 0))
	c.addUser("alice", false)
	for _, s := range c.services {
		if err := s.Start(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		c.cut(true)
		for _, s := range c.services {
			if err := s.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		}
		c.close()
	})
	return c
}

// cut closes the peer's connections; over: also those that it opens later.
func (c *edgeCluster) cut(over bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		conn.Close()
	}
	c.conns, c.over = nil, over
}

func (c *edgeCluster) stream(conn net.Conn) *peerStream {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conns = append(c.conns, conn); c.over {
		conn.Close()
	}
	return &peerStream{Stream: &xmpptest.Stream{Conn: conn, TB: c.t}}
}

// dial connects to a node; its s2s port opens a moment after the start. The stream is nil if it does not.
func (c *edgeCluster) dial(node uint32) *peerStream {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if conn, err := net.Dial("tcp", c.at[node]); err == nil {
			return c.stream(conn)
		}
		c.mu.Lock()
		over := c.over
		c.mu.Unlock()
		if over {
			break
		}
	}
	return nil
}

// peerStream is the simulated peer's end of an XML stream.
type peerStream struct {
	*xmpptest.Stream

	refuse  func(s *peerStream) // ends the stream on a stanza that is never accepted; default: policy-violation
	session *atomic.Int32       // stanzas handled in the resumable session; nil: no resumption
}

func (s *peerStream) write(xml string) { _, _ = io.WriteString(s.Conn, xml) } // a failure shows when reading

// next returns the next header or element, which has no name at the end of the stream.
func (s *peerStream) next() *xmltree.Element {
	e, _ := s.Next()
	return cmp.Or(e, &xmltree.Element{})
}

// fail ends the stream with an error, and reads on so that the error is not lost in a TCP reset.
func (s *peerStream) fail(condition string, details ...string) {
	s.write("<stream:error><" + condition + " xmlns='urn:ietf:params:xml:ns:xmpp-streams'/>" + strings.Join(details, "") + "</stream:error></stream:stream>")
	_, _ = io.Copy(io.Discard, s.Conn)
	s.Conn.Close()
}

// receive acts as the recipient until the stream ends. It reports whether it ended the stream with an error.
func (s *peerStream) receive(far *farEnd) (failed bool) {
	for handled := 0; ; {
		item := s.next()
		switch {
		case item.Name == "":
			s.Conn.Close()
			return false
		case item.Name == "resume":
			handled = int(s.session.Load())
			s.write(fmt.Sprintf("<resumed xmlns='urn:xmpp:sm:3' previd='s' h='%d'/>", handled))
		case item.Name == "enable" && s.session != nil:
			s.write("<enabled xmlns='urn:xmpp:sm:3' resume='true' id='s'/>")
		case item.Name == "enable":
			s.write("<enabled xmlns='urn:xmpp:sm:3'/>")
		case item.Name == "r":
			s.write(fmt.Sprintf("<a xmlns='urn:xmpp:sm:3' h='%d'/>", handled))
		case !slices.Contains([]string{"message", "presence", "iq"}, item.Name):
		case item.Attr("type") == "get", item.Attr("type") == "set":
			handled++
			refusal := xmltree.New("error", xmltree.New("service-unavailable").In("urn:ietf:params:xml:ns:xmpp-stanzas")).Set("type", "cancel")
			reply := xmltree.New("iq", refusal).Set("type", "error").Set("id", item.Attr("id")).Set("from", item.Attr("to")).Set("to", item.Attr("from"))
			s.write(string(reply.AppendXML(nil)))
		default:
			handled++
			body := item.Child("body")
			if body == nil {
				continue
			}
			switch far.react(body.Text) {
			case refuseTooLarge, refuseForGood:
				if s.session != nil {
					s.session.Store(int32(handled - 1))
				}
				if s.refuse != nil {
					s.refuse(s)
				} else {
					s.fail("policy-violation")
				}
				return true
			case refuseForNow:
				s.fail("resource-constraint")
				return true
			case goSilent:
				return false
			}
		}
	}
}

func startComponent(t *testing.T, far *farEnd) transportRig {
	c := newEdgeCluster(t, 2, s2s.ComponentEdge(), "components.domains", ticketDomain)
	secret := componentSecret(t, c.world)
	return transportRig{c.world, "desk@" + ticketDomain, func(node uint32) {
		s := c.component(node, secret)
		go func() {
			for s != nil && s.receive(far) {
				s = c.component(node, secret)
			}
		}()
	}}
}

func componentSecret(t *testing.T, w *world) string {
	for _, op := range w.router.Executor().All() {
		if op.Name == "component.list" {
			list, err := op.Do(t.Context(), &operation.None{})
			if err != nil {
				t.Fatal(err)
			}
			return list.(*federation.ComponentList).Components[0].Secret
		}
	}
	panic("no component.list")
}

func (c *edgeCluster) component(node uint32, secret string) *peerStream {
	s := c.dial(node)
	if s != nil {
		s.write("<stream:stream xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams' to='" + ticketDomain + "'>")
		header := s.next()
		s.write(fmt.Sprintf("<handshake>%x</handshake>", sha1.Sum([]byte(header.Attr("id")+secret))))
		s.next()
	}
	return s
}

// partnerServer is a remote XMPP server.
type partnerServer struct {
	acks      bool   // XEP-0198
	advertise bool   // XEP-0478
	domain    string // as DNS has it; default: partnerDomain

	refuse  func(s *peerStream) // see peerStream
	session *atomic.Int32

	*edgeCluster
	cert []tls.Certificate
}

func (p partnerServer) start(t *testing.T, far *farEnd) transportRig { return p.open(t, far) }

func (p *partnerServer) open(t *testing.T, far *farEnd) transportRig {
	if p.domain == "" {
		p.domain = partnerDomain
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	p.edgeCluster = newEdgeCluster(t, 2, s2s.Edge(), "federation.policy", "partners", "federation.partners", p.domain, "federation.hosts", p.domain+"="+ln.Addr().String())
	source, err := p.ca.IssueSource(time.Now(), p.domain)
	if err != nil {
		t.Fatal(err)
	}
	p.cert = []tls.Certificate{*source.Certificate()}
	up := make(chan struct{})
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			select {
			case <-up:
				go p.serve(p.stream(conn), far)
			default:
				conn.Close()
			}
		}
	}()
	comeUp := sync.OnceFunc(func() { close(up) })
	return transportRig{p.world, "bob@" + p.domain, func(node uint32) {
		p.cut(false)
		comeUp()
		p.login(t, node)
	}}
}

func (p *partnerServer) header() string {
	return strings.Replace(partnerHeader, partnerDomain, p.domain, 1)
}

// serve accepts a stream from the cluster.
func (p *partnerServer) serve(s *peerStream, far *farEnd) {
	offer := func(features string) {
		s.next()
		s.write(p.header() + "<stream:features>" + features + "</stream:features>")
	}
	offer("<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
	s.next()
	s.write("<proceed xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
	s.Conn = tls.Server(s.Conn, &tls.Config{Certificates: p.cert})
	offer("<mechanisms xmlns='urn:ietf:params:xml:ns:xmpp-sasl'><mechanism>EXTERNAL</mechanism></mechanisms>")
	if s.Conn.(*tls.Conn).ConnectionState().ServerName != p.domain {
		s.fail("host-unknown")
		return
	}
	s.next()
	s.write("<success xmlns='urn:ietf:params:xml:ns:xmpp-sasl'/>")
	features := ""
	if p.acks {
		features += "<sm xmlns='urn:xmpp:sm:3'/>"
	}
	if p.advertise {
		features += fmt.Sprintf("<limits xmlns='%s'><max-bytes>%d</max-bytes></limits>", stanza.NSStreamLimits, far.limit)
	}
	offer(features)
	s.refuse, s.session = p.refuse, p.session
	s.receive(far)
}

// login opens an authenticated stream to a node.
func (p *partnerServer) login(t *testing.T, node uint32) *peerStream {
	s := p.dial(node)
	if s == nil {
		t.Fatal("the s2s port does not open")
	}
	step := func(xml, want string) {
		s.write(p.header())
		s.next()
		s.next()
		if s.write(xml); s.next().Name != want {
			t.Fatalf("%s is not answered with %s", xml, want)
		}
	}
	step("<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>", "proceed")
	s.Conn = tls.Client(s.Conn, &tls.Config{InsecureSkipVerify: true, Certificates: p.cert})
	step("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='EXTERNAL'>=</auth>", "success")
	step("<enable xmlns='urn:xmpp:sm:3'/>", "enabled")
	return s
}

// TestOversizedWithoutAcks: even without stream management, the stanzas behind an oversized one are not lost.
func TestOversizedWithoutAcks(t *testing.T) {
	runDelivery(t, transportRow{limit: 120_000, start: partnerServer{}.start}, deliveryCases["oversized message"])
}

// TestStanzaThatEndsTheStream: it bounces and blocks nothing, however the remote server ends the stream.
func TestStanzaThatEndsTheStream(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	tooBig := func(s *peerStream) { s.fail("policy-violation", "<stanza-too-big xmlns='urn:xmpp:errors'/>") }
	for name, tt := range map[string]struct {
		refuse       func(s *peerStream)
		test, bounce string
	}{
		"stanza-too-big":        {tooBig, "oversized message", "as too large"},
		"internal-server-error": {func(s *peerStream) { s.fail("internal-server-error") }, "permanent refusal", "not-acceptable"},
		"no stream error":       {func(s *peerStream) { s.Conn.Close() }, "permanent refusal", "not-acceptable"},
	} {
		for mode, session := range map[string]*atomic.Int32{"resumption": {}, "no resumption": nil} {
			t.Run(name+"/"+mode, func(t *testing.T) {
				p := partnerServer{acks: true, refuse: tt.refuse, session: session}
				runDelivery(t, transportRow{limit: 120_000, start: p.start}, func(d *delivery) {
					deliveryCases[tt.test](d)
					d.awaitReceived(tt.bounce)
				})
			})
		}
	}
}

// TestSubscriptionRequestBounces: the error is addressed to the user's bare JID, and reaches the client.
func TestSubscriptionRequestBounces(t *testing.T) {
	p := &partnerServer{acks: true}
	runDelivery(t, transportRow{limit: 1000, start: p.open}, func(d *delivery) {
		d.connect(1)
		d.alice.send("<presence/>")
		d.alice.send("<presence type='subscribe' to='" + d.to + "'/>")
		d.sendAll("behind")
		d.expect([]string{"behind"})
		p.login(t, 2).write("<presence type='error' from='" + d.to + "' to='alice@example.com'><error type='cancel'>" +
			"<remote-server-not-found xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></presence>")
		d.awaitReceived("remote-server-not-found")
	})
}

// TestComponentDomainHasAQueue: many bots are addressed by their bare domain.
func TestComponentDomainHasAQueue(t *testing.T) {
	runDelivery(t, transportRow{limit: 1000, start: startComponent}, func(d *delivery) {
		d.to = ticketDomain
		deliveryCases["backlog"](d)
	})
}

// awaitReceived waits until alice has received a stanza that contains text.
func (d *delivery) awaitReceived(text string) {
	d.t.Helper()
	var got []byte
	d.await(text, func() bool {
		for _, p := range d.alice.take() {
			got = p.AppendTo(got)
		}
		return strings.Contains(string(got), text)
	})
}

// TestInternationalizedPartner: settings, SNI and the certificate have A-labels, and JIDs U-labels.
func TestInternationalizedPartner(t *testing.T) {
	p := &partnerServer{acks: true, domain: "xn--mller-kva.example"}
	runDelivery(t, transportRow{limit: 1000, start: p.open}, func(d *delivery) {
		d.connect(1)
		d.to = "bob@müller.example"
		d.sendAll("out")
		d.expect([]string{"out"})
		p.login(t, 2).write(words("bob@müller.example", "alice@example.com/desk", "in"))
		d.awaitReceived("<body>in</body>")
	})
}

// TestBadStanzasLeaveTheStreamOpen: each is repaired, dropped or bounced, and counts as handled.
func TestBadStanzasLeaveTheStreamOpen(t *testing.T) {
	p := &partnerServer{acks: true}
	runDelivery(t, transportRow{limit: 1000, start: p.open}, func(d *delivery) {
		const alice = "alice@example.com/desk"
		l := p.abroad(t).calls() // bidirectional: the bounces come back on it
		l.Send("<enable xmlns='urn:xmpp:sm:3'/>")
		l.Send("<message type='groupchat' from='room@partner.example/Anna·Sales' to='" + alice + "'><body>hello</body></message>")
		d.awaitReceived("room@partner.example/Anna\uFFFDSales")
		for xml, condition := range map[string]string{
			words("bob@partner.example", "al ice@example.com", "1"): "jid-malformed",
			words("☃@partner.example", alice, "2"):                  "jid-malformed",
			"<message from='bob@partner.example' to='" + alice + "'>" + strings.Repeat("<a>", 40) + strings.Repeat("</a>", 40) + "</message>": "policy-violation",

			"<message from='bob@partner.example' to='" + alice + "'><body><![CDATA[" + strings.Repeat("&", 200_000) + "]]></body></message>": "exceeds 768 KiB",
		} {
			l.Send(xml)
			l.Until(condition)
		}
		l.Send("<presence from='☃@partner.example' to='" + alice + "'/>" + words("bob@partner.example", alice, "next") + "<r xmlns='urn:xmpp:sm:3'/>")
		l.Until("h='7'/>")
		d.awaitReceived("<body>next</body>")
	})
}

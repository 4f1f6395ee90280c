package xmpp

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"muster/edges/xmpp/bosh"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/jid"
	"muster/internal/process/panics"
	"muster/internal/security/certs"
	"muster/internal/testutil/xmpptest"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// fuzzRun is a server without listeners: streams are put into it by hand.
func fuzzRun(tb testing.TB) (*run, *fakeRouter) {
	tb.Helper()
	rig := fsmtest.New(tb, config.Module())
	rig.Must(config.AddDomainEntry(testDomain), config.SetEntry("c2s.stanza_burst", "1000000", 0), config.SetEntry("c2s.byte_burst", "1000000000", 0))
	ca, err := testCA()
	if err != nil {
		tb.Fatal(err)
	}
	var source *certs.Source
	if source, err = ca.IssueSource(time.Now(), testDomain); err != nil {
		tb.Fatal(err)
	}
	fake := &fakeRouter{sessions: map[jid.JID]*fakeSession{}}
	registrar := &fakeRegistrar{made: map[string]string{}}
	registrar.open.Store(true)
	srv, err := New(withAuth(Options{Node: 1, Certs: source, Router: fake, Registrar: registrar, State: rig.M, Live: config.NewLive(rig.M, 1),
		Key: testKey, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))}, testAuth(tb)))
	if err != nil {
		tb.Fatal(err)
	}
	if err := srv.Start(context.Background()); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = srv.Stop(ctx)
	})
	return srv.running(), fake
}

// fuzzStream returns a stream whose output goes nowhere, as if it were under TLS.
func fuzzStream(r *run) *stream {
	here, there := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, there) }()
	st := &stream{run: r, wire: newWire(here), secure: true, unlimited: true, counted: true, dec: xmltok.NewDecoder(r.srv.before), neg: &negotiation{}, began: time.Now()}
	st.conn = st.wire
	r.gate.enter(st.addr, limits{unlimited: true}, time.Now())
	r.done.Add(1)
	r.streams.add(st)
	return st
}

// FuzzConnection feeds whole connections: whatever a client sends, in whatever pieces, nothing
// panics, and nothing reaches the router but with the session's own sender.
func FuzzConnection(f *testing.F) {
	loggedIn := openStream + xmpptest.Plain("alice", testPassword) + strings.TrimPrefix(openStream, "<?xml version='1.0'?>")
	bound := loggedIn + `<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>r</resource></bind></iq>`
	for _, seed := range []string{
		"", openStream, loggedIn, bound,
		bound + enableResume + `<r xmlns='urn:xmpp:sm:3'/><a xmlns='urn:xmpp:sm:3' h='0'/>`,
		bound + `<message from='alice@example.com' to='alice@example.com/r'><body>x</body></message></stream:stream>`,
		bound + `<inactive xmlns='urn:xmpp:csi:0'/><presence/><active xmlns='urn:xmpp:csi:0'/>`,
		bound + `<message from='bob@example.com'/>`,
		loggedIn + resumeElement("x", 0) + `<enable xmlns='urn:xmpp:sm:3'/>`,
		openStream + registerForm + registerRequest("dora", "x") + `<iq type='set' id='r'><query xmlns='jabber:iq:register'><remove/></query></iq>`,
		openStream + `<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='SCRAM-SHA-1'>biwsbj1hbGljZSxyPWFiYw==</auth><response xmlns='urn:ietf:params:xml:ns:xmpp-sasl'>AAAA</response><abort xmlns='urn:ietf:params:xml:ns:xmpp-sasl'/>`,
	} {
		f.Add([]byte(seed), uint8(7))
	}
	r, fake := fuzzRun(f)
	f.Fuzz(func(t *testing.T, input []byte, piece uint8) {
		before := r.srv.counters.panics.Load()
		resetLockout(r.srv) // without the delays of many failed logins
		st := fuzzStream(r)
		func() {
			defer panics.Recover(st.run.srv.o.Logger, "stream_panic", st.panicked, "user", &st.user)
			for len(input) > 0 && !st.ending.Load() {
				n := min(len(input), int(piece)+1)
				st.consume(input[:n])
				input = input[n:]
			}
		}()
		st.kill()
		st.teardown()
		if st.run.srv.counters.panics.Load() != before {
			t.Fatal("a panic")
		}
		for _, p := range fake.packets() {
			if p.From.Bare() != st.user || p.From.IsBare() {
				t.Fatalf("from %s: %s", p.From, p.AppendTo(nil))
			}
			if _, err := stanza.ParsePacket(p.AppendTo(nil)); err != nil {
				t.Fatalf("%v: %q", err, p.AppendTo(nil))
			}
		}
		fake.mu.Lock()
		fake.received = nil
		fake.mu.Unlock()
	})
}

// FuzzBosh feeds the requests of a client over BOSH, each in a line: nothing panics, and each has an answer.
func FuzzBosh(f *testing.F) {
	body := func(attrs, payload string) string {
		return `<body xmlns='http://jabber.org/protocol/httpbind' xmlns:xmpp='urn:xmpp:xbosh' ` + attrs + `>` + payload + `</body>` + "\n"
	}
	loggedIn := body("rid='1' to='example.com'", "") + body("rid='2' sid='s'", xmpptest.Plain("alice", testPassword)) + body("rid='3' sid='s' xmpp:restart='true'", "")
	for _, seed := range []string{"", loggedIn, body("rid='1' to='example.com' wait='1'", "") + body("rid='3'", "") + body("rid='2' type='terminate'", "<a/>"),
		loggedIn + body("rid='4' sid='s'", `<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>`) + body("rid='5' sid='s' pause='1'", "") + body("rid='5' sid='s'", "<presence/>"),
	} {
		f.Add(seed)
	}
	r, _ := fuzzRun(f)
	f.Fuzz(func(t *testing.T, input string) {
		before := r.srv.counters.panics.Load()
		resetLockout(r.srv)
		var st *stream
		gone, leave := context.WithCancel(context.Background())
		leave()
		for line := range strings.Lines(input) {
			head, err := bosh.ParseHead([]byte(line))
			if err != nil {
				continue
			}
			if st == nil {
				st = boundStream(r, head)
				st.bosh.Remote = &net.TCPAddr{}
				r.gate.enter(st.addr, limits{unlimited: true}, time.Now())
				st.begin()
			}
			st.bosh.Serve(gone, head, []byte(line))
		}
		if st != nil {
			st.kill()
			for end := time.Now().Add(testPatience); r.streams.count() > 0; time.Sleep(time.Millisecond) { // the next input begins anew
				if time.Now().After(end) {
					t.Fatal("the stream does not end")
				}
			}
		}
		if r.srv.counters.panics.Load() != before {
			t.Fatal("a panic")
		}
	})
}

func resetLockout(s *Server) {
	for _, l := range s.o.Auth.Locks() {
		s.o.Auth.Unlock(cmp.Or(l.Account, l.Address))
	}
}

package xmpp

import (
	"slices"
	"strings"
	"testing"
	"time"

	"muster/internal/jid"
	"muster/internal/testutil/loopback"
	"muster/router/stanza"
)

// keep delivers a kept message.
func (f *fixture) keep(s *fakeSession, number uint64) {
	f.tb.Helper()
	p := stanza.WithInner(stanza.KindMessage, stanza.TypeChat, "m", jid.MustParse("bob@example.com/desk"), s.full, []byte("<body>hello</body>"))
	p.Number = number
	if err := s.sink.Deliver(p); err != nil {
		f.tb.Fatal(err)
	}
}

// TestProofOfArrival: without stream management, a client has what it was sent before a ping that it answers, or if it leaves as one who is awake.
func TestProofOfArrival(t *testing.T) {
	for _, tt := range []struct {
		name  string
		then  func(f *fixture, c *client, ping string)
		taken bool
	}{
		{"it answers", func(_ *fixture, c *client, ping string) {
			c.Send(`<iq type='result' to='example.com' id='` + ping + `'/>`)
		}, true},
		{"it answers that it knows no pings", func(_ *fixture, c *client, ping string) {
			c.Send(`<iq type='error' to='example.com' id='` + ping + `'><error type='cancel'><service-unavailable xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></iq>`)
		}, true},
		{"it logs out", func(_ *fixture, c *client, _ string) { c.Send(`</stream:stream>`) }, true},
		{"it hangs up", func(_ *fixture, c *client, _ string) { c.tcp().CloseWrite() }, true},
		{"it turns stream management on", func(_ *fixture, c *client, _ string) {
			c.Send(`<enable xmlns='urn:xmpp:sm:3'/><a xmlns='urn:xmpp:sm:3' h='0'/>`)
		}, true},
		{"the network is gone", func(_ *fixture, c *client, _ string) {
			c.tcp().SetLinger(0)
			c.tcp().Close()
		}, false},
	} {
		t.Run(tt.name, func(t *testing.T) { checkProof(t, tt.taken, tt.then) })
	}
}

func TestUnansweredPingProvesNothing(t *testing.T) {
	timed(t, func(t *testing.T) {
		checkProof(t, false, func(f *fixture, _ *client, _ string) {
			f.set("c2s.probe_timeout", "100ms")
			f.set("c2s.idle_timeout", "1s")
		})
	})
}

// checkProof delivers a message and a ping, calls then, and checks whether the message counts as taken.
func checkProof(t *testing.T, taken bool, then func(f *fixture, c *client, ping string)) {
	f := start(t)
	c := f.online("alice", "desk")
	s := f.router.session(c.full)
	f.keep(s, 7)
	c.Expect(`<body>hello</body>`)
	ping := c.Expect(`<iq [^>]*type="get" id="([^"]*)"><ping `)
	if n := s.confirmed(); len(n) > 0 {
		t.Fatalf("%d counts as had before anything shows it", n)
	}
	then(f, c, ping)
	if taken {
		f.until("it has the message", func() bool { return slices.Equal(s.confirmed(), []uint64{7}) })
		return
	}
	s.wait(t)
	if len(s.confirmed()) > 0 || len(s.undelivered) != 1 {
		t.Errorf("confirmed %d, given back %d", s.confirmed(), len(s.undelivered))
	}
}

// TestOneQuestionForMany: pings are few, however many messages there are.
func TestOneQuestionForMany(t *testing.T) {
	loopback.Simulate(t, func(t *testing.T) {
		f := start(t)
		c := f.online("alice", "desk")
		s := f.router.session(c.full)
		inner := s.sink.(*session)
		for n := range uint64(3 * proveAt) {
			f.keep(s, n+1)
		}
		for len(s.confirmed()) < 3*proveAt {
			before := len(s.confirmed())
			c.Send(`<iq type='result' to='example.com' id='` + c.Expect(`<iq [^>]*type="get" id="([^"]*)"><ping `) + `'/>`)
			f.until("the answer counts", func() bool { return len(s.confirmed()) > before })
		}
		inner.mu.Lock()
		defer inner.mu.Unlock()
		if inner.proof.question > 4 || len(inner.proof.ps) > 0 || inner.proof.bytes != 0 {
			t.Errorf("%d questions, %d stanzas and %d bytes are left", inner.proof.question, len(inner.proof.ps), inner.proof.bytes)
		}
	})
}

// TestTalkingIsProof: a client that leaves pings unanswered and speaks of other things is awake.
func TestTalkingIsProof(t *testing.T) {
	loopback.Simulate(t, func(t *testing.T) {
		f := start(t)
		c := f.online("alice", "desk")
		s := f.router.session(c.full)
		inner := s.sink.(*session)
		f.keep(s, 7)
		c.Expect(`<iq [^>]*type="get" id="([^"]*)"><ping `)
		inner.mu.Lock()
		inner.proof.asked = time.Now().Add(-talkAfter - time.Millisecond)
		inner.mu.Unlock()
		c.Send(`<presence/>`)
		f.until("it has the message", func() bool { return slices.Equal(s.confirmed(), []uint64{7}) })
	})
}

// TestBoundTellsMore: who binds with the login is told what the features say of the account (XEP-0386 section 3.2).
func TestBoundTellsMore(t *testing.T) {
	f := start(t)
	f.router.told = []byte(`<metadata xmlns="urn:xmpp:mam:2"/>`)
	if _, _, told := f.boundAs("alice", bind2("")); !strings.Contains(told, `<bound xmlns='urn:xmpp:bind:0'><metadata xmlns="urn:xmpp:mam:2"/>`) {
		t.Errorf("got %s", told)
	}
}

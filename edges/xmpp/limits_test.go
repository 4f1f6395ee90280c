package xmpp

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/testutil/xmpptest"
	"muster/router/stanza"
)

var testLimits = limits{perAddress: 3, total: 5, addressRate: 10}

func TestGate(t *testing.T) {
	now := time.Now()
	one, two := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	g := newGate()
	for i, tt := range []struct {
		addr netip.Addr
		want refusal
	}{{one, ""}, {one, ""}, {one, ""}, {one, refusedAddress}, {two, ""}, {two, ""}, {two, refusedTotal}} {
		if got := g.enter(tt.addr, testLimits, now); got != tt.want {
			t.Errorf("%d: got %q, want %q", i, got, tt.want)
		}
	}
	free := testLimits
	free.unlimited = true
	if got := g.enter(one, free, now); got != "" {
		t.Errorf("unlimited: %q", got)
	}
	g.leave(one, true)
	g.leave(one, false)
	if got := g.enter(one, testLimits, now); got != "" {
		t.Errorf("after one left: %q", got)
	}
	if n := g.unauthenticated(); n != 5 {
		t.Errorf("%d waiting", n)
	}
}

func TestGateRate(t *testing.T) {
	now := time.Now()
	g, a := newGate(), netip.MustParseAddr("192.0.2.1")
	l := limits{perAddress: 1000, total: 1000, addressRate: 10}
	in := 0
	for g.enter(a, l, now) == "" {
		in++
	}
	if in != 10*burstFactor || g.enter(a, l, now) != refusedRate {
		t.Errorf("%d at once", in)
	}
	if got := g.enter(a, l, now.Add(time.Second)); got != "" {
		t.Errorf("a second later: %q", got)
	}
	l.addressRate = 1000
	if got := g.enter(a, l, now.Add(2*time.Second)); got != "" {
		t.Errorf("after the setting was raised: %q", got)
	}
}

func TestGateForgets(t *testing.T) {
	now := time.Now()
	g := newGate()
	l := limits{perAddress: 1, total: 1 << 30, addressRate: 1}
	for i := range maxAddresses {
		if got := g.enter(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), l, now); got != "" {
			t.Fatal(got)
		}
	}
	other := netip.MustParseAddr("192.0.2.1")
	if got := g.enter(other, l, now.Add(time.Minute)); got != refusedMemory {
		t.Errorf("got %q: an address whose connections are open was forgotten", got)
	}
	g.leave(netip.AddrFrom4([4]byte{10, 0, 0, 7}), false)
	if got := g.enter(other, l, now.Add(time.Minute)); got != "" {
		t.Errorf("got %q", got)
	}
	if len(g.addresses) != maxAddresses {
		t.Errorf("%d addresses", len(g.addresses))
	}
}

func TestClientAddress(t *testing.T) {
	for _, tt := range []struct{ in, want string }{
		{"192.0.2.1", "192.0.2.1"}, {"::ffff:192.0.2.1", "192.0.2.1"}, {"2001:db8:1:2:3:4:5:6", "2001:db8:1:2::"},
	} {
		if got := clientAddress(&net.TCPAddr{IP: net.ParseIP(tt.in), Port: 1}); got.String() != tt.want {
			t.Errorf("%s: %s", tt.in, got)
		}
	}
	if clientAddress(&net.UnixAddr{}).IsValid() {
		t.Error("an address that is none")
	}
}

func TestFiveTries(t *testing.T) {
	f := start(t)
	c := f.dial()
	c.startTLS(f)
	for range maxTries {
		c.Send(`<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='X'/>`)
		c.Expect(`<failure [^>]*><invalid-mechanism/>`)
	}
	c.Expect(`<stream:error><policy-violation`)
	c.Closed()
}

// TestSlowLoris: nobody holds a connection by sending a byte now and then (S14).
func TestSlowLoris(t *testing.T) {
	settings := []string{"c2s.header_timeout", "300ms", "c2s.login_timeout", "700ms"}
	awaitRelease := func(f *fixture) {
		f.until("nothing is left", func() bool {
			m := f.srv.Figures()
			return m.Connections == 0 && m.Unauthenticated == 0
		})
	}
	drip := func(c *client, s string) time.Duration {
		begin := time.Now()
		go func() {
			for _, b := range []byte(s) {
				if _, err := c.Conn.Write([]byte{b}); err != nil {
					return
				}
				time.Sleep(20 * time.Millisecond)
			}
		}()
		c.Expect(`<stream:error><connection-timeout`)
		c.Closed()
		return time.Since(begin)
	}
	for _, tt := range []struct {
		name  string
		setup func(f *fixture, c *client)
		send  string
		most  time.Duration
	}{
		{"in the header", func(*fixture, *client) {}, openStream, 2 * time.Second},
		{"before TLS", func(_ *fixture, c *client) { c.Send(openStream); c.Expect(`</stream:features>`) }, strings.Repeat(" ", 200), 3 * time.Second},
		{"in the login", func(f *fixture, c *client) { c.startTLS(f) }, "<auth>" + strings.Repeat("A", 200), 3 * time.Second},
		{"before the bind", func(f *fixture, c *client) { c.startTLS(f); c.login("alice") }, strings.Repeat(" ", 200), 3 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			timed(t, func(t *testing.T) {
				f := start(t, settings...)
				c := f.dial()
				tt.setup(f, c)
				if d := drip(c, tt.send); d > tt.most {
					t.Errorf("held for %v", d)
				}
				awaitRelease(f)
			})
		})
	}
	t.Run("in the handshake", func(t *testing.T) {
		timed(t, func(t *testing.T) {
			f := start(t, settings...)
			c := f.dialTo(1)
			c.Send("\x16\x03\x01")
			c.Closed()
			awaitRelease(f)
		})
	})
}

func TestTooManyUnauthenticated(t *testing.T) {
	f := start(t, "c2s.unauthenticated_per_address", "3")
	f.online("alice", "desk") // does not count any more
	open := []*client{f.dial(), f.dial(), f.dial()}
	for _, c := range open {
		c.Send(openStream)
		c.Expect(`</stream:features>`)
	}
	if got := f.dial().Closed(); got != "" {
		t.Errorf("answered: %s", got)
	}
	if n := f.srv.Figures().Refused["unauthenticated_per_address"]; n != 1 {
		t.Errorf("%d refused", n)
	}
	open[0].Conn.Close()
	f.until("one has left", func() bool { return f.srv.Figures().Unauthenticated == 2 })
	c := f.dial()
	c.Send(openStream)
	c.Expect(`</stream:features>`)
	f.set("c2s.unlimited_networks", "127.0.0.0/8")
	c = f.dial()
	c.Send(openStream)
	c.Expect(`</stream:features>`)
}

// TestThrottle: a flood is read late, not dropped, and an administrator's is not.
func TestThrottle(t *testing.T) {
	var b strings.Builder
	for i := range 40 {
		fmt.Fprintf(&b, `<message to='x@example.com' id='%d'/>`, i)
	}
	for _, tt := range []struct {
		user string
		slow bool
	}{{"alice", true}, {"admin", false}} {
		t.Run(tt.user, func(t *testing.T) {
			timed(t, func(t *testing.T) {
				f := start(t, "c2s.stanza_burst", "10", "c2s.stanza_rate", "100")
				c := f.online(tt.user, "desk")
				before := f.srv.Figures().Throttled
				begin := time.Now()
				c.Send(b.String() + `<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>`)
				c.Expect(`id="p"`)
				took, throttled := time.Since(begin), f.srv.Figures().Throttled > before
				if throttled != tt.slow || tt.slow && took < 250*time.Millisecond {
					t.Errorf("took %v, throttled %v", took, throttled)
				}
				if n := len(f.router.packets()); n != 41 {
					t.Errorf("%d stanzas of 41", n)
				}
			})
		})
	}
}

// TestAnswersToPushesAreFree: only as many results as the account has sent pushes escape the rate limits.
func TestAnswersToPushesAreFree(t *testing.T) {
	const answers = 100
	for _, pushes := range []int{answers, 0} {
		t.Run(fmt.Sprint(pushes), func(t *testing.T) {
			timed(t, func(t *testing.T) {
				f := start(t, "c2s.stanza_burst", "10", "c2s.stanza_rate", "50", "c2s.byte_burst", "4096", "c2s.byte_rate", "1024")
				c, to := f.online("alice", "desk"), jid.MustParse("alice@example.com/desk")
				for range pushes {
					push := stanza.WithInner(stanza.KindIQ, stanza.TypeSet, "push", to.Bare(), to, []byte("<query xmlns='jabber:iq:roster'/>"))
					if err := f.router.session(to.String()).sink.Deliver(push); err != nil {
						t.Fatal(err)
					}
				}

				before := f.srv.Figures().Throttled
				for n := range answers {
					c.Send(`<iq type='result' id='push-0123456789ABCDEFGHIJKLMNOP' to='alice@example.com'/>`)
					f.until("the answer is read", func() bool { return len(f.router.packets()) > n })
				}
				if throttled := f.srv.Figures().Throttled > before; throttled != (pushes == 0) {
					t.Errorf("throttled: %v", throttled)
				}
			})
		})
	}
}

func TestByteRate(t *testing.T) {
	timed(t, func(t *testing.T) {
		f := start(t, "c2s.byte_rate", "100000", "c2s.byte_burst", "4096")
		c := f.online("alice", "desk")
		begin := time.Now()
		c.Send(`<message to='x@example.com'><body>` + strings.Repeat("x", 50_000) + `</body></message><iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>`)
		c.Expect(`id="p"`)
		if took := time.Since(begin); took < 400*time.Millisecond {
			t.Errorf("took %v", took)
		}
	})
}

// TestPanicsAreContained: a panic ends one stream (S28).
func TestPanicsAreContained(t *testing.T) {
	f := start(t)
	bystander := f.online("bob", "desk")
	c := f.online("alice", "desk")
	s := f.router.session(c.full)
	f.router.mu.Lock()
	f.router.receive = func(_ *fakeSession, p *stanza.Packet) error {
		if p.ID == "boom" {
			panic("boom")
		}
		return f.router.session("bob@example.com/desk").sink.Deliver(p)
	}
	f.router.mu.Unlock()
	c.Send(`<message to='x@example.com' id='boom'/>`)
	c.Expect(`<stream:error><internal-server-error`)
	c.Closed()
	s.wait(t)
	bystander.Send(`<message to='bob@example.com/desk' id='fine'/>`)
	bystander.Expect(`id="fine"`)
	c.Conn.Close()
	f.until("the stream is gone", func() bool { return f.srv.Figures().Connections == 1 })
	if n := f.srv.Figures().Panics; n != 1 {
		t.Errorf("%d panics", n)
	}
}

func TestBindErrors(t *testing.T) {
	f := start(t)
	for _, tt := range []struct {
		name string
		err  error
		want string
	}{
		{"conflict", fault.New(fault.Conflict, "bind", "", ""), `<error type="cancel"><conflict`},
		{"too many sessions", fault.New(fault.TooLarge, "bind", "", "ten sessions"), `<error type="wait"><resource-constraint .*ten sessions`},
		{"no home", fault.New(fault.Unavailable, "bind", "", ""), `<error type="wait"><resource-constraint`},
		{"deleted meanwhile", fault.New(fault.NotFound, "bind", "", ""), `<error type="cancel"><not-allowed`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := f.in(t)
			f.router.mu.Lock()
			f.router.bindErr = tt.err
			f.router.mu.Unlock()
			c := f.returning("alice")
			c.Send(`<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>`)
			c.Expect(`<iq [^>]*type="error" id="b"[^>]*>` + tt.want)
			f.router.mu.Lock()
			f.router.bindErr = nil
			f.router.mu.Unlock()
			c.bind("desk") // may try again
		})
	}
	t.Run("bad resource", func(t *testing.T) {
		c := f.in(t).returning("alice")
		c.Send(xmpptest.BindRequest(strings.Repeat("x", jid.MaxPart+1)))
		c.Expect(`type="error" id="b"[^>]*><error type="modify"><bad-request`)
		c.Send(`<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>`)
		c.Expect(`<jid>alice@example.com/made-`)
	})
}

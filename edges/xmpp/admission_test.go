package xmpp

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"muster/internal/testutil/loopback"
	"muster/internal/testutil/xmpptest"
)

// people come to a turnstile and note in which order they got through, and who did not.
type people struct {
	t     turnstile
	l     waitLimits
	mu    sync.Mutex
	story []string
}

func (p *people) come(name string, first bool) {
	go func() {
		outcome := p.t.enter(!first, p.l)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.story = append(p.story, strings.TrimSpace(name+" "+string(outcome)))
	}()
	time.Sleep(time.Millisecond) // so that no two come at one time
	synctest.Wait()
}

func (p *people) want(t *testing.T, what ...string) {
	t.Helper()
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Equal(p.story, what) {
		t.Fatalf("got %q, want %q", p.story, what)
	}
	p.story = nil
}

func TestTurnstile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		size, cancel := 2, make(chan struct{})
		p := &people{l: waitLimits{3, 10 * time.Second, cancel}}
		p.t.size = func() int { return size }
		p.come("a", true)
		p.come("b", true)
		p.want(t, "a", "b")
		for _, name := range []string{"c", "d", "e", "f"} {
			p.come(name, true)
		}
		p.want(t, "f login_queue")
		p.come("b again", false)
		p.t.leave()
		p.want(t, "b again") // before all whose handshake has not begun
		p.t.leave()
		p.want(t, "c")
		time.Sleep(9 * time.Second)
		p.come("g", true)
		time.Sleep(2 * time.Second)
		p.want(t, "d login_wait", "e login_wait")
		p.t.leave()
		p.want(t, "g")
		if n := p.t.waiting(); n != 0 {
			t.Errorf("%d wait", n)
		}
		p.come("h", true)
		p.come("i", false)
		size = 1
		p.t.leave()
		p.want(t)
		p.t.leave()
		p.want(t, "i")

		for _, name := range []string{"k", "l", "m", "n"} {
			p.come(name, false)
		}
		time.Sleep(10 * time.Second)
		p.want(t, "h login_wait")
		for _, name := range []string{"k", "l", "m", "n"} {
			p.t.leave()
			p.want(t, name)
		}

		p.come("o", true)
		close(cancel)
		p.want(t, "o gone")
	})
}

func (t *turnstile) busyNow() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.busy
}

// occupy takes all units.
func (t *turnstile) occupy() (free func()) {
	n := t.size()
	for range n {
		t.enter(true, waitLimits{})
	}
	return func() {
		for range n {
			t.leave()
		}
	}
}

// busy takes all login slots of the fixture's server.
func (f *fixture) busy() (free func()) { return f.srv.admission.slots.occupy() }

// TestLoginsWaitTheirTurn: while the node is busy with logins, clients wait before their handshake, and the bounded queue keeps the rest out.
func TestLoginsWaitTheirTurn(t *testing.T) {
	loopback.Simulate(t, func(t *testing.T) {
		f := start(t, "c2s.login_queue", "2", "c2s.login_wait", "5m", "c2s.header_timeout", "100ms", "c2s.login_timeout", "10m")
		here := f.online("alice", "desk")
		free := f.busy()
		direct, plain := f.dialTo(1), f.dial()
		done := make(chan *client, 2)
		go func() {
			direct.Conn = tlsClient(f, direct)
			direct.Send(openStream)
			done <- direct
		}()
		go func() {
			plain.startTLS(f)
			done <- plain
		}()
		f.until("both wait", func() bool { return f.srv.Figures().LoginsWaiting == 2 })
		late := f.dial()
		late.Send(openStream)
		late.Expect(`</stream:features>`)
		late.Send(`<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>`)
		late.Expect(`^<stream:error><resource-constraint `)
		other := f.dialTo(1)
		if rest := other.closedWithoutHandshake(f); rest == nil {
			t.Error("a connection got its handshake though the queue is full")
		}
		here.Send(`<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>`) // who has a session needs no turn
		here.Expect(`type="result" id="p"`)
		time.Sleep(time.Second) // time in the queue does not count towards c2s.header_timeout
		free()
		for range 2 {
			c := <-done
			c.login("bob")
		}
		if m := f.srv.Figures(); m.LoginsWaiting != 0 || m.Refused["login_queue"] != 2 {
			t.Errorf("metrics %+v", m)
		}
	})
}

// closedWithoutHandshake returns why the handshake failed.
func (c *client) closedWithoutHandshake(f *fixture) error {
	_ = c.Conn.SetDeadline(time.Now().Add(testPatience))
	return tls.Client(c.Conn, f.tlsConfig()).Handshake()
}

func TestLoginWaitIsBounded(t *testing.T) {
	timed(t, func(t *testing.T) {
		f := start(t, "c2s.login_wait", "100ms")
		defer f.busy()()
		if err := f.dialTo(1).closedWithoutHandshake(f); err == nil {
			t.Error("a connection got its handshake")
		}
		if m := f.srv.Figures(); m.Refused["login_wait"] != 1 || m.LoginsWaiting != 0 {
			t.Errorf("metrics %+v", m)
		}
	})
}

// TestSlowClientsHoldNoTurn: clients that say half of what is due keep nobody out.
func TestSlowClientsHoldNoTurn(t *testing.T) {
	f := start(t, "c2s.login_share", "1") // one at a time
	for range 3 {
		slow := f.dialTo(1)
		slow.Send("\x16\x03\x01\x02\x00\x01\x00") // the beginning of a handshake
		half := f.dial()
		half.startTLS(f)
		half.Send(`<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='SCRAM-SHA-1'>`)
	}
	var all sync.WaitGroup
	for i := range 10 {
		all.Go(func() {
			c := f.dial()
			c.startTLS(f)
			c.login([]string{"alice", "bob"}[i%2])
			c.bind(fmt.Sprint("r", i))
		})
	}
	all.Wait()
	// A client gets its bind result before the server counts the session and releases the turn.
	f.until("ten sessions hold no turn", func() bool { return f.srv.Figures().Sessions == 10 && f.srv.admission.turns.busyNow() == 0 })
}

// TestBindingHoldsNoTurn: a login that waits for the cluster keeps nobody out, whatever it waits for.
func TestBindingHoldsNoTurn(t *testing.T) {
	f := start(t, "c2s.login_share", "1")
	proceed := make(chan struct{})
	defer close(proceed)
	c := f.returning("alice")
	f.router.mu.Lock()
	f.router.bindWait = func(ctx context.Context) {
		select {
		case <-proceed:
		case <-ctx.Done():
		}
	}
	f.router.mu.Unlock()
	c.Send(`<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>`)
	wrong := f.dial()
	wrong.startTLS(f)
	wrong.Send(xmpptest.Plain("bob", "wrong"))
	wrong.Expect(`<failure `)
	f.returning("bob")
}

// TestClientThatGaveUp: the handshake is not made for a client that has hung up while it waited.
func TestClientThatGaveUp(t *testing.T) {
	f := start(t)
	c, d := f.dial(), f.dialTo(1)
	var conn *wire
	f.until("the server has both connections", func() bool {
		conn = f.srvConn(c)
		return conn != nil && f.srvConn(d) != nil
	})
	if conn.hungUp() {
		t.Error("a client that is there counts as gone")
	}
	c.Send("x")
	if conn.hungUp() {
		t.Error("a client that has sent something counts as gone")
	}
	d.Conn.Close()
	f.until("the end is seen", func() bool {
		w := f.srvConn(d)
		return w == nil || w.hungUp()
	})
}

// TestAcceptWhileRateIsSet: a connection is admitted while another listener has only half configured the rate limit.
func TestAcceptWhileRateIsSet(t *testing.T) {
	f := start(t)
	r := f.srv.running()
	r.gate.node.SetLimit(rate.Limit(f.live.Int(setRate)))
	if err := r.waitTurn(false); err != nil {
		t.Error(err)
	}
}

// srvConn returns the server's end of a client's connection; nil if it is closed, or not known yet.
func (f *fixture) srvConn(c *client) (w *wire) {
	at := c.Conn.LocalAddr().String()
	f.srv.running().streams.each(func(st *stream) {
		if st.wire.RemoteAddr().String() == at {
			w = st.wire
		}
	})
	return w
}

func TestStopSendsWaitingClientsAway(t *testing.T) {
	f := start(t)
	free := f.busy()
	gone := make(chan error, 1)
	go func() { gone <- f.dialTo(1).closedWithoutHandshake(f) }()
	f.until("it waits", func() bool { return f.srv.Figures().LoginsWaiting == 1 })
	f.stop()
	if err := <-gone; err == nil || strings.Contains(err.Error(), "timeout") {
		t.Errorf("the client was left waiting: %v", err)
	}
	free()
}

// TestHTTPSHandshakesWaitTheirTurn: those that are no logins have a bounded reserve, and no connection keeps its turn.
func TestHTTPSHandshakesWaitTheirTurn(t *testing.T) {
	loopback.Simulate(t, func(t *testing.T) {
		f := start(t, "c2s.login_queue", "1", "c2s.login_wait", "5m")
		address, gate := f.web(), &f.srv.admission.reserve
		get := func() error {
			browser := f.browser(nil)
			defer browser.CloseIdleConnections()
			answer, err := browser.Get("https://" + address + hostMetaPath)
			if err == nil {
				answer.Body.Close()
			}
			return err
		}
		free := f.busy()
		if err := get(); err != nil {
			t.Fatalf("a request while logins take all turns: %v", err)
		}
		free()

		free = gate.occupy()
		queued := make(chan error)
		go func() { queued <- get() }()
		f.until("the handshake waits", func() bool { return f.srv.Figures().LoginsWaiting == 1 })
		if err := get(); err == nil || f.srv.Figures().Refused["login_queue"] != 1 {
			t.Errorf("a handshake beyond the queue: %v, %v", err, f.srv.Figures().Refused)
		}
		time.Sleep(webHeadTime + time.Second)
		free()
		if err := <-queued; err != nil {
			t.Errorf("the queued request: %v", err)
		}

		for _, sent := range []string{"\x16\x03\x01\x02\x00\x01", "GET / HTTP/1.0\r\n\r\n", "no TLS"} {
			c, err := loopback.Of(t).Dial(t.Context(), address)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if _, err := c.Write([]byte(sent)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			if n := gate.busyNow(); n != 0 {
				t.Errorf("%d turns are taken after %q", n, sent)
			}
		}
	})
}

package xmpp

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/testutil/xmpptest"
)

// TestWithoutParking serves connections that are not TCP, as simulations have them.
func TestWithoutParking(t *testing.T) {
	pipes := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	f := startWith(t, func(o *Options) {
		o.Listen = func(string) (net.Listener, error) { return pipes, nil }
		o.DirectTLS = nil
	})
	here, there := net.Pipe()
	pipes.conns <- there
	c := &client{Stream: xmpptest.New(t, here)}
	c.startTLS(f)
	c.login("alice")
	c.bind("pipe")
	c.Send(`<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>`)
	c.Expect(`type="result" id="p"`)
	c.Send(`</stream:stream>`)
	c.Expect(`</stream:stream>`)
	s := f.router.session("alice@example.com/pipe")
	s.wait(t)
	if !s.clean {
		t.Error("not a clean end")
	}
}

type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	select {
	case <-l.closed:
	default:
		close(l.closed)
	}
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "pipe"} }

func TestWorkersAreUsedAgainAndEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorkers()
		done := make(chan struct{})
		for range 100 {
			w.run(nil, func(*stream) { done <- struct{}{} })
			<-done
		}
		idle := func() int { w.mu.Lock(); defer w.mu.Unlock(); return len(w.idle) }
		synctest.Wait()
		if n := idle(); n == 0 || n > 10 {
			t.Errorf("%d workers for one task at a time", n)
		}
		w.sweep(time.Now().Add(2 * workerIdle))
		if n := idle(); n != 0 {
			t.Errorf("%d workers never end", n)
		}
	})
}

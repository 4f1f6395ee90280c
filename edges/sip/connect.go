package sip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"muster/edges/sip/stack"
	"muster/internal/fault"
	"muster/internal/network/sockets"
)

// opened are the connections over one transport that this node opens itself. The library gets them as a listener gives it
// those of others, and reads from both in the same way.
type opened struct {
	conns chan net.Conn
	taken chan struct{} // the last one is known to the library
	done  chan struct{}
	given bool // there is a last one

	mu    sync.Mutex
	dials map[string]func() error // under way: all who want the same connection wait for one
}

func newOpened() *opened {
	return &opened{conns: make(chan net.Conn), taken: make(chan struct{}), done: make(chan struct{}), dials: map[string]func() error{}}
}

// Accept implements net.Listener. The library calls it again when it knows what it got before.
func (o *opened) Accept() (net.Conn, error) {
	if o.given {
		select {
		case o.taken <- struct{}{}:
		case <-o.done:
		}
	}
	select {
	case c := <-o.conns:
		o.given = true
		return c, nil
	case <-o.done:
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (*opened) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero} }

// Close implements net.Listener. It is called once.
func (o *opened) Close() error {
	close(o.done)
	return nil
}

// give hands a connection to the library.
func (o *opened) give(c net.Conn) error {
	select {
	case o.conns <- c:
	case <-o.done:
		_ = c.Close()
		return net.ErrClosed
	}
	select {
	case <-o.taken:
		return nil
	case <-o.done:
		return net.ErrClosed
	}
}

// once dials, or waits for who does already.
func (o *opened) once(key string, dial func() error) error {
	o.mu.Lock()
	under := o.dials[key]
	if under == nil {
		under = sync.OnceValue(func() error {
			defer func() {
				o.mu.Lock()
				defer o.mu.Unlock()
				delete(o.dials, key)
			}()
			return dial()
		})
		o.dials[key] = under
	}
	o.mu.Unlock()
	return under()
}

// neverDials keeps the library from connecting by itself: it would go wherever a stranger's headers say.
func neverDials(from net.Addr) net.Dialer {
	return net.Dialer{LocalAddr: from, Control: func(string, string, syscall.RawConn) error { return errors.New("the SIP connection has closed") }}
}

// connect returns where the connection to a peer leads, over TCP or TLS. If there is none, it is opened.
func (s *service) connect(ctx context.Context, run *run, transport, hop string) (at netip.AddrPort, err error) {
	all, err := s.resolve(ctx, transport, hop)
	if err != nil {
		return at, err
	}
	for _, at = range all {
		if run.connected(transport, at.String()) {
			return at, nil
		}
	}
	o := run.opened[transport]
	if o == nil {
		return at, fault.New(fault.NotSupported, "sip.connect", hop, "unsupported SIP transport: "+transport)
	}
	name, _ := stack.SplitTarget(hop)
	for _, at = range all { // RFC 3263 section 4.3: if one fails, the next
		err = o.once(name+" "+at.String(), func() error { return s.dial(run, o, transport, name, at) })
		if err == nil || ctx.Err() != nil {
			break
		}
	}
	return at, err
}

// dial opens a connection. name is what the peer is called; it may be its address.
func (s *service) dial(run *run, o *opened, transport, name string, at netip.AddrPort) error {
	if run.connected(transport, at.String()) { // by somebody who was done just after the caller had looked
		return nil
	}
	ctx, cancel := context.WithTimeout(run.ctx, stack.ConnectTimeout)
	defer cancel()
	raw, err := sockets.Dial(ctx, "tcp", at.String())
	if err != nil {
		return err
	}
	c := &stack.CountedConn{Conn: raw, Open: &run.dialed, Gone: s.gone(transport)}
	run.dialed.Add(1)
	if transport != "TLS" {
		return o.give(c)
	}
	if !s.peers.Enter(raw) { // it has connected from there itself just now
		_ = c.Close()
		return nil
	}
	c.Peers = &s.peers
	secure, err := s.Live.TLS().Connect(ctx, c, s.towards(name, at))
	if err != nil {
		_ = c.Close()
		s.Logger.Warn("sip_tls_failed", "to", at, "name", name, "error", err)
		return err
	}
	return o.give(secure)
}

package proxy

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	headerTimeout = 5 * time.Second
	maxPending    = 1024 // proxied connections per listener that Accept has not returned yet; more wait in the kernel's backlog
)

// Listener wraps ln so that connections from proxy.protocol_from report the client's address as RemoteAddr.
// Headers are read concurrently, so a slow one does not block Accept. Other connections are returned unchanged.
func (t *Trust) Listener(ln net.Listener) net.Listener {
	tcp, ok := ln.(*net.TCPListener)
	if !ok {
		return ln // a simulated network
	}
	l := &listener{tcp: tcp, trust: t, results: make(chan result), pending: make(chan struct{}, maxPending)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

type listener struct {
	tcp     *net.TCPListener
	trust   *Trust
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	start   sync.Once
	results chan result   // unbuffered: the caller's rate limit and backoff apply to the socket
	pending chan struct{} // semaphore
}

type result struct {
	conn net.Conn
	err  error
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	l.start.Do(func() { go l.run() })
	select {
	case r := <-l.results:
		return r.conn, r.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.tcp.Addr() }

// Close implements net.Listener. It also closes the connections that Accept has not returned.
func (l *listener) Close() error {
	l.cancel()
	return l.tcp.Close()
}

func (l *listener) run() {
	port := addrPort(l.Addr()).Port()
	for l.ctx.Err() == nil {
		c, err := l.tcp.AcceptTCP()
		if err != nil {
			l.deliver(result{err: err})
			continue
		}
		peer := addrPort(c.RemoteAddr()).Addr().Unmap()
		if !l.trust.requiresHeader(peer, port) {
			l.deliver(result{conn: c})
			continue
		}
		l.pending <- struct{}{} // Close releases all holders
		go func() {
			defer func() { <-l.pending }()
			l.handshake(c, peer, port)
		}()
	}
}

func (l *listener) handshake(c *net.TCPConn, peer netip.Addr, port uint16) {
	stop := context.AfterFunc(l.ctx, func() { c.Close() })
	_ = c.SetReadDeadline(time.Now().Add(headerTimeout)) // fails only when closed, and then so does the read
	client, err := readHeader(c)
	_ = c.SetReadDeadline(time.Time{})
	if !stop() {
		return
	}
	if err != nil {
		if !errors.Is(err, errNoData) {
			l.trust.reject(peer, port, err)
		}
		c.Close()
		return
	}
	l.trust.accepted.Add(1)
	if client == nil {
		l.deliver(result{conn: c})
		return
	}
	l.deliver(result{conn: &conn{c, client}})
}

func (l *listener) deliver(r result) {
	select {
	case l.results <- r:
	case <-l.ctx.Done():
		if r.conn != nil {
			r.conn.Close()
		}
	}
}

func addrPort(a net.Addr) netip.AddrPort {
	tcp, _ := a.(*net.TCPAddr)
	return tcp.AddrPort() // zero for nil
}

// conn is a proxied connection. It buffers nothing and keeps SyscallConn and CloseWrite.
type conn struct {
	*net.TCPConn
	client *net.TCPAddr
}

// RemoteAddr returns the client's address.
func (c *conn) RemoteAddr() net.Addr { return c.client }

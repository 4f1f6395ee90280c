package proxy

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"time"
)

const (
	headerTimeout = 5 * time.Second
	maxPending    = 1024 // proxied connections per listener that Accept has not returned yet; more wait in the kernel's backlog
	acceptBurst   = 128  // connections after which other goroutines, such as Raft's, get a turn
)

// Listener wraps ln so that connections from proxy.protocol_from report the client's address as RemoteAddr.
// Headers are read concurrently, so a slow one does not block Accept. Other connections are returned unchanged.
func (t *Trust) Listener(ln net.Listener) net.Listener {
	tcp, ok := ln.(*net.TCPListener)
	if !ok {
		return ln // a simulated network
	}
	l := &listener{tcp: tcp, trust: t, results: make(chan result, maxPending)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

type listener struct {
	tcp     *net.TCPListener
	trust   *Trust
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	results chan result // one for each pending connection

	mu       sync.Mutex // held by Accept
	pending  int
	accepted int
}

// result is a connection whose header has been read.
type result struct {
	conn net.Conn    // nil: it was rejected
	keep func() bool // exempts it from Close; false if that has closed it
}

// Accept implements net.Listener. It reads the socket on the caller's goroutine. A handoff would cost a round of the Go
// scheduler for each connection, so that an overloaded node accepted them only after their clients had given up.
func (l *listener) Accept() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		if len(l.results) > 0 || l.pending == maxPending {
			r := <-l.results
			l.pending--
			if r.keep() && r.conn != nil {
				return r.conn, nil
			}
		} else if c, err := l.acceptDirect(); c != nil || err != nil {
			return c, err
		}
	}
}

// acceptDirect waits for a connection. It returns nil if that needs a header, or if a result has arrived meanwhile.
func (l *listener) acceptDirect() (net.Conn, error) {
	c, err := l.tcp.AcceptTCP()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, l.tcp.SetDeadline(time.Time{})
	}
	if err != nil {
		return nil, err
	}

	l.accepted++
	if l.accepted%acceptBurst == 0 {
		runtime.Gosched()
	}

	peer, port := addrPort(c.RemoteAddr()).Addr().Unmap(), addrPort(l.Addr()).Port()
	if !l.trust.requiresHeader(peer, port) {
		return c, nil
	}

	l.pending++
	keep := context.AfterFunc(l.ctx, func() { c.Close() })
	go func() {
		l.results <- result{l.handshake(c, peer, port), keep}
		_ = l.tcp.SetDeadline(time.Unix(1, 0)) // wakes Accept
	}()
	return nil, nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.tcp.Addr() }

// Close implements net.Listener. It also closes the connections that Accept has not returned.
func (l *listener) Close() error {
	l.cancel()
	return l.tcp.Close()
}

// handshake reads a connection's header. If that fails, it closes the connection and returns nil.
func (l *listener) handshake(c *net.TCPConn, peer netip.Addr, port uint16) net.Conn {
	_ = c.SetReadDeadline(time.Now().Add(headerTimeout)) // fails only when closed, and then so does the read
	client, err := readHeader(c)
	_ = c.SetReadDeadline(time.Time{})
	if err != nil {
		if !errors.Is(err, errNoData) && l.ctx.Err() == nil {
			l.trust.reject(peer, port, err)
		}
		c.Close()
		return nil
	}

	l.trust.accepted.Add(1)
	if client == nil {
		return c
	}
	return &conn{c, client}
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

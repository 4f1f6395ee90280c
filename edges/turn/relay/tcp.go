package relay

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"muster/internal/network/rawio"
	"muster/internal/process/panics"
)

// writeTimeout ends the connection of a client that has stopped reading.
const writeTimeout = 30 * time.Second

// listenTCP accepts connections itself: pion's loop ends at the first error, and leaks a connection whose handshake fails.
func (s *Server) listenTCP(address netip.AddrPort, secure *tls.Config) error {
	ln, err := s.o.Listen(address.String())
	if err != nil {
		return err
	}
	s.listeners = append(s.listeners, ln.Close)
	s.running.Go(func() {
		logged := rate.Sometimes{Interval: errorLogInterval}
		for s.ctx.Err() == nil {
			if conn, err := ln.Accept(); err == nil {
				s.running.Go(func() { s.serveStream(rawio.Wrap(conn), secure) })
			} else if s.ctx.Err() == nil {
				logged.Do(func() { s.o.Logger.Warn("accept_failed", "address", address.String(), "error", err) })
				time.Sleep(errorPause)
			}
		}
	})
	return nil
}

func (s *Server) serveStream(conn net.Conn, secure *tls.Config) {
	defer panics.Recover(s.o.Logger, "turn_panicked", nil)
	l := &streamLink{server: s, tcp: conn, conn: conn, client: addrPort(conn.RemoteAddr())}
	defer l.close()
	defer context.AfterFunc(s.ctx, l.close)()
	l.setAllocated(false)
	if secure != nil {
		c := tls.Server(conn, secure)
		if c.Handshake() != nil {
			return
		}
		l.conn = c
	}
	l.in = bufio.NewReader(l.conn)
	if _, err := l.in.Peek(1); err == nil {
		s.serve(conn, l)
	}
}

// streamLink is a TCP or TLS connection. While it has no allocation, it has a deadline and counts against connectionLimit.
type streamLink struct {
	server    *Server
	tcp, conn net.Conn // they differ with TLS
	in        *bufio.Reader
	client    netip.AddrPort
	extended  atomic.Int64 // when the write deadline was set, in Unix seconds; once per packet is too costly

	mu              sync.Mutex
	pending, closed bool
}

func (l *streamLink) read(b []byte) (int, netip.AddrPort, error) {
	n, err := readFrame(l.in, b)
	return n, l.client, err
}

func (l *streamLink) write(b []byte, _ netip.AddrPort) {
	if now := time.Now(); l.extended.Swap(now.Unix()) != now.Unix() {
		_ = l.tcp.SetWriteDeadline(now.Add(writeTimeout))
	}
	if _, err := l.conn.Write(b); err != nil {
		l.close()
	}
}

func (l *streamLink) setAllocated(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leavePending()
	switch {
	case l.closed:
	case on:
		_ = l.tcp.SetReadDeadline(time.Time{})
	case l.server.pending.acquire(l.client.Addr()):
		l.pending = true
		_ = l.tcp.SetDeadline(time.Now().Add(allocateTimeout))
	default:
		l.server.o.Counters.RateLimited.Add(1)
		_ = l.tcp.Close()
	}
}

func (l *streamLink) leavePending() {
	if l.pending {
		l.pending = false
		l.server.pending.release(l.client.Addr())
	}
}

func (l *streamLink) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.leavePending()
	_ = l.tcp.Close()
}

package xmpp

import (
	"math"
	"net"
	"sync/atomic"
	"time"
)

// When a node fails, its WebSocket and BOSH clients all begin a TLS handshake on the other nodes' HTTPS ports. Unlimited,
// those handshakes would delay Raft's heartbeats until the leader steps down, so they take turns like those on the client
// ports. They have a queue of their own: health probes and the console use this port too, and must not wait for bind slots.

// httpsReserve is the part of the reserved file descriptors that HTTPS requests may use, so that a full node still answers probes.
const httpsReserve = descriptorReserve / 2

type httpsListener struct {
	net.Listener
	srv *Server
}

// ForWeb returns a listener whose HTTP server can serve WebSocket. Its TLS must lie directly over the connections.
func (s *Server) ForWeb(l net.Listener) net.Listener { return httpsListener{l, s} }

// Accept implements net.Listener.
func (l httpsListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if takesReserve(c, min(descriptorLimit(), math.MaxUint32)+httpsReserve) {
			l.srv.counters.refuse(refusedFiles)
			c.Close()
			continue
		}
		w := newWire(c)
		w.hello.Store(&helloTurn{srv: l.srv})
		return w, nil
	}
}

// helloTurn is the turn of an HTTPS connection from its ClientHello to the server's answer, which is the costly part of the handshake.
type helloTurn struct {
	srv   *Server
	held  atomic.Bool
	begun bool
}

// acquire waits for the turn after the client has sent something. It reports whether the handshake may go on.
func (t *helloTurn) acquire(w *wire) bool {
	s, first, came := t.srv, !t.begun, time.Now()
	t.begun = true
	if !s.awaitTurn(&s.httpsTurns, first) {
		return false
	}
	t.held.Store(true)
	if waited := time.Since(came); first && waited > hangUpAfter {
		if s.gaveUp(w, waited) {
			t.drop()
			return false
		}
		_ = w.SetDeadline(time.Now().Add(s.o.Live.Duration(setHeaderTimeout))) // the HTTP server's timeout began before the wait
	}
	return true
}

func (t *helloTurn) drop() {
	if t != nil && t.held.Swap(false) {
		t.srv.httpsTurns.leave(t.srv.turnLimits().turns)
	}
}

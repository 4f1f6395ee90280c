package xmpp

import (
	"crypto/tls"
	"maps"
	"math"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"muster/edges"
	"muster/internal/process/openfiles"
)

// WebSocket and BOSH clients share the HTTPS port with health probes, the console and the APIs, which must not wait in
// the login queue. Before TLS only the ClientHello tells them apart: a connection for a WebSocket offers HTTP/1.1 alone,
// while pages and most tools offer HTTP/2 as well, or nothing. Those get their handshake from a reserve, and join the
// queue after it if they open an XMPP stream after all.

// toolMemory is how long an IP address is known to use HTTP/1.1 for something other than WebSocket.
const toolMemory = time.Hour

// fullPause follows each refusal for lack of file descriptors. Further connections wait in the listen backlog, because a
// web chat takes an immediate refusal for a node that is down, and soon tries again.
const fullPause = 10 * time.Millisecond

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
		if takesStoreReserve(c, openfiles.Limit()) {
			l.srv.countRefusal(refusedFiles)
			c.Close()
			time.Sleep(fullPause)
			continue
		}
		w := newWire(c)
		w.ticket.Store(l.srv.admission.ticketBeforeTLS())
		w.https = &httpsConn{}
		return w, nil
	}
}

// httpsConn is the admission state of a connection that an HTTP server has accepted.
type httpsConn struct {
	likeWebSocket bool
	answered      atomic.Bool            // the server has answered the ClientHello
	admitted      atomic.Pointer[ticket] // from then until the first request, if it has passed the login queue
}

// admitHTTPS waits until the connection may have its TLS handshake.
func (t *ticket) admitHTTPS(w *wire, hello helloRecord) bool {
	o, addr := &t.a.srv.o, clientAddress(w.RemoteAddr())
	limit := int(o.Live.Int(setPerAddress))
	if !addr.IsValid() || o.Auth.Unlimited(addr) {
		limit = math.MaxInt
	}

	w.https.likeWebSocket = hello.suggestsWebSocket()
	if w.https.likeWebSocket && t.a.https.join(addr, limit) {
		defer t.a.https.leave(addr)
	} else {
		t.reserved = true
	}

	came := time.Now()
	if !t.admit(w) {
		return false
	}
	if time.Since(came) > hangUpAfter { // the HTTP server's timeout began before the wait
		_ = w.SetDeadline(time.Now().Add(o.Live.Duration(setHeaderTimeout)))
	}
	return true
}

// helloAnswered sets the ticket aside after the costly part of the handshake, because HTTP reads concurrently.
func (w *wire) helloAnswered() {
	t := w.ticket.Swap(nil)
	t.pause()
	if t.begun && !t.reserved {
		w.https.admitted.Store(t)
	}
}

// WebHandler wraps the handler of an HTTP server that listens with ForWeb and uses edges.WithConn.
func (s *Server) WebHandler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if c := wireOf(q); c != nil && c.https.likeWebSocket {
			if q.URL.Path != webPath {
				s.admission.https.noteTool(clientAddress(c.RemoteAddr()))
			}
			defer func() { c.https.admitted.Swap(nil).end() }() // unless a stream has taken it
		}
		h.ServeHTTP(w, q)
	})
}

func wireOf(q *http.Request) *wire {
	secure, ok := edges.ConnOf(q.Context()).(*tls.Conn)
	if !ok {
		return nil
	}
	w, _ := secure.NetConn().(*wire)
	return w
}

// ticketFor returns the ticket with which a request's connection has passed the queue, or else a new one.
func (a *admission) ticketFor(q *http.Request) *ticket {
	if w := wireOf(q); w != nil {
		if t := w.https.admitted.Swap(nil); t != nil {
			return t
		}
	}
	return a.newTicket()
}

// httpsSources decides by IP address which HTTP/1.1 connections join the login queue before TLS.
type httpsSources struct {
	mu     sync.Mutex
	queued map[netip.Addr]int
	tools  map[netip.Addr]time.Time // the latest request of a probe, an API client or a BOSH session
}

// join reports whether a connection is to be queued, and counts it until leave. One host cannot fill the queue. Its
// further connections are not refused here, since it may be a proxy, whose clients are known only after TLS.
func (h *httpsSources) join(addr netip.Addr, limit int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, tool := h.tools[addr]; tool || h.queued[addr] >= limit {
		return false
	}
	h.queued[addr]++
	return true
}

func (h *httpsSources) leave(addr netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.queued[addr]--
	if h.queued[addr] == 0 {
		delete(h.queued, addr)
	}
}

func (h *httpsSources) noteTool(addr netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, known := h.tools[addr]; known || len(h.tools) < maxAddresses {
		h.tools[addr] = time.Now()
	}
}

func (h *httpsSources) sweep(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.tools, func(_ netip.Addr, seen time.Time) bool { return now.Sub(seen) > toolMemory })
}

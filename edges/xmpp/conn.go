package xmpp

import (
	"crypto/x509"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"muster/internal/fault"
	"muster/router"
)

// wire is a client's transport connection under TLS. Once it is parkable, a
// Read that finds nothing returns errWait instead of waiting: crypto/tls passes
// a temporary timeout through without harm to its state, so that nobody need
// wait inside it (a test holds that).
type wire struct {
	net.Conn
	domain   string                 // that the client wants, if it has said so before the handshake
	leaf     *x509.Certificate      // that the server showed in the handshake
	raw      syscall.RawConn        // nil: not a TCP connection
	stall    func() time.Duration   // that a write may take; nil: for ever
	ticket   atomic.Pointer[ticket] // while its input is subject to admission control
	https    *httpsConn             // nil: not accepted by an HTTP server
	parkable bool
	dry      bool        // the last read took all that there was: the next one need not ask
	quick    atomic.Bool // writes do not wait as long as the connection takes them
	timedOut atomic.Bool // the kernel has given up on the peer
	in       atomic.Uint64
	out      atomic.Uint64

	// of the read under way
	buf  []byte
	n    int
	err  error
	read func(fd uintptr) bool

	// of the write under way, if it is a quick one; TLS has one at a time
	unsent []byte
	sent   int
	failed error
	write  func(fd uintptr)
	volley atomic.Pointer[router.Fanout] // to be told if the write has to wait
}

// errWait says that there is nothing to read now.
var errWait net.Error = waitError{}

type waitError struct{}

func (waitError) Error() string   { return "nothing to read yet" }
func (waitError) Timeout() bool   { return true }
func (waitError) Temporary() bool { return true }

// errNoTurn ends a connection that is not let in.
var errNoTurn = fault.New(fault.Overloaded, "xmpp.login", "", "too many concurrent logins")

func newWire(c net.Conn) *wire { return &wire{Conn: c} }

// NetConn returns the wrapped connection, by which package proxy recognizes one of its own.
func (w *wire) NetConn() net.Conn { return w.Conn }

// Read implements net.Conn.
func (w *wire) Read(b []byte) (int, error) {
	var n int
	var err error
	t := w.ticket.Load()
	t.pause()
	if w.parkable {
		n, err = w.readNow(b)
	} else {
		n, err = w.Conn.Read(b)
	}
	if n > 0 {
		w.in.Add(uint64(n))
		if t != nil && !t.received(w, b[:n]) {
			return 0, errNoTurn
		}
	}
	if errors.Is(err, syscall.ETIMEDOUT) {
		w.timedOut.Store(true)
	}
	return n, err
}

// Write implements net.Conn. Each write has a deadline of its own, since TLS
// writes when it likes: a deadline left over from an earlier write would make its
// answer to a key update fail, and with that every write after it.
func (w *wire) Write(b []byte) (int, error) {
	if w.quick.Load() {
		return w.writeNow(b)
	}
	if w.https != nil && !w.https.answered.Swap(true) {
		w.helloAnswered()
	}
	return w.writeAll(b)
}

// Close implements net.Conn.
func (w *wire) Close() error {
	w.ticket.Load().end()
	if w.https != nil {
		w.https.admitted.Swap(nil).end()
	}
	return w.Conn.Close()
}

// writeAll waits until the client's side has taken everything.
func (w *wire) writeAll(b []byte) (int, error) {
	if w.stall != nil {
		if err := w.Conn.SetWriteDeadline(time.Now().Add(w.stall())); err != nil {
			return 0, err
		}
	}
	n, err := w.Conn.Write(b)
	w.out.Add(uint64(n))
	return n, err
}

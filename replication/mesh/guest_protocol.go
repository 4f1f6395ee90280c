package mesh

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"slices"

	"muster/internal/security/tlspolicy"
	"muster/replication/pki"
)

// Guest is an additional protocol that shares the cluster port. It is selected by ALPN and has its own certificates.
// Its connections are never passed to the stream listeners or the join handler.
type Guest struct {
	ALPN   string
	Config func() (*tls.Config, error)
	// Admit authenticates a connection. It returns nil to have the connection closed, or a non-blocking function that
	// takes ownership of it. While Admit runs, the connection counts against MaxUnauthenticated.
	Admit func(c *tls.Conn) func()
}

// SetGuest registers an additional protocol to be served on the cluster port.
func (m *Mesh) SetGuest(g Guest) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.guest = &g
}

func (m *Mesh) currentGuest() *Guest {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.guest
}

// guestOf returns the TLS connection and the protocol registered with SetGuest if the connection negotiated that
// protocol by ALPN. Otherwise both results are nil.
func (m *Mesh) guestOf(conn net.Conn) (*tls.Conn, *Guest) {
	tc, ok := conn.(*tls.Conn)
	if g := m.currentGuest(); ok && g != nil && tc.ConnectionState().NegotiatedProtocol == g.ALPN {
		return tc, g
	}
	return nil, nil
}

// acceptConfig chooses the certificate and protocols by the client's ALPN.
func (m *Mesh) acceptConfig(id *pki.Identity) *tls.Config {
	return tlspolicy.Cluster(&tls.Config{SessionTicketsDisabled: true, GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if g := m.currentGuest(); g != nil && slices.Contains(hello.SupportedProtos, g.ALPN) && !m.Isolated() {
			return g.Config()
		}
		return serverConfig(id), nil
	}})
}

// tlsHandshake is the first byte of a TLS connection. The plaintext handshake of simulations instead begins with the
// length of a cluster ID.
const tlsHandshake = 0x16

// sniffPlain reads a connection's first byte and reports whether the peer uses the plaintext handshake instead of TLS.
// The returned connection yields that byte again.
func sniffPlain(raw net.Conn) (_ net.Conn, plain bool, err error) {
	first := make([]byte, 1)
	_, err = io.ReadFull(raw, first)
	return replayed{raw, io.MultiReader(bytes.NewReader(first), raw)}, first[0] != tlsHandshake, err
}

type replayed struct {
	net.Conn
	r io.Reader
}

func (c replayed) Read(b []byte) (int, error) { return c.r.Read(b) }

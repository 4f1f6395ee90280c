package mesh

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/security/tlspolicy"
	"muster/replication/pki"
)

// verdict is the status byte with which the accepting node ends the handshake.
type verdict byte

const (
	accepted verdict = iota
	refusedRemoved
	refusedForeign
	refusedStream
	refusedBusy
)

var verdictCodes = map[verdict]fault.Code{
	refusedRemoved: fault.Gone, refusedForeign: fault.Unauthorized,
	refusedStream: fault.Unavailable, refusedBusy: fault.Overloaded,
}

func writeText(w io.Writer, s string) error {
	if len(s) > 255 {
		s = s[:255]
	}
	_, err := w.Write(append([]byte{byte(len(s))}, s...))
	return err
}

func readText(r io.Reader) (string, error) {
	var n [1]byte
	if _, err := io.ReadFull(r, n[:]); err != nil {
		return "", err
	}
	b := make([]byte, n[0])
	_, err := io.ReadFull(r, b)
	return string(b), err
}

func writeVerdict(w io.Writer, v verdict, reason string) error {
	if len(reason) > 255 {
		reason = reason[:255]
	}
	_, err := w.Write(append([]byte{byte(v), byte(len(reason))}, reason...))
	return err
}

func readVerdict(r io.Reader, node uint32) error {
	var v [1]byte
	if _, err := io.ReadFull(r, v[:]); err != nil {
		return unreachable(node, err)
	}
	reason, err := readText(r)
	if err != nil {
		return unreachable(node, err)
	}
	if verdict(v[0]) == accepted {
		return nil
	}
	code, ok := verdictCodes[verdict(v[0])]
	if !ok {
		code = fault.Unavailable
	}
	return fault.New(code, "mesh.dial", fmt.Sprint(node), reason)
}

// writePlain and readPlain implement the plaintext handshake that simulations use instead of TLS.
func writePlain(w io.Writer, clusterID string, node uint32) error {
	if err := writeText(w, clusterID); err != nil {
		return err
	}
	_, err := w.Write(binary.BigEndian.AppendUint32(nil, node))
	return err
}

func readPlain(r io.Reader) (clusterID string, node uint32, err error) {
	if clusterID, err = readText(r); err != nil {
		return "", 0, err
	}
	var b [4]byte
	_, err = io.ReadFull(r, b[:])
	return clusterID, binary.BigEndian.Uint32(b[:]), err
}

// admit performs the handshake on an incoming connection. It returns a function that hands the connection over, or nil
// to close it.
func (m *Mesh) admit(raw net.Conn) func() {
	_ = raw.SetDeadline(time.Now().Add(HandshakeTimeout))
	conn, peer, err := m.authenticate(raw)
	if err != nil {
		m.cfg.Logger.Warn("mesh_peer_refused", "remote", raw.RemoteAddr().String(), "reason", fault.Public(err), "err", err)
		if conn != nil && fault.Is(err, fault.Unauthorized) {
			m.refuse(conn, refusedForeign, fault.Public(err))
		}
		return nil
	}
	if tc, g := m.guestOf(conn); g != nil {
		return g.Admit(tc)
	}
	if peer == 0 {
		return m.admitJoin(conn)
	}
	stream, err := readText(conn)
	if err != nil {
		m.cfg.Logger.Debug("mesh_peer_silent", "node", peer, "err", err)
		return nil
	}
	return m.admitPeer(conn, peer, stream)
}

func (m *Mesh) admitJoin(conn net.Conn) func() {
	m.mu.Lock()
	join := m.join
	m.mu.Unlock()
	if join == nil {
		return nil
	}
	return func() {
		c, ok := m.track(conn, 0)
		if ok {
			join(c)
		}
	}
}

// Excluded is the rejection reason for a node that a cluster recovery has fenced. The text is part of the protocol: the
// rejected node matches on it.
const Excluded = "the cluster was recovered without this node"

// excludes reports whether a connection must be rejected because a cluster recovery excluded the peer or this node.
func (m *Mesh) excludes(conn net.Conn, peer uint32) bool {
	tc, ok := conn.(*tls.Conn)
	return m.Isolated() || ok && peer != 0 && !m.Identity().Fence.Admits(peer, tc.ConnectionState().PeerCertificates[0])
}

func (m *Mesh) admitPeer(conn net.Conn, peer uint32, stream string) func() {
	if m.excludes(conn, peer) {
		m.cfg.Logger.Warn("mesh_peer_refused", "node", peer, "reason", "excluded by a cluster recovery")
		m.refuse(conn, refusedRemoved, Excluded)
		return nil
	}
	if m.cfg.Member(peer) == Removed {
		m.cfg.Logger.Warn("mesh_peer_refused", "node", peer, "reason", "removed")
		m.refuse(conn, refusedRemoved, fmt.Sprintf("node %d was removed from the cluster; empty its data directory, except for files/, and rejoin with a new join token", peer))
		return nil
	}
	m.mu.Lock()
	l := m.streams[stream]
	m.mu.Unlock()
	if l == nil {
		m.refuse(conn, refusedStream, "the requested service is not running on that node")
		return nil
	}
	if len(l.ready) == cap(l.ready) {
		m.refuse(conn, refusedBusy, "the node has too many connections waiting to be accepted on its cluster port")
		return nil
	}
	if writeVerdict(conn, accepted, "") != nil {
		return nil
	}
	_ = conn.SetDeadline(time.Time{})
	return func() { l.deliver(conn, peer) }
}

func (l *Listener) deliver(conn net.Conn, peer uint32) {
	c, ok := l.mesh.track(conn, peer)
	if !ok {
		return
	}
	select {
	case <-l.closed:
		_ = c.Close()
	case l.ready <- c:
	}
}

// refuse sends a rejection and briefly waits for the dialer to close, so that a TCP reset does not discard the
// rejection.
func (m *Mesh) refuse(conn net.Conn, v verdict, reason string) {
	if writeVerdict(conn, v, reason) != nil {
		return
	}
	_ = conn.SetReadDeadline(time.Now().Add(time.Second))
	_, _ = io.CopyN(io.Discard, conn, 512)
}

// authenticate performs the handshake and returns the peer's node ID, which is 0 for a joining node or a client of the
// Guest protocol. On error, the returned connection is non-nil if a rejection can still be sent on it.
func (m *Mesh) authenticate(raw net.Conn) (conn net.Conn, peer uint32, err error) {
	id := m.Identity()
	plain := m.cfg.Plain
	if plain { // even in plaintext simulations, clients of the Guest protocol use TLS
		if raw, plain, err = sniffPlain(raw); err != nil {
			return nil, 0, err
		}
	}
	if plain {
		cluster, node, err := readPlain(raw)
		if err == nil && cluster != id.ClusterID {
			err = foreignCluster(cluster)
		}
		return raw, node, err
	}
	tc := tls.Server(raw, m.acceptConfig(id))
	ctx, cancel := context.WithTimeout(context.Background(), HandshakeTimeout)
	defer cancel()
	if err := tc.HandshakeContext(ctx); err != nil {
		return nil, 0, &fault.Error{Code: fault.BadRequest, Op: "mesh.accept", Text: "the TLS handshake failed", Err: err}
	}
	st := tc.ConnectionState()
	switch _, guest := m.guestOf(tc); {
	case guest != nil, st.NegotiatedProtocol == ALPNJoin:
		return tc, 0, nil
	case st.NegotiatedProtocol != ALPN:
		return nil, 0, fault.New(fault.BadRequest, "mesh.accept", "", "the host that connected to the cluster port did not negotiate Muster's cluster protocol (TLS ALPN)")
	case len(st.PeerCertificates) == 0:
		return tc, 0, fault.New(fault.Unauthorized, "mesh.accept", "", "no certificate was presented by the host that connected to the cluster port")
	}
	node, err := checkPeer(id, st.PeerCertificates[0])
	return tc, node, err
}

func foreignCluster(other string) error {
	return fault.New(fault.Unauthorized, "mesh.peer", other, "the peer belongs to another cluster ("+other+"); check the nodes' cluster addresses")
}

// checkPeer returns the node ID in a peer's certificate, if this cluster's CA signed it. The start of the validity is
// ignored, so that a node whose clock is behind can learn that from its peers, and one that was ahead is not locked out.
func checkPeer(id *pki.Identity, cert *x509.Certificate) (uint32, error) {
	roots := x509.NewCertPool()
	roots.AddCert(id.CA)
	now := slices.MaxFunc([]time.Time{time.Now(), cert.NotBefore, id.CA.NotBefore}, time.Time.Compare)
	if _, err := cert.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
		text := "the peer's certificate was not signed by this cluster's CA"
		if ie, ok := err.(x509.CertificateInvalidError); ok && ie.Reason == x509.Expired {
			text = "the peer's certificate has expired; check the clocks of both nodes"
		}
		return 0, &fault.Error{Code: fault.Unauthorized, Op: "mesh.peer", Subject: cert.Subject.CommonName, Text: text, Err: err}
	}
	cluster, node, err := pki.NodeOf(cert)
	if err != nil {
		return 0, err
	}
	if cluster != id.ClusterID {
		return 0, foreignCluster(cluster)
	}
	return node, nil
}

func serverConfig(id *pki.Identity) *tls.Config {
	return tlspolicy.Cluster(&tls.Config{
		NextProtos:             []string{ALPN, ALPNJoin},
		Certificates:           []tls.Certificate{*id.TLSCertificate()},
		ClientAuth:             tls.RequestClientCert, // the certificate is verified after the handshake, so that a rejection can state its reason
		SessionTicketsDisabled: true,
	})
}

func clientConfig(id *pki.Identity, node uint32) *tls.Config {
	return tlspolicy.Cluster(&tls.Config{
		NextProtos:         []string{ALPN},
		Certificates:       []tls.Certificate{*id.TLSCertificate()},
		InsecureSkipVerify: true, // VerifyConnection verifies the certificate against a node ID instead of a host name
		VerifyConnection: func(st tls.ConnectionState) error {
			if len(st.PeerCertificates) == 0 {
				return fault.New(fault.Unauthorized, "mesh.peer", "", "the peer presented no certificate")
			}
			got, err := checkPeer(id, st.PeerCertificates[0])
			if err == nil && got != node {
				err = fault.New(fault.Unauthorized, "mesh.peer", fmt.Sprint(node), fmt.Sprintf("node %d answers at node %d's address; check cluster.advertise in musterd.yaml on both nodes", got, node))
			}
			if err == nil && !id.Fence.Admits(got, st.PeerCertificates[0]) { // reject an excluded peer before reading its reply, which may claim that this node was removed
				err = fault.New(fault.Unauthorized, "mesh.peer", fmt.Sprint(node), "the node was excluded by a cluster recovery")
			}
			return err
		},
	})
}

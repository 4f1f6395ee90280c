package peering

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"time"

	"muster/internal/fault"
	"muster/internal/network/peerlink"
	"muster/internal/phrase"
)

// The first frame of a connection has one of these tags. They are part of the protocol.
const (
	openPair      byte = 1 // payload: PairRequest; reply: Cluster
	openHeartbeat byte = 2
	openCalls     byte = 3
	openStream    byte = 4 // payload: the protocol's name
)

const (
	connectTimeout = 10 * time.Second // for DNS and TCP, and again for TLS
	openTimeout    = 20 * time.Second // for the first frame and its reply
	maxOpen        = 256 << 10        // bytes of the first frame and of its reply
)

var (
	textDNS      = phrase.New("peer.dns", "cannot resolve %s: %s; check DNS, or set peering.address on the peer")
	textTCP      = phrase.New("peer.tcp", "cannot connect to %s: %s; check that the node is running and that firewalls allow its cluster port")
	textTLS      = phrase.New("peer.tls", "TLS handshake with %s failed: %s; check that this is the cluster port (7400 by default) of a release with peering")
	textSilent   = phrase.New("peer.silent", "%s accepts TCP connections but does not answer the TLS handshake; check whether the node is suspended or overloaded")
	textRejected = phrase.New("peer.rejected", "the peer rejected this node's certificate: %s; run muster status peer on the peer cluster to check that it still lists this cluster")
	textLost     = phrase.New("peer.lost", "the connection to %s was lost: %s")
)

// stage is a step of connecting to a peer's node.
type stage uint8

const (
	stageDNS stage = iota
	stageTCP
	stageTLS
	stageAccess // the peer accepts this cluster and is ready
	stageDone
)

// conn is an authenticated connection to a node of another cluster.
type conn struct {
	*tls.Conn
	subject peerlink.Subject
	release func() // nil, or removes it from its link
	idle    time.Time
	checked chan struct{} // under link.mu; closed when its reauthentication has ended; nil: it needs none
}

// Close closes the TCP connection directly: a TLS close alert could block on a dead link.
func (c *conn) Close() error {
	if c.release != nil {
		c.release()
	}
	return c.NetConn().Close()
}

// connect opens a connection and exchanges the first frame. On failure it returns the stage that failed.
func (f *Feature) connect(ctx context.Context, address string, accept func(peerlink.Subject) error, tag byte, payload []byte) (_ *conn, reply []byte, _ stage, err error) {
	c := new(conn)
	ca, err := f.currentCA()
	if err != nil {
		return nil, nil, stageTLS, err
	}
	config, err := f.host.Identity.ClientConfig(ca.Issuer, generation(f.router.State()), f.router.Node(), func(s peerlink.Subject) error {
		c.subject = s
		return accept(s)
	})
	if err != nil {
		return nil, nil, stageTLS, err
	}
	dialCtx, cancel := context.WithTimeout(ctx, connectTimeout)
	raw, err := f.host.Dial(dialCtx, address)
	cancel()
	if dns := (*net.DNSError)(nil); errors.As(err, &dns) {
		return nil, nil, stageDNS, unreachable(address, textDNS.Text(dns.Name, dns.Err), err)
	} else if err != nil {
		return nil, nil, stageTCP, unreachable(address, textTCP.Text(address, cause(err)), err)
	}
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	defer func() {
		if stop(); err != nil {
			_ = raw.Close()
		}
	}()
	c.Conn = tls.Client(raw, config)
	_ = c.SetDeadline(time.Now().Add(connectTimeout))
	if err := c.Handshake(); err != nil {
		if own := (*fault.Error)(nil); errors.As(err, &own) {
			return nil, nil, stageTLS, own
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, nil, stageTLS, unreachable(address, textSilent.Text(address), err)
		}
		return nil, nil, stageTLS, unreachable(address, textTLS.Text(address, cause(err)), err)
	}
	_ = c.SetDeadline(time.Now().Add(openTimeout))
	var refusal error
	if err = peerlink.WriteFrame(c, tag, payload); err == nil {
		reply, refusal, err = peerlink.ReadReply(c, maxOpen)
	}
	switch {
	case err != nil:
		return nil, nil, stageAccess, lost(address, err)
	case fault.Is(refusal, fault.Unauthorized):
		return nil, nil, stageTLS, fault.New(fault.Unauthorized, "peer.connect", address, textRejected.Text(fault.Public(refusal)))
	case refusal != nil:
		return nil, nil, stageAccess, refusal
	}
	_ = c.SetDeadline(time.Time{})
	return c, reply, stageDone, nil
}

func unreachable(subject, text string, err error) error {
	return &fault.Error{Code: fault.Unavailable, Op: "peer.connect", Subject: subject, Text: text, Err: err}
}

func lost(address string, err error) error {
	return unreachable(address, textLost.Text(address, cause(err)), err)
}

// cause returns the innermost text of a network error.
func cause(err error) string {
	if timeout := net.Error(nil); errors.As(err, &timeout) && timeout.Timeout() {
		return "timed out"
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err.Error()
}

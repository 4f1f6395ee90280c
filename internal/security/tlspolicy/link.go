package tlspolicy

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"syscall"

	"muster/internal/security/certs"
)

// Link describes the connections to an outside system. The zero Link verifies the server with the trust store and
// presents no client certificate.
type Link struct {
	Host      string   // that the server's certificate must name; empty in a Transport: the host of each URL
	CAs       string   // value of the link's CA setting; empty: the trust store
	Protocols []string // for ALPN

	// PinSetting names the CA setting if that may also hold the server's own certificate. It requires Host.
	PinSetting string
	// Verify replaces CAs for SIP and XMPP peers, which have their own rules for CAs and names.
	Verify func(chain []*x509.Certificate) error

	// Identity has the client certificates. It is nil for a server that authenticates the node in another way:
	// some ask for a certificate anyway, and then refuse one that they do not know.
	Identity *certs.Set
	// Domain selects that domain's server certificate whatever its key usage, as XMPP servers expect.
	Domain string

	// Set by Fallback.
	presents credential
	asked    *bool // whether the server has asked for a certificate
}

// Config returns the configuration for one handshake of a library that opens the connection itself. Do not store it.
// Call Watch after the handshake, or Failed.
func (p *Policy) Config(l Link) *tls.Config { return p.client(p.Profile(), nil, l) }

// StartTLS lets a library make the client's handshake on raw, which is closed if the server's certificate is revoked.
func (p *Policy) StartTLS(raw net.Conn, l Link, handshake func(*tls.Config) (tls.ConnectionState, error)) error {
	ip, port, _ := net.SplitHostPort(raw.RemoteAddr().String())
	address := net.JoinHostPort(cmp.Or(l.Host, ip), port)

	state, err := handshake(p.client(p.Profile(), raw, l))
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) { // GnuTLS servers may send no alert
		return p.nameProfile(err)
	}
	if err != nil {
		return p.Failed(address, err)
	}

	p.noteServer(address, state)
	return nil
}

// Connect makes the client's handshake on raw. The caller closes raw if it fails.
func (p *Policy) Connect(ctx context.Context, raw net.Conn, l Link) (*tls.Conn, error) {
	var c *tls.Conn
	err := p.StartTLS(raw, l, func(config *tls.Config) (tls.ConnectionState, error) {
		c = tls.Client(raw, config)
		err := c.HandshakeContext(ctx)
		return c.ConnectionState(), err
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// client builds the configuration of every outbound connection.
func (p *Policy) client(profile Profile, raw net.Conn, l Link) *tls.Config {
	c := &tls.Config{ServerName: l.Host}
	switch {
	case l.Verify != nil:
		c.InsecureSkipVerify = true // VerifyConnection replaces the check
		c.VerifyConnection = func(s tls.ConnectionState) error { return l.Verify(s.PeerCertificates) }
		c.SessionTicketsDisabled = true
	case l.PinSetting != "":
		c = certs.Recognise(l.Host, p.trusted(l), l.PinSetting)
	default:
		c.RootCAs = certs.Pool(p.trusted(l))
	}

	c.NextProtos = l.Protocols
	if l.Identity != nil {
		c.GetClientCertificate = l.certificate
	}
	return p.derive(profile, c, raw, func(tls.ConnectionState) {})
}

// trusted returns the CAs of a link, as package certs takes them.
func (p *Policy) trusted(l Link) string {
	if p == nil || p.orTrustStore == nil {
		return l.CAs
	}
	return p.orTrustStore(l.CAs)
}

package federation

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/stack"
	"muster/internal/sip/sipdomain"
)

const (
	keepAlive        = 45 * time.Second // between CRLF pings on a connection that this node opened (RFC 5626 section 3.5.1)
	handshakeTimeout = 2 * stack.ConnectTimeout
)

// fedConn is a connection with a federated server, opened by either side.
type fedConn struct {
	r      *fedRun
	raw    net.Conn
	stream net.Conn // raw, or TLS over it
	from   netip.AddrPort
	dialed *fedPeer            // nil: the peer opened it
	target target              // of a connection that this node opened
	chain  []*x509.Certificate // nil: no TLS
	closed chan struct{}
	once   sync.Once
	frames atomic.Int64 // read so far

	writing sync.Mutex

	mu       sync.Mutex
	verified *sipdomain.Set // under which chain was last verified
	until    time.Time      // when that result expires
	invalid  error
}

func (r *fedRun) newConn(raw net.Conn, dialed *fedPeer) *fedConn {
	return &fedConn{r: r, raw: raw, stream: raw, from: stack.RemoteOf(raw), dialed: dialed, closed: make(chan struct{})}
}

func (c *fedConn) close() {
	c.once.Do(func() {
		close(c.closed)
		_ = c.raw.Close()
	})
}

func (c *fedConn) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

func (c *fedConn) secure() bool { return c.chain != nil }

// presented records the peer's certificates during the TLS handshake, and then runs check.
func (c *fedConn) presented(chain []*x509.Certificate, check func() error) error {
	if c.chain = chain; len(chain) == 0 {
		return errors.New("the peer presented no certificate")
	}
	return check()
}

// acceptTLS completes the handshake of an inbound connection. check authenticates c.chain.
func (c *fedConn) acceptTLS(check func() error) error {
	ctx, cancel := context.WithTimeout(c.r.ctx, handshakeTimeout)
	defer cancel()
	secured := tls.Server(c.raw, c.r.Live.TLS().Server("sipfederation", &tls.Config{
		GetCertificate:         c.r.Certs.GetCertificate,
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		VerifyConnection:       func(state tls.ConnectionState) error { return c.presented(state.PeerCertificates, check) },
	}))
	c.stream = secured
	return secured.HandshakeContext(ctx)
}

// trusted verifies the certificate, again whenever the settings change or a certificate in its path expires. Key usage
// is ignored: public CAs no longer issue server certificates for client authentication.
func (c *fedConn) trusted(set *sipdomain.Set) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.verified == set && (c.invalid != nil || time.Now().Before(c.until)) {
		return c.invalid
	}
	options := x509.VerifyOptions{Roots: set.Roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, cert := range c.chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	paths, err := c.chain[0].Verify(options)
	if c.verified, c.invalid = set, err; err == nil {
		c.until = slices.MinFunc(paths[0], func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
	}
	return err
}

// identifies checks that the certificate is trusted and has one of a domain's peer names.
func (c *fedConn) identifies(set *sipdomain.Set, d *sipdomain.Domain) error {
	if err := c.trusted(set); err != nil {
		return err
	}
	leaf := c.chain[0]
	if stack.HasName(leaf, d.Names...) || slices.ContainsFunc(leaf.URIs, func(u *url.URL) bool { // RFC 5922 section 7.1
		return u.Scheme == "sip" && slices.Contains(d.Names, strings.ToLower(u.Opaque))
	}) {
		return nil
	}
	return fmt.Errorf("the certificate is for %s %v, not for %s; add one of its names to sipfederation.peer_names", leaf.Subject.CommonName, leaf.DNSNames, strings.Join(d.Names, ", "))
}

// speaksFor reports whether requests on this connection may come from a domain's users.
func (c *fedConn) speaksFor(set *sipdomain.Set, d *sipdomain.Domain) bool {
	return d.AllowsAddress(c.from.Addr(), c.secure()) && (!c.secure() || c.identifies(set, d) == nil)
}

func (c *fedConn) speaksForAny(set *sipdomain.Set) bool {
	for _, d := range set.Domains { // order: any
		if c.speaksFor(set, d) {
			return true
		}
	}
	return false
}

// whyRefused explains why a connection speaks for no domain.
func (c *fedConn) whyRefused(set *sipdomain.Set) error {
	if !c.secure() {
		return errors.New("no domain with a TCP route lists this address in sipfederation.peer_networks")
	}
	if err := c.trusted(set); err != nil {
		return err
	}
	return fmt.Errorf("no listed domain allows the certificate for %s %v from this address; see sipfederation.peer_names and sipfederation.peer_networks",
		c.chain[0].Subject.CommonName, c.chain[0].DNSNames)
}

func (c *fedConn) write(b []byte) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	_ = c.stream.SetWriteDeadline(time.Now().Add(stack.SendTimeout))
	_, err := c.stream.Write(b)
	if err != nil {
		c.close()
	}
	return err
}

// serve reads the connection until it ends.
func (c *fedConn) serve() {
	r := c.r
	r.mu.Lock()
	r.conns[c] = true
	r.mu.Unlock()
	defer func() {
		c.close()
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.conns, c)
	}()
	in := stack.NewReader(c.stream, func(refusal []byte, _ string, _ error) error {
		r.count.refused.Add(1)
		_ = c.write(refusal) // a failure closes the connection
		return nil
	})
	for r.ctx.Err() == nil {
		if c.dialed == nil {
			_ = c.stream.SetReadDeadline(time.Now().Add(stack.IdleTimeout))
		}
		frame, ping, err := in.Next()
		c.frames.Add(1)
		switch {
		case err != nil:
			return
		case frame != nil:
			r.guard(func() { c.received(in, frame) })
		case ping && c.dialed == nil:
			_ = c.write([]byte("\r\n")) // the answer to a ping; a failure closes the connection
		}
	}
}

// ping keeps the connection open until it is closed.
func (c *fedConn) ping() {
	tick := time.NewTicker(keepAlive)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			_ = c.write([]byte("\r\n\r\n")) // a failure closes the connection
		case <-c.closed:
			return
		}
	}
}

func (c *fedConn) received(in *stack.Reader, frame []byte) {
	m, err := c.r.parser.ParseSIP(frame)
	if err != nil {
		_ = in.Malformed(frame, err) // a failure closes the connection
		return
	}
	switch m := m.(type) {
	case *sip.Request:
		m.SetSource(c.from.String())
		c.r.request(c, m, frame)
	case *sip.Response:
		if m.Via() == nil || m.CSeq() == nil {
			return
		}
		branch, _ := m.Via().Params.Get("branch")
		if waiting, ok := c.r.awaited.Load(branch + string(m.CSeq().MethodName)); ok {
			waiting.(*transaction).receive(m)
		}
	}
}

// transport is the connection's name in a Via header.
func (c *fedConn) transport() string {
	if c.secure() {
		return "TLS"
	}
	return "TCP"
}

// sentBy returns where the peer reaches this node over the connection's transport.
func (c *fedConn) sentBy() string {
	key := keyFederationTCP
	if c.secure() {
		key = keyFederationTLS
	}
	host, port, err := net.SplitHostPort(c.r.Addresses[key])
	localHost, localPort, _ := net.SplitHostPort(c.raw.LocalAddr().String())
	if err != nil { // no listener: the peer can use only this connection
		port = localPort
	}
	if name := c.r.Live.String(setFederationHost); name != "" {
		host = name
	} else if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		host = localHost
	}
	if c.secure() && c.r.Live.String(setFederationHost) == "" {
		host = c.r.names.ForTLS(host)
	}
	return net.JoinHostPort(host, port)
}

// contact is the Contact header of this node.
func (c *fedConn) contact() string {
	return "<sip:" + c.sentBy() + ";transport=" + strings.ToLower(c.transport()) + ">"
}

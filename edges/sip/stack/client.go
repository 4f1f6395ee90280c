package stack

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/emiago/sipgo"
	"github.com/emiago/sipgo/sip"

	"muster/internal/fault"
)

// Nowhere is the hop of an untrusted peer whose connection has closed.
const Nowhere = "0.0.0.0:0"

// ClientOptions configures a Client.
type ClientOptions struct {
	Dialer Dialer
	Logger *slog.Logger
	Peers  ConnTable // of the TLS connections
	// Verify authenticates a TLS server that was reached by a name, which may be an IP address.
	Verify func(name string, at netip.AddrPort, chain []*x509.Certificate) error
	// Gone returns the function that is called when a connection over a transport closes.
	Gone func(transport string) func(netip.AddrPort)
	// Responders returns the check that Sources applies to the responses to a request, or nil.
	Responders func(*sip.Request) SourceCheck
	Sources    *Sources
}

// Client sends requests to trunks and phones. It resolves the next hop, reuses a connection that either side has
// opened, or else connects to the first address that accepts. Transactions are sipgo's.
type Client struct {
	options   ClientOptions
	ctx       context.Context
	ua        *sipgo.UserAgent
	sipgo     *sipgo.Client
	opened    map[string]*opened // by transport
	dialed    atomic.Int64       // open connections
	addresses Cache[hopKey, []netip.AddrPort]
}

type hopKey struct{ transport, hop string }

// Transports configures a user agent whose connections only a Client opens: sipgo would connect to any address that
// an untrusted peer's headers name.
func Transports() sip.TransportsConfig {
	neverDial := func(from net.Addr) net.Dialer {
		return net.Dialer{LocalAddr: from, Control: func(string, string, syscall.RawConn) error { return errors.New("the SIP connection has closed") }}
	}
	stream := func() *sip.TransportTCP {
		return &sip.TransportTCP{ReadTimeout: IdleTimeout, WriteTimeout: writeTimeout, DialerCreate: neverDial}
	}
	return sip.TransportsConfig{TCP: stream(), TLS: &sip.TransportTLS{TransportTCP: stream()}}
}

// NewClient returns the client of a user agent. ctx bounds its connection attempts and transactions.
func NewClient(ctx context.Context, ua *sipgo.UserAgent, o ClientOptions) (*Client, error) {
	inner, err := sipgo.NewClient(ua)
	if err != nil {
		return nil, err
	}
	return &Client{options: o, ctx: ctx, ua: ua, sipgo: inner, opened: map[string]*opened{"TCP": newOpened(), "TLS": newOpened()}}, nil
}

// Listener yields the connections that the client opens over TCP or TLS. The caller has sipgo serve it, and closes it.
func (c *Client) Listener(transport string) net.Listener { return c.opened[transport] }

// NumericHop returns the IP address and port of a hop that needs no DNS lookup.
func NumericHop(hop string) (netip.AddrPort, bool) {
	_, address := SplitTarget(hop)
	at, err := netip.ParseAddrPort(address)
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port()), err == nil
}

// Resolve returns the addresses of a hop, in failover order.
func (c *Client) Resolve(ctx context.Context, transport, hop string) ([]netip.AddrPort, error) {
	if hop == Nowhere {
		return nil, fault.New(fault.Unavailable, "sip.resolve", "", "the connection of the last SIP request has closed, so the device cannot be reached until it reconnects")
	}
	if all, ok := c.known(transport, hop); ok {
		return all, nil
	}
	all, err := Locate(ctx, net.DefaultResolver, transport, hop)
	if err == nil {
		c.addresses.Put(hopKey{transport, hop}, all)
	}
	return all, err
}

func (c *Client) known(transport, hop string) ([]netip.AddrPort, bool) {
	if at, ok := NumericHop(hop); ok {
		return []netip.AddrPort{at}, true
	}
	return c.addresses.Get(hopKey{transport, hop})
}

// LeadsTo reports whether an address is known to belong to a hop. It makes no DNS lookup.
func (c *Client) LeadsTo(transport, hop string, at netip.AddrPort) bool {
	all, _ := c.known(transport, hop)
	return slices.Contains(all, at)
}

// Connected reports whether there is a connection with an address.
func (c *Client) Connected(transport, address string) bool {
	conn, err := c.ua.TransportLayer().GetConnection(transport, address)
	if err != nil {
		return false
	}
	_, _ = conn.TryClose() // releases the reference
	return true
}

// Reach returns the address at which a hop receives requests. Over TCP and TLS, it is connected afterwards.
func (c *Client) Reach(ctx context.Context, transport, hop string) (netip.AddrPort, error) {
	all, err := c.Resolve(ctx, transport, hop)
	if err != nil {
		return netip.AddrPort{}, err
	}
	for _, at := range all {
		if transport == "UDP" || c.Connected(transport, at.String()) {
			return at, nil
		}
	}
	o := c.opened[transport]
	if o == nil {
		return netip.AddrPort{}, fault.New(fault.NotSupported, "sip.connect", hop, "unsupported SIP transport: "+transport)
	}
	name, _ := SplitTarget(hop)
	return ConnectFirst(ctx, all, func(at netip.AddrPort) (netip.AddrPort, error) {
		return at, o.once(name+" "+at.String(), func() error { return c.dial(o, transport, name, at) })
	})
}

func (c *Client) dial(o *opened, transport, name string, at netip.AddrPort) error {
	if c.Connected(transport, at.String()) { // since the caller checked
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, ConnectTimeout)
	defer cancel()
	raw, err := c.options.Dialer.Dial(ctx, transport, at.String())
	if err != nil {
		return err
	}
	conn := &CountedConn{Conn: raw, Open: &c.dialed, Gone: c.options.Gone(transport)}
	c.dialed.Add(1)
	if transport != "TLS" {
		return o.give(conn)
	}
	if !c.options.Peers.Enter(raw) { // the peer has just connected from that address
		_ = conn.Close()
		return nil
	}
	conn.Peers = c.options.Peers
	secure, err := c.options.Dialer.Handshake(ctx, conn, name, func(chain []*x509.Certificate) error { return c.options.Verify(name, at, chain) })
	if err != nil {
		_ = conn.Close()
		c.options.Logger.Warn("sip_tls_failed", "to", at, "name", name, "error", err)
		return err
	}
	return o.give(secure)
}

// Write sends an encoded request over the connection that Reach returned, without a transaction.
func (c *Client) Write(transport string, to netip.AddrPort, request []byte) error {
	conn, err := c.ua.TransportLayer().GetConnection(transport, to.String())
	if err != nil {
		return err
	}
	defer func() { _, _ = conn.TryClose() }() // releases the reference
	w, ok := conn.(io.Writer)
	if !ok {
		return fault.New(fault.Internal, "sip.send", to.String(), "internal error: the SIP request was not sent, because its "+transport+" connection does not support writing")
	}
	_, err = w.Write(request)
	return err
}

// route replaces a request's destination by the address that Reach returns.
func (c *Client) route(ctx context.Context, r *sip.Request) error {
	at, err := c.Reach(ctx, r.Transport(), r.Destination())
	if text := at.String(); err == nil && text != r.Destination() { // a repeated ACK is shared, and must not be modified
		r.SetDestination(text)
	}
	return err
}

// unchanged keeps sipgo from adding headers to a complete request.
func unchanged(*sipgo.Client, *sip.Request) error { return nil }

// Do returns the final response to a request, or nil. unsent is why the peer could not be reached; if both are nil,
// the peer is silent.
func (c *Client) Do(ctx context.Context, r *sip.Request) (res *sip.Response, unsent error) {
	unsent = c.route(ctx, r)
	err := unsent
	if err == nil {
		done := c.options.Sources.Sending(r, c.options.Responders(r))
		defer done()
		res, err = c.sipgo.Do(ctx, r, unchanged)
	}
	if err != nil {
		c.options.Logger.Debug("sip_unanswered", "method", r.Method, "to", r.Destination(), "error", err)
		return nil, unsent
	}
	return res, nil
}

// Begin starts a transaction. ctx bounds only the connection attempt.
func (c *Client) Begin(ctx context.Context, r *sip.Request) (sip.ClientTransaction, error) {
	if err := c.route(ctx, r); err != nil {
		return nil, err
	}

	done := c.options.Sources.Sending(r, c.options.Responders(r))
	tx, err := c.sipgo.TransactionRequest(c.ctx, r, unchanged)
	if err != nil {
		done()
		return nil, err
	}

	afterTransaction(tx, done)
	return tx, nil
}

// Send sends a request once, without a transaction.
func (c *Client) Send(r *sip.Request) {
	ctx, cancel := context.WithTimeout(c.ctx, ConnectTimeout)
	defer cancel()
	err := c.route(ctx, r)
	if err == nil {
		err = c.sipgo.WriteRequest(r, unchanged)
	}
	if err != nil {
		c.options.Logger.Debug("sip_unsent", "method", r.Method, "to", r.Destination(), "error", err)
	}
}

// Package xmppclient is a small XMPP client on mellium.im/xmpp, which shares no protocol code with the server.
//
// Callers: the login check, the demo's users and tests. Invariant: credentials are sent only over TLS.
package xmppclient

import (
	"context"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/xdg-go/stringprep"
	"mellium.im/sasl"
	"mellium.im/xmlstream"
	"mellium.im/xmpp"
	"mellium.im/xmpp/jid"
	"mellium.im/xmpp/stanza"

	"muster/internal/network/sockets"
	"muster/internal/security/fips"
)

// Options describe a login.
type Options struct {
	Address        string // HOST:PORT
	DirectTLS      bool   // XEP-0368 instead of STARTTLS
	TLS            *tls.Config
	User, Password string           // User is a bare JID
	Resource       string           // "": the server chooses one
	Mechanisms     []sasl.Mechanism // in order of preference; nil: SCRAM, then PLAIN
	IQReplies      bool             // Receive also returns IQ results and errors
}

// mechanisms returns the SASL mechanisms for a TLS version. Before TLS 1.3 the library's only channel binding is
// tls-unique, which the server refuses.
func (o Options) mechanisms(version uint16) []sasl.Mechanism {
	unbound := []sasl.Mechanism{sasl.ScramSha256, sasl.ScramSha1, sasl.Plain}
	switch {
	case o.Mechanisms != nil:
		return o.Mechanisms
	case fips.Enabled() && version < tls.VersionTLS13:
		return []sasl.Mechanism{sasl.ScramSha256, sasl.Plain}
	case fips.Enabled():
		return []sasl.Mechanism{sasl.ScramSha256Plus, sasl.ScramSha256, sasl.Plain}
	case version < tls.VersionTLS13:
		return unbound
	}
	return append([]sasl.Mechanism{sasl.ScramSha256Plus, sasl.ScramSha1Plus}, unbound...)
}

// The steps of a login.
const (
	StepDNS    = "DNS"
	StepTCP    = "TCP"
	StepTLS    = "TLS"
	StepStream = "stream"
	StepSASL   = "SASL"
	StepBind   = "bind"
)

// StepError is a failed login.
type StepError struct {
	Step string
	Err  error
}

// Error implements error.
func (e *StepError) Error() string { return e.Step + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *StepError) Unwrap() error { return e.Err }

// Stanza is a message, a presence or the reply to an IQ.
type Stanza struct {
	Kind   string       `xml:"-"` // "message", "presence" or "iq"
	ID     string       `xml:"id,attr,omitempty"`
	From   string       `xml:"from,attr,omitempty"`
	To     string       `xml:"to,attr,omitempty"`
	Type   string       `xml:"type,attr,omitempty"`
	Body   string       `xml:"body,omitempty"`
	Show   string       `xml:"show,omitempty"`
	Status string       `xml:"status,omitempty"`
	Error  stanza.Error `xml:"-"`         // of a received stanza of type error
	Extra  string       `xml:",innerxml"` // further children to send, as XML

	Children Elements `xml:",any"` // further children of a received stanza
}

// backlog is the number of received stanzas that wait for Receive. Beyond it, the client stops reading.
const backlog = 256

// Client is a bound session. It is safe for concurrent use.
type Client struct {
	session  *xmpp.Session
	conn     net.Conn
	replies  bool // Options.IQReplies
	closed   context.Context
	close    context.CancelFunc
	received chan Stanza // closed when the stream has ended
	err      error       // why it has
}

// Login connects, authenticates and binds a resource. ctx limits only the login. Its errors are *StepError.
func Login(ctx context.Context, o Options) (*Client, error) {
	conn, err := sockets.Dial(ctx, "tcp", o.Address)
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return nil, &StepError{StepDNS, dns}
	} else if err != nil {
		return nil, &StepError{StepTCP, err}
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	step := StepStream
	session, err := negotiate(ctx, conn, o, &step)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		conn.Close()
		return nil, &StepError{step, err}
	}
	c := &Client{session: session, conn: conn, replies: o.IQReplies, received: make(chan Stanza, backlog)}
	c.closed, c.close = context.WithCancel(context.Background())
	go func() {
		defer close(c.received)
		if c.err = session.Serve(xmpp.HandlerFunc(c.handle)); c.err == nil {
			c.err = io.EOF
		}
	}()
	return c, nil
}

// negotiate keeps the name of the current step in step.
func negotiate(ctx context.Context, conn net.Conn, o Options, step *string) (*xmpp.Session, error) {
	user, err := jid.Parse(o.User)
	if err != nil {
		return nil, err
	}
	handshake := func(c *tls.Conn) error {
		*step = StepTLS
		err := c.HandshakeContext(ctx)
		if err == nil {
			*step = StepStream
		}
		return err
	}
	if o.DirectTLS {
		config := o.TLS.Clone()
		config.NextProtos = []string{"xmpp-client"}
		secure := tls.Client(conn, config)
		if err := handshake(secure); err != nil {
			return nil, err
		}
		conn = secure
	}

	startTLS, auth := xmpp.StartTLS(o.TLS), xmpp.SASL("", "", o.mechanisms(tls.VersionTLS13)...)
	startTLS.Negotiate = func(ctx context.Context, s *xmpp.Session, data any) (xmpp.SessionState, io.ReadWriter, error) {
		*step = StepTLS
		state, rw, err := xmpp.StartTLS(o.TLS).Negotiate(ctx, s, data)
		if secure, ok := rw.(*tls.Conn); ok && err == nil {
			err = handshake(secure)
		}
		return state, rw, err
	}
	auth.Negotiate = func(ctx context.Context, s *xmpp.Session, data any) (state xmpp.SessionState, rw io.ReadWriter, err error) {
		*step = StepSASL
		password := o.Password
		if offered, _ := data.([]string); slices.ContainsFunc(offered, func(name string) bool { return strings.HasPrefix(name, "SCRAM-") }) {
			if prepared, err := stringprep.SASLprep.Prepare(password); err == nil { // RFC 5802; the library omits it
				password = prepared
			}
		}
		fips.Passwords.Do(func() { // a migrated password may have a short salt
			state, rw, err = xmpp.SASL("", password, o.mechanisms(s.ConnectionState().Version)...).Negotiate(ctx, s, data)
		})
		if err == nil {
			*step = StepBind
		}
		return state, rw, err
	}
	// Login closes the connection when ctx ends. The library's own cancellation could hit the finished session.
	return xmpp.NewClientSession(context.WithoutCancel(ctx), user, conn, startTLS, auth, bindResource(o.Resource))
}

// handle queues stanzas for Receive. The library answers IQ requests with an error.
func (c *Client) handle(r xmlstream.TokenReadEncoder, start *xml.StartElement) error {
	if start.Name.Local == "iq" && !c.replies {
		return nil
	}
	var in struct {
		Stanza
		Error stanza.Error `xml:"error"`
	}
	if err := xml.NewTokenDecoder(xmlstream.MultiReader(xmlstream.Token(*start), r)).Decode(&in); err != nil {
		return err
	}
	in.Kind, in.Stanza.Error = start.Name.Local, in.Error
	if in.Kind == "iq" && in.Type != "result" && in.Type != "error" {
		return nil
	}

	select {
	case c.received <- in.Stanza:
	case <-c.closed.Done():
	}
	return nil
}

// JID returns the session's full JID.
func (c *Client) JID() string { return c.session.LocalAddr().String() }

// Send sends a stanza. If ctx ends first, it closes the connection.
func (c *Client) Send(ctx context.Context, s Stanza) error {
	var text strings.Builder
	if err := xml.NewEncoder(&text).EncodeElement(s, xml.StartElement{Name: xml.Name{Local: s.Kind}}); err != nil {
		return err
	}
	return c.SendXML(ctx, text.String())
}

// SendXML is Send for one stanza of any kind.
func (c *Client) SendXML(ctx context.Context, text string) error {
	defer context.AfterFunc(ctx, func() { c.conn.Close() })()
	return c.session.Send(context.WithoutCancel(ctx), xml.NewDecoder(strings.NewReader(text)))
}

// Receive returns the next stanza, or why the stream has ended.
func (c *Client) Receive(ctx context.Context) (Stanza, error) {
	select {
	case s, ok := <-c.received:
		if !ok {
			return s, c.err
		}
		return s, nil
	case <-ctx.Done():
		return Stanza{}, ctx.Err()
	}
}

// Logout ends the stream, waits until the server has ended the session or ctx ends, and closes the connection.
func (c *Client) Logout(ctx context.Context) {
	c.close()
	defer context.AfterFunc(ctx, func() { c.conn.Close() })()
	_ = c.session.Close() // the connection is closed in any case
	for range c.received {
	}
	c.conn.Close()
}

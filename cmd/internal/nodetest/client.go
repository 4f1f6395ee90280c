package nodetest

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

const (
	bindTime    = 10 * time.Second
	sendTime    = 5 * time.Second       // for the server to take a stanza
	confirmTime = 80 * time.Millisecond // until a client confirms persisted messages
)

// Client is one device of one user. It binds at a node's router in place of the XMPP edge, so it needs no password and
// no partition affects it.
type Client struct {
	User     jid.JID
	Resource string
	Asleep   atomic.Bool // connected, but in need of push notifications

	c        *Cluster
	mu       sync.Mutex
	latest   *binding // nil before the first Connect
	received []*stanza.Packet
}

// binding is one session as its client knows it. Fields are under Client.mu.
type binding struct {
	cl          *Client
	process     *Process
	session     *router.Session
	ended       string            // how; "" if neither side has ended it
	statuses    map[string]string // by full JID
	unconfirmed []*stanza.Packet

	sending sync.Mutex // one stanza at a time
}

var (
	_ router.Counter      = (*binding)(nil)
	_ router.Disconnecter = (*binding)(nil)
)

// NewClient returns an offline client: user "alice", device "phone".
func (c *Cluster) NewClient(user, device string) *Client {
	return &Client{c: c, User: User(user), Resource: device}
}

// Login connects a client to a host, or with nil to any ready one, and sends initial presence.
func (c *Cluster) Login(name, device string, h *Host) *Client {
	c.t.Helper()
	if h == nil {
		h = c.AnyReady()
	}
	cl := c.NewClient(name, device)
	c.Until(cl.Name()+" connects", Timeout, func() bool { return cl.Connect(h) == nil })
	cl.Send("<presence/>")
	return cl
}

// Name returns "alice/phone".
func (cl *Client) Name() string { return cl.User.Local + "/" + cl.Resource }

// Connect binds a session at a host. The error is the router's, or ErrDown.
func (cl *Client) Connect(h *Host) error {
	p := h.Process()
	n := p.Node()
	if n == nil || !h.Ready() {
		return ErrDown
	}

	ctx, cancel := context.WithTimeout(context.Background(), bindTime)
	defer cancel()
	b := &binding{cl: cl, process: p, statuses: map[string]string{}}
	s, err := n.Router().Bind(ctx, router.BindRequest{User: cl.User, Resource: cl.Resource, Sink: b, Transport: "sim", Remote: "client"})
	if err != nil {
		return err
	}

	cl.mu.Lock()
	b.session, cl.latest = s, b
	cl.mu.Unlock()
	if !cl.Online() {
		s.End(false, nil)
		return ErrDown
	}
	cl.c.mesh.trace.notef("%s connects to %s", cl.Name(), h.Name)
	return nil
}

// current returns the present session, or nil.
func (cl *Client) current() *binding {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if b := cl.latest; b != nil && b.ended == "" && !b.process.Ended() {
		return b
	}
	return nil
}

// Online reports whether the client has a session.
func (cl *Client) Online() bool { return cl.current() != nil }

// Ended returns the stream error that ended the latest session, if any.
func (cl *Client) Ended() string {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.latest.ended
}

// Disconnect ends the session: clean closes the stream, else the connection breaks.
func (cl *Client) Disconnect(clean bool) {
	if b := cl.current(); b != nil {
		b.end("left").End(clean, nil)
	}
}

// Send sends a stanza as an edge would, and fails the test if the server does not take it.
func (cl *Client) Send(xml string) {
	t := cl.c.t
	t.Helper()
	b := cl.current()
	if b == nil {
		t.Fatalf("%s is offline and cannot send %s", cl.Name(), xml)
	}

	p, err := stanza.ParsePacket([]byte(xml))
	check(t, err)
	p.From = b.session.JID()
	if invalid := stanza.ValidateClient(p); invalid != nil {
		t.Fatalf("%v in %s", invalid, xml)
	}

	b.sending.Lock()
	defer b.sending.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), sendTime)
	defer cancel()
	if err := b.session.Receive(ctx, p); err != nil {
		t.Fatalf("%s sends %s: %v", cl.Name(), xml, err)
	}
}

// Sees returns the status that the client shows for another one; "" for offline.
func (cl *Client) Sees(other *Client) string {
	b := cl.current()
	if b == nil {
		return ""
	}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return b.statuses[other.User.WithResource(other.Resource).String()]
}

// Received returns the XML of the stanzas so far, of all sessions, that contain all the parts.
func (cl *Client) Received(parts ...string) (all []string) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	for _, p := range cl.received {
		xml := string(p.AppendTo(nil))
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(xml, part) }) {
			all = append(all, xml)
		}
	}
	return all
}

// Forget empties what Received returns.
func (cl *Client) Forget() {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.received = nil
}

// Expect waits until Received has a stanza with all the parts, and returns the first.
func (cl *Client) Expect(parts ...string) string {
	cl.c.t.Helper()
	for end := time.Now().Add(Timeout); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if got := cl.Received(parts...); len(got) > 0 {
			return got[0]
		}
	}
	cl.c.t.Fatalf("%s received no stanza with %q, but:\n%s", cl.Name(), parts, strings.Join(cl.Received(), "\n"))
	return ""
}

// end records the first reason. It returns the session, which is nil during Connect.
func (b *binding) end(how string) *router.Session {
	b.cl.mu.Lock()
	defer b.cl.mu.Unlock()
	if b.ended == "" {
		b.ended = how
		b.cl.c.mesh.trace.notef("%s is offline: %s", b.cl.Name(), how)
	}
	return b.session
}

// End implements router.Sink.
func (b *binding) End(condition stanza.StreamCondition, _ string) {
	if s := b.end(cmp.Or(string(condition), "closed")); s != nil {
		go s.End(false, nil)
	}
}

// Disconnect implements router.Disconnecter. The client has no stream management: its session ends.
func (b *binding) Disconnect() { b.End("disconnected", "") }

// Asleep implements session.Sleeper.
func (b *binding) Asleep() bool { return b.cl.Asleep.Load() }

// Handled implements router.Counter, so that the router counts the session's stanzas as it does for XEP-0198.
func (b *binding) Handled(_, _ uint64) {}

// Deliver implements router.Sink.
func (b *binding) Deliver(p *stanza.Packet) error {
	b.cl.mu.Lock()
	defer b.cl.mu.Unlock()
	if b.process.Ended() {
		return nil
	}

	b.cl.received = append(b.cl.received, p)
	needsConfirmation := p.Number != 0 || p.Type == stanza.TypeError
	switch {
	case p.Kind == stanza.KindPresence && p.From.Resource != "":
		b.showPresence(p)
	case p.Kind == stanza.KindMessage && needsConfirmation:
		b.unconfirmed = append(b.unconfirmed, p)
		if len(b.unconfirmed) == 1 {
			time.AfterFunc(confirmTime, b.confirm)
		}
	}
	return nil
}

func (b *binding) confirm() {
	b.cl.mu.Lock()
	messages, s := b.unconfirmed, b.session
	b.unconfirmed = nil
	b.cl.mu.Unlock()

	if s != nil && !b.process.Ended() {
		s.Acknowledged(messages)
	}
}

func (b *binding) showPresence(p *stanza.Packet) {
	switch p.Type {
	case "":
		status := ""
		if c, ok := p.Child(stanza.NSClient, "status"); ok {
			status = p.Element(c).Text()
		}
		b.statuses[p.From.String()] = status
	case stanza.TypeUnavailable:
		delete(b.statuses, p.From.String())
	}
}

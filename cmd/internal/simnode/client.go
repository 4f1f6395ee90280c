package simnode

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Client is one device of one user. It reaches every host whose node serves:
// partitions are between hosts only.
type Client struct {
	c        *Cluster
	User     jid.JID
	Resource string
	Asleep   atomic.Bool // connected, but in need of push notifications

	mu   sync.Mutex
	life *life // the present session; nil: offline
	past []*life
	over bool

	received []*stanza.Packet
}

// life is one session as its client knows it. Fields are under Client.mu.
type life struct {
	cl      *Client
	host    *Host
	proc    *process
	session *router.Session
	ended   time.Time // zero: it lives
	how     string    // it ended
	view    map[string]string
	got     []*stanza.Packet // kept messages, and errors, that are to be confirmed

	sending sync.Mutex // one stanza at a time
}

var (
	_ router.Sink         = (*life)(nil)
	_ router.Counter      = (*life)(nil)
	_ router.Disconnecter = (*life)(nil)
)

// NewClient returns an offline client: user "alice", device "phone".
func (c *Cluster) NewClient(user, device string) *Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl := &Client{c: c, User: User(user), Resource: device}
	c.clients = append(c.clients, cl)
	return cl
}

// Clients returns all clients.
func (c *Cluster) Clients() []*Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]*Client(nil), c.clients...)
}

// Name returns "alice/phone".
func (cl *Client) Name() string { return cl.User.Local + "/" + cl.Resource }

const bindTime = 10 * time.Second

// Connect binds a session at a host. The error is the router's, or that the host does not serve.
func (cl *Client) Connect(h *Host) error {
	p := h.proc.Load()
	if p == nil || !h.Ready() {
		return errDead
	}
	l := &life{cl: cl, host: h, proc: p, view: map[string]string{}}
	ctx, cancel := within(bindTime)
	defer cancel()
	s, err := p.node.Router().Bind(ctx, router.BindRequest{User: cl.User, Resource: cl.Resource, Sink: l, Transport: "sim", Remote: "client"})
	if err != nil {
		return err
	}
	cl.mu.Lock()
	l.session = s
	if p.dead.Load() || cl.over {
		l.end("lost")
	}
	if !l.ended.IsZero() {
		cl.mu.Unlock()
		s.End(false, nil)
		return errDead
	}
	cl.life = l
	cl.mu.Unlock()
	cl.c.Trace.Notef("%s connects to %s", cl.Name(), h.Name)
	return nil
}

// end marks a session as over. The caller holds mu.
func (l *life) end(how string) {
	if !l.ended.IsZero() {
		return
	}
	l.ended, l.how = time.Now(), how
	l.cl.past = append(l.cl.past, l)
	if l.cl.life == l {
		l.cl.life = nil
		l.cl.c.Trace.Notef("%s is off: %s", l.cl.Name(), how)
	}
}

// End implements router.Sink.
func (l *life) End(cond stanza.StreamCondition, text string) {
	l.cl.mu.Lock()
	l.end(string(cond))
	s := l.session
	l.cl.mu.Unlock()
	if s != nil {
		go s.End(false, nil)
	}
}

// Disconnect implements router.Disconnecter. The client has no stream management: its session ends.
func (l *life) Disconnect() { l.End("disconnected", "") }

// Asleep implements session.Sleeper.
func (l *life) Asleep() bool { return l.cl.Asleep.Load() }

// lose ends all sessions of a process that is dead.
func (c *Cluster) lose(p *process) {
	for _, cl := range c.Clients() {
		cl.mu.Lock()
		if cl.life != nil && cl.life.proc == p {
			cl.life.end("lost")
		}
		cl.mu.Unlock()
	}
}

// Disconnect ends the session: clean closes the stream, else the connection breaks.
func (cl *Client) Disconnect(clean bool) {
	cl.mu.Lock()
	l := cl.life
	if l != nil {
		l.end("left")
	}
	cl.mu.Unlock()
	if l != nil {
		l.session.End(clean, nil)
	}
}

// quit ends the client for good.
func (cl *Client) quit() {
	cl.mu.Lock()
	cl.over = true
	cl.mu.Unlock()
	cl.Disconnect(true)
}

// Session returns the session's host; nil if the client is offline.
func (cl *Client) Session() *Host {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.life == nil {
		return nil
	}
	return cl.life.host
}

// Ended returns how the latest session that ended did so, and when; "" if there was none.
func (cl *Client) Ended() (how string, at time.Time) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if n := len(cl.past); n > 0 {
		return cl.past[n-1].how, cl.past[n-1].ended
	}
	return "", time.Time{}
}

// Sees returns the presence that the client has of a full address: its status, "" for offline.
func (cl *Client) Sees(other *Client) string {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.life == nil {
		return ""
	}
	return cl.life.view[other.full()]
}

func (cl *Client) full() string { return cl.User.WithResource(cl.Resource).String() }

// current returns the present session.
func (cl *Client) current() *life {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.life
}

const sendTime = 5 * time.Second // for the server to take a stanza

// send hands in a stanza as an edge would.
func (l *life) send(xml string) error {
	l.sending.Lock()
	defer l.sending.Unlock()
	p, err := stanza.ParsePacket([]byte(xml))
	if err != nil {
		panic(fmt.Sprintf("simnode: %v in %s", err, xml))
	}
	p.From = l.session.JID()
	if e := stanza.ValidateClient(p); e != nil {
		panic(fmt.Sprintf("simnode: %v in %s", e, xml))
	}
	ctx, cancel := within(sendTime)
	defer cancel()
	return l.session.Receive(ctx, p)
}

// Handled implements router.Counter, so that the router counts the session's stanzas as it does for XEP-0198.
func (l *life) Handled(_, _ uint64) {}

// confirmEvery is how long a client takes to confirm kept messages.
const confirmEvery = 80 * time.Millisecond

// confirm tells the server which kept messages the client has. The caller holds mu.
func (l *life) confirm(p *stanza.Packet) {
	if l.got = append(l.got, p); len(l.got) > 1 {
		return
	}
	time.AfterFunc(confirmEvery, func() {
		l.cl.mu.Lock()
		got, s := l.got, l.session
		l.got = nil
		if l.how == "lost" || l.proc.dead.Load() {
			s = nil
		}
		l.cl.mu.Unlock()
		if s != nil {
			s.Acknowledged(got)
		}
	})
}

// Deliver implements router.Sink.
func (l *life) Deliver(p *stanza.Packet) error {
	l.cl.mu.Lock()
	defer l.cl.mu.Unlock()
	if !l.ended.IsZero() && l.how == "lost" {
		return nil // nobody is there any more
	}
	l.cl.received = append(l.cl.received, p)
	switch {
	case p.Kind == stanza.KindPresence:
		l.sawPresence(p)
	case p.Kind == stanza.KindMessage && (p.Number != 0 || p.Type == stanza.TypeError):
		l.confirm(p)
	}
	return nil
}

// sawPresence keeps what the client shows of others.
func (l *life) sawPresence(p *stanza.Packet) {
	if p.From.Resource == "" {
		return
	}
	from := p.From.String()
	switch p.Type {
	case "":
		status := ""
		if c, ok := p.Child(stanza.NSClient, "status"); ok {
			status = p.Element(c).Text()
		}
		l.view[from] = status
	case stanza.TypeUnavailable:
		delete(l.view, from)
	}
}

package jabber

import (
	"cmp"
	"context"
	"strconv"
	"sync"

	"muster/internal/fault"
	"muster/internal/format/soap"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// send makes a change in a short XMPP session, so that limits, blocking and subscription policies apply as for any client.
func (q *request) send(ctx context.Context, kind stanza.Kind, typ string, to jid.JID, inner []byte) (err error) {
	if q.xmpp == nil {
		c := &client{progress: make(chan struct{}, 1)}
		c.session, err = q.router.Bind(ctx, router.BindRequest{User: q.user, Sink: c, Transport: "soap", Remote: q.remote, SendOnly: true})
		if err != nil {
			return err
		}
		q.xmpp = c
	}

	if err = q.xmpp.send(ctx, kind, typ, to, inner); err != nil {
		q.closeSession() // so that the next item does not inherit the error
	}
	return err
}

func (q *request) closeSession() {
	if q.xmpp != nil {
		q.xmpp.session.End(true, nil)
		q.xmpp = nil
	}
}

// client is the sink of such a session. It sends one stanza at a time.
type client struct {
	session  *router.Session
	sent     uint64
	progress chan struct{}

	mu      sync.Mutex
	handled uint64
	result  string // ID of the last IQ result
	err     error
}

func (c *client) update(change func()) {
	c.mu.Lock()
	change()
	c.mu.Unlock()
	select {
	case c.progress <- struct{}{}:
	default:
	}
}

// Deliver implements router.Sink.
func (c *client) Deliver(p *stanza.Packet) error {
	c.update(func() {
		if p.IsError() {
			c.err = fault.New(fault.NotAcceptable, "jabber.contact", "", errorText(p))
		} else if p.Type == stanza.TypeResult {
			c.result = p.ID
		}
	})
	return nil
}

// Handled implements session.Counter.
func (c *client) Handled(n, _ uint64) { c.update(func() { c.handled = n }) }

// End implements router.Sink.
func (c *client) End(stanza.StreamCondition, string) {
	c.update(func() {
		c.err = fault.New(fault.Unavailable, "jabber.contact", "", "the session was ended by the server during the roster request; try again")
	})
}

// send returns when the server has handled the stanza.
func (c *client) send(ctx context.Context, kind stanza.Kind, typ string, to jid.JID, inner []byte) error {
	c.sent++
	id := strconv.FormatUint(c.sent, 10)
	if err := c.session.Receive(ctx, stanza.WithInner(kind, typ, id, c.session.JID(), to, inner)); err != nil {
		return err
	}
	for {
		c.mu.Lock()
		done, err := c.result == id || kind != stanza.KindIQ && c.handled >= c.sent, c.err
		c.mu.Unlock()
		if done || err != nil {
			return err
		}
		select {
		case <-c.progress:
		case <-ctx.Done():
			return fault.New(fault.Timeout, "jabber.contact", "", "the user's home node did not answer in time; try again shortly")
		}
	}
}

// errorText returns the text of a stanza error, or else its condition.
func errorText(p *stanza.Packet) string {
	child, _ := p.Child(stanza.NSClient, "error")
	e, err := soap.Parse(p.ChildBytes(child))
	if err != nil || len(e.Children) == 0 {
		return "the change was rejected"
	}
	return cmp.Or(e.Child("text").Value(), e.Children[0].Name)
}

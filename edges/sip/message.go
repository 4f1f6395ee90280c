package sip

import (
	"context"
	"fmt"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/im"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

const warningDuty = `399 muster "a duty answers in a group chat, which this device cannot join; use a chat client"`

// writers returns who writes to whom, by the headers of a request that is within no session; res refuses it.
func (s *service) writers(q *stack.Request) (from, to jid.JID, res *sip.Response) {
	from, known := s.account(q.From().Address)
	to, ok := s.target(q, q.Recipient)
	switch {
	case !known || !s.mayLogIn(from) || !q.SpeaksFor(from):
		res = wire.Respond(q.Request, sip.StatusForbidden, "Forbidden")
	case !ok || !s.Router.IsMeshUser(to):
		res = wire.Respond(q.Request, sip.StatusNotFound, "Not Found")
	}
	return from, to, res
}

// message takes in what somebody writes, by itself (RFC 3428 section 7) or within a session. A 200 means that it is kept.
func (s *service) message(q *stack.Request) (*sip.Response, func()) {
	r := q.Request
	ctx, cancel := context.WithTimeout(context.Background(), stack.HandlerTimeout)
	defer cancel()
	var c *client
	var to jid.JID
	if tag, _ := r.To().Params.Get("tag"); tag != "" {
		t, res := s.within(q)
		if res != nil {
			return res, nil
		}
		c, to = t.client, t.with
	}
	var from jid.JID
	if c == nil {
		var res *sip.Response
		if from, to, res = s.writers(q); res != nil {
			return res, nil
		}
	}
	contentType := ""
	if h := r.GetHeader("Content-Type"); h != nil {
		contentType = h.Value()
	}
	what, err := im.Read(contentType, r.Body())
	if err == nil && c == nil {
		c, err = s.sender(ctx, from, q)
	}
	if err != nil {
		return s.outcomeOf(r, err), nil
	}
	if c.wrote(to, what); what.Typing != "" {
		return wire.Respond(r, sip.StatusOK, "OK"), nil
	}
	p := im.Stanza(r, to, what)
	p.From = c.session.JID()
	if user.IsDuty(s.State, to.Bare().String()) && s.Router.May(p.From, router.Route, to) {
		return wire.With(wire.Respond(r, sip.StatusForbidden, "Forbidden"), "Warning", warningDuty), nil
	}
	// A blocked message would be handled, and its error come later. A wall rejects it at once, and has it recorded.
	if s.Router.May(p.From, router.Route, to) && !s.Router.Accepts(to, p).Passes() {
		out := im.Outcomes[stanza.ServiceUnavailable]
		return wire.Respond(r, out.Code, out.Reason), nil
	}
	cond, err := c.submit(ctx, p)
	if err != nil {
		return wire.Refuse(r, err), nil
	}
	out, ok := im.Outcomes[cond]
	if !ok {
		out.Code, out.Reason = 500, "Not Delivered"
	}
	res := wire.Respond(r, out.Code, out.Reason)
	if out.Code == 503 {
		wire.RetryLater(res)
	}
	return res, nil
}

// sender returns the session that a message is from: that of the registered phone, or one for those that only write.
func (s *service) sender(ctx context.Context, u jid.JID, q *stack.Request) (*client, error) {
	if c := s.registeredAt(u, q.Peer.String()); c != nil {
		return c, nil
	}
	c, err := s.client(ctx, clientKey{user: u}, fmt.Sprintf("sip-%d", s.ID))
	if err == nil {
		c.mu.Lock()
		c.until = time.Now().Add(senderTime)
		c.mu.Unlock()
	}
	return c, err
}

// registeredAt returns a user's phone whose requests come from that address; nil if there is none.
func (s *service) registeredAt(u jid.JID, source string) *client {
	for _, c := range s.registered(u) {
		c.mu.Lock()
		same := c.flow.Source == source
		c.mu.Unlock()
		if same {
			return c
		}
	}
	return nil
}

// write sends a message by itself to a phone and returns the answer's status; 0 if there was none.
func (s *service) write(u jid.JID, f stack.Flow, from jid.JID, what im.Content) answer {
	run := s.run.Load()
	if run == nil || f.Contact == "" {
		return answer{}
	}
	return s.send(what, from, u, func(contentType string, body []byte) *sip.Request {
		d := dialogTo(f, from, u)
		return s.aim(run, d.Next(sip.MESSAGE, body, "Content-Type", contentType), f)
	})
}

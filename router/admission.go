package router

import (
	"context"
	"errors"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/router/stanza"
)

// This file implements admission filters, which can allow, replace or reject a message before it is stored or routed.
// Every message from a client, phone, component or remote server is checked once. Messages that the server generates,
// such as errors and carbon copies, are not checked.

// AdmissionTimeout limits the total time that the filters may take to check one message.
const AdmissionTimeout = 4 * time.Second

// Submission is a message that is submitted to the admission filters for approval.
type Submission struct {
	Message *stanza.Packet // the stanza to check; it is shared, so filters must not modify it
	// Key identifies the message and stays the same if it is submitted again, for example after a failover. For a
	// repeated key, a filter must not repeat its side effects. It should return the same decision, because the message
	// may already have been delivered.
	Key string
}

// Filter is an admission filter: it allows, replaces or rejects a stanza.
type Filter interface {
	// Active reports whether the filter is in use. It is called for each message, so it must not do I/O.
	Active() bool
	// Admit checks one message. It runs outside the actor and must return when ctx ends.
	//   - To allow the message, return s.Message.
	//   - To replace it, return another message. The sender and recipient cannot be changed.
	//   - To reject it, return an error. A *stanza.Error or an error from package fault is passed to the sender.
	Admit(ctx context.Context, s Submission) (*stanza.Packet, error)
}

// FilterMessages adds a filter. Filters run in the order of registration, each on the result of the previous one.
func (g *Registry) FilterMessages(f Filter) { g.filters = append(g.filters, f) }

// Filtering reports whether any filter is active. If not, callers skip Admit.
func (r *Router) Filtering() bool {
	for _, f := range r.reg.filters {
		if f.Active() {
			return true
		}
	}
	return false
}

// FilterPresence adds a filter for the presence that clients, phones, components and remote servers send.
func (g *Registry) FilterPresence(f Filter) { g.presenceFilters = append(g.presenceFilters, f) }

// FilteringPresence reports whether any admission filter for presence is active.
func (r *Router) FilteringPresence() bool {
	return slices.ContainsFunc(r.reg.presenceFilters, Filter.Active)
}

// Admit passes a message through the admission filters. It then runs the done callback in the actor, with either the
// message to send or the error for its sender. The session's later stanzas wait until then. The callback is skipped if
// the user's home node changes meanwhile.
func (c *Ctx) Admit(s Submission, done func(c *Ctx, p *stanza.Packet, rejection *stanza.Error)) {
	filters := c.r.reg.filters
	if s.Message.Kind == stanza.KindPresence {
		filters = c.r.reg.presenceFilters
	}
	c.Async(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, AdmissionTimeout)
		defer cancel()
		for _, f := range filters {
			if !f.Active() {
				continue
			}
			p, err := f.Admit(ctx, s)
			switch {
			case err != nil && ctx.Err() != nil:
				return fault.New(fault.Timeout, "message.admit", "", "the message filter did not answer in time; try again")
			case err != nil:
				return err
			case p != s.Message:
				p = p.Clone()
				p.From, p.To = s.Message.From, s.Message.To
				s.Message = p
			}
		}
		return nil
	}, func(c *Ctx, err error) {
		if err == nil {
			done(c, s.Message, nil)
			return
		}
		c.r.count.filtered.Add(1)
		rejection, ok := errors.AsType[*stanza.Error](err)
		if ok {
			c.Stopped(s.Message, ByFilter)
		} else {
			rejection = stanza.FromFault(err)
		}
		c.r.noteRejected(s.Message, Bounce(rejection), RejectedAdmission)
		done(c, nil, rejection)
	})
}

// admitOwn passes a message or presence from one of the user's clients through the admission filters (see Filter). It
// sends the stanza if they allow it.
func (a *Actor) admitOwn(c *Ctx, p *stanza.Packet) {
	key, copied := c.submissionKey(p), a.copies
	c.Admit(Submission{p, key}, func(c *Ctx, admitted *stanza.Packet, rejection *stanza.Error) {
		if rejection != nil {
			a.Reply(p.ErrorReply(rejection))
			return
		}
		defer func(was bool) { a.copies = was }(a.copies)
		a.copies = copied
		if p.Kind == stanza.KindMessage {
			a.dispatchMessage(c, admitted)
		} else if !c.Session.Gone() {
			a.sendPresence(c, admitted)
		}
	})
}

package router

import (
	"context"
	"errors"
	"slices"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router/stanza"
)

// Pipeline answers "may this message pass?". Its fields are the stages in the order in which they run, and the rest of
// this file runs them. A feature joins a stage in its Setup: reg.Pipeline.Observe.Add(fn). The handlers of one stage
// must not depend on their order. A stage's type says what a handler may do.
//
// A stanza from a client or a phone passes all stages. A message from a bot, an external component, a peer cluster or a
// federated server passes Content, Admit and Escrow, and then the recipient's stages. What the server generates, such
// as an error, passes only the recipient's stages.
type Pipeline struct {
	// At the sender's home node, for every kind of stanza. An error rejects it: a message or request bounces, and
	// presence is dropped.

	// SenderBlocks applies the ethical walls and the sender's blocks. No other stage sees what it rejects.
	SenderBlocks Sole[func(c *Ctx, p *stanza.Packet) *stanza.Error]
	// Content rejects a message for what it contains, whoever sends it.
	Content Stage[func(p *stanza.Packet) *stanza.Error]
	// SenderPolicy rejects what a setting or a limit forbids this client.
	SenderPolicy Stage[func(c *Ctx, p *stanza.Packet) *stanza.Error]
	// Observe sees a stanza that was not rejected so far.
	Observe Stage[func(c *Ctx, p *stanza.Packet)]

	// At the sender's home node, for messages.

	// Rewrite returns p or a replacement, for example without the elements that only the server may write.
	Rewrite Stage[func(c *Ctx, p *stanza.Packet) *stanza.Packet]
	// Admit asks an outside system, which allows, replaces or rejects the message. AdmitPresence does so for presence.
	Admit, AdmitPresence Stage[Filter]
	// Escrow stores the admitted message outside the cluster, or rejects it.
	Escrow Stage[Filter]
	// Take returns true to send the message itself, as to a MUC room. It must then call Ctx.Sent or reply with an error.
	// A message that nothing takes is persisted (MessageStore) or transient.
	Take Stage[func(c *Ctx, p *stanza.Packet) bool]
	// RecordTransient returns a message log entry that must commit before a transient message is routed, or nil.
	RecordTransient Sole[func(c *Ctx, p *stanza.Packet) *log.Entry]
	// Sent sees a message that was persisted or routed.
	Sent Stage[func(c *Ctx, p *stanza.Packet)]

	// For the recipient, for every kind of stanza from others. The first two stages run twice for a persisted message:
	// before it is written (Router.Accepts), and in the recipient's actor, because the rules may have changed.

	// RecipientBlocks applies the ethical walls and the recipient's blocks. No other stage sees what it rejects.
	RecipientBlocks Sole[func(to Recipient, p *stanza.Packet) Verdict]
	// RecipientPolicy rejects what the account cannot receive, for example because it is disabled.
	RecipientPolicy Stage[func(to Recipient, p *stanza.Packet) Verdict]
	// Intercept may answer or withhold an accepted stanza in the recipient's actor, as during do not disturb.
	Intercept Stage[func(c *Ctx, p *stanza.Packet) Verdict]
	// SessionBlocks reports whether a session with the attribute TagAttr accepts the stanza, by its privacy list.
	SessionBlocks Sole[func(c *Ctx, at *Attached, p *stanza.Packet) bool]
	// Delivered sees a message and the sessions that got it.
	Delivered Stage[func(c *Ctx, p *stanza.Packet, to []*Attached)]

	// For a stanza that does not pass.

	// Stopped sees a stanza that an ethical wall or an admission filter has blocked.
	Stopped Stage[func(c *Ctx, p *stanza.Packet, by Stopper)]
	// Rejected sees a message that is not delivered. v is the stage's decision, or Drop.
	Rejected Stage[func(p *stanza.Packet, v Verdict, cause Rejection)]
}

// Stage is a stage of the Pipeline that any number of features join.
type Stage[F any] struct{ fns []F }

// Add adds a handler to the stage.
func (s *Stage[F]) Add(fn F) { s.fns = append(s.fns, fn) }

// Sole is a stage of the Pipeline that belongs to one feature.
type Sole[F any] struct {
	fn    F
	taken bool
}

// Add gives the stage its handler. It panics if the stage has one.
func (s *Sole[F]) Add(fn F) {
	if s.taken {
		panic("router: two handlers for a pipeline stage that takes one")
	}
	s.fn, s.taken = fn, true
}

// Recipient is the account for which a stage decides.
type Recipient struct {
	User  jid.JID    // bare JID
	State fsm.Reader // the control log's state
	Actor *Ctx       // nil outside the recipient's actor
}

// send passes a stanza from one of the user's clients through the sender's stages.
func (a *Actor) send(c *Ctx, p *stanza.Packet) {
	at := c.Session
	if p.From != at.JID { // protocol adapters set From, but enforce it here too to prevent spoofing
		p = p.Clone()
		p.From = at.JID
	}

	if err := c.filterOutbound(p); err != nil {
		if p.Kind != stanza.KindPresence {
			a.Reply(p.ErrorReply(err))
		}
		return
	}
	for _, observe := range a.r.reg.Pipeline.Observe.fns {
		observe(c, p)
	}

	switch p.Kind {
	case stanza.KindMessage:
		a.sendMessage(c, p)
	case stanza.KindPresence:
		if a.r.FilteringPresence() {
			a.admitOwn(c, p)
			return
		}
		a.sendPresence(c, p)
	case stanza.KindIQ:
		a.sendIQ(c, p)
	}
}

// filterOutbound runs SenderBlocks, Content and SenderPolicy.
func (c *Ctx) filterOutbound(p *stanza.Packet) *stanza.Error {
	stages := &c.r.reg.Pipeline
	if blocks := stages.SenderBlocks.fn; blocks != nil {
		if err := blocks(c, p); err != nil {
			return c.r.rejectOutbound(p, err)
		}
	}
	if err := c.r.CheckContent(p); err != nil {
		return err
	}
	for _, policy := range stages.SenderPolicy.fns {
		if err := policy(c, p); err != nil {
			return c.r.rejectOutbound(p, err)
		}
	}
	return nil
}

// CheckContent runs the stage Content if p is a message, and returns the error for its sender or nil.
func (r *Router) CheckContent(p *stanza.Packet) *stanza.Error {
	if p.Kind != stanza.KindMessage {
		return nil
	}
	for _, check := range r.reg.Pipeline.Content.fns {
		if err := check(p); err != nil {
			return r.rejectOutbound(p, err)
		}
	}
	return nil
}

func (r *Router) rejectOutbound(p *stanza.Packet, err *stanza.Error) *stanza.Error {
	r.count.filtered.Add(1)
	r.noteRejected(p, Bounce(err), RejectedOutbound)
	return err
}

func (a *Actor) sendMessage(c *Ctx, p *stanza.Packet) {
	if p.To.IsZero() { // RFC 6120 section 10.3.1: treat as addressed to the sender's bare JID
		p = p.Clone()
		p.To = a.user
	}
	if a.ReadOnly() && c.Session.current > c.Session.sent { // a node isolated from the cluster refuses new messages, but not resent ones: a previous home node may have persisted those
		a.ReplyFault(p, isolatedFault("message.send", a.user))
		return
	}
	for _, fn := range a.r.reg.Pipeline.Rewrite.fns {
		p = fn(c, p)
	}
	switch {
	case !a.r.Filtering():
		a.dispatchMessage(c, p)
	case c.Session.batchIndex > 0: // a filter was enabled while messages were being batched; filters take one message at a time, so requeue this one
		c.Session.early = true
	default:
		a.admitOwn(c, p)
	}
}

// Filtering reports whether a filter of Admit or Escrow is active. If not, callers skip Ctx.Admit.
func (r *Router) Filtering() bool {
	stages := &r.reg.Pipeline
	return slices.ContainsFunc(stages.Admit.fns, Filter.Active) || slices.ContainsFunc(stages.Escrow.fns, Filter.Active)
}

// FilteringPresence is Filtering for AdmitPresence.
func (r *Router) FilteringPresence() bool {
	return slices.ContainsFunc(r.reg.Pipeline.AdmitPresence.fns, Filter.Active)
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

// Admit passes a message through Admit and Escrow, or presence through AdmitPresence.
// It then runs the done callback in the actor, with either the message
// to send or the error for its sender. The session's later stanzas wait until then. The callback is skipped if the user's
// home node changes meanwhile.
func (c *Ctx) Admit(s Submission, done func(c *Ctx, p *stanza.Packet, rejection *stanza.Error)) {
	stages := &c.r.reg.Pipeline
	filters := stages.AdmitPresence.fns
	if s.Message.Kind == stanza.KindMessage {
		filters = slices.Concat(stages.Admit.fns, stages.Escrow.fns)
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

// dispatchMessage persists or routes a client's message that has passed the filters.
func (a *Actor) dispatchMessage(c *Ctx, p *stanza.Packet) {
	for _, fn := range a.r.reg.Pipeline.Take.fns {
		if fn(c, p) {
			return
		}
	}
	a.persistOrRoute(c, p)
}

func (a *Actor) persistOrRoute(c *Ctx, p *stanza.Packet) {
	if a.persist(c, p) {
		return
	}
	if c.Session.batchIndex > 0 {
		c.Session.early = true
		return
	}

	var e *log.Entry
	if record := a.r.reg.Pipeline.RecordTransient.fn; record != nil {
		e = record(c, p)
	}
	a.sendTransient(c, p, e)
}

// Sent runs the stage Sent.
func (c *Ctx) Sent(p *stanza.Packet) {
	for _, fn := range c.r.reg.Pipeline.Sent.fns {
		fn(c, p)
	}
}

// Accepts runs RecipientBlocks and RecipientPolicy outside the recipient's actor, as before a message is persisted.
func (r *Router) Accepts(recipient jid.JID, p *stanza.Packet) Verdict {
	return r.accepts(Recipient{User: recipient, State: r.state}, p)
}

func (r *Router) accepts(to Recipient, p *stanza.Packet) Verdict {
	if blocks := r.reg.Pipeline.RecipientBlocks.fn; blocks != nil {
		if v := blocks(to, p); v.drop {
			return v
		}
	}
	for _, policy := range r.reg.Pipeline.RecipientPolicy.fns {
		if v := policy(to, p); v.drop {
			return v
		}
	}
	return Pass
}

// filterInbound runs RecipientBlocks, RecipientPolicy and Intercept in the recipient's actor.
func (c *Ctx) filterInbound(p *stanza.Packet) Verdict {
	v := c.r.accepts(Recipient{User: c.user, State: c.State(), Actor: c}, p)
	for _, intercept := range c.r.reg.Pipeline.Intercept.fns {
		if v.drop {
			break
		}
		v = intercept(c, p)
	}
	if v.drop {
		c.r.count.filtered.Add(1)
	}
	return v
}

// accepts applies a session's privacy list to a stanza for it.
func (a *Actor) accepts(at *Attached, p *stanza.Packet) bool {
	if accepts := a.r.reg.Pipeline.SessionBlocks.fn; accepts != nil && at.Attr(TagAttr) != "" && !accepts(&a.self, at, p) {
		a.r.count.filtered.Add(1)
		return false
	}
	return true
}

// deliver sends a stanza once to each of the sessions. For a message it then runs the stage Delivered.
func (a *Actor) deliver(c *Ctx, p *stanza.Packet, to []*Attached) {
	for _, at := range to {
		a.Deliver(at, p)
	}
	if p.Kind == stanza.KindMessage {
		for _, fn := range a.r.reg.Pipeline.Delivered.fns {
			fn(c, p, to)
		}
		if p.Number != 0 && a.r.reg.Parts.MessageStore != nil {
			a.r.reg.Parts.MessageStore.Delivered(p, to)
		}
	}
}

// Stopped runs the stage Stopped.
func (c *Ctx) Stopped(p *stanza.Packet, by Stopper) {
	for _, fn := range c.r.reg.Pipeline.Stopped.fns {
		fn(c, p, by)
	}
}

func (r *Router) noteRejected(p *stanza.Packet, v Verdict, cause Rejection) {
	if p.Kind != stanza.KindMessage {
		return
	}
	for _, fn := range r.reg.Pipeline.Rejected.fns {
		fn(p, v, cause)
	}
}

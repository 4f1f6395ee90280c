package router

import (
	"slices"

	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/session"
	"muster/router/stanza"
)

// input handles an event from one of the user's sessions: a client stanza, or the end of the session. The event is
// queued if the session's earlier stanzas are still being processed.
func (a *Actor) input(e *event) {
	at := e.at
	if a.moved || at.state() == detached {
		return // the session's node resends this event to the user's new home node
	}
	if e.end != nil {
		a.advance(at, ending)
		at.hurry()
	}
	if e.end != nil && e.end.Elsewhere {
		at.done = max(at.done, e.end.Done) // skip the queued stanzas that another home node has already handled
		a.releasePublishHold(at)
		a.releaseBounces(at, at.refusal.awaited)
	}
	if at.held > 0 || len(at.pending) > 0 {
		at.pending = append(at.pending, *e)
		return
	}
	a.handleInput(e)
}

// handleInput handles a session's stanza or end event immediately.
func (a *Actor) handleInput(e *event) {
	at := e.at
	if e.end != nil {
		a.unbind(at, e.end)
		return
	}
	if e.seq <= at.done || at.state() == replaced {
		return // skip the stanza: either it was already handled, or the client will resend it on its new connection
	}
	at.current, at.ordinal, at.input = e.seq, 0, e.p
	if e.p == nil { // the code serving the client's connection has already answered this stanza; only count it as handled
		a.finishInput(at)
		return
	}
	if e.p.Kind == stanza.KindMessage {
		at.refusal.messages = append(at.refusal.messages, *e)
	}
	a.from, a.sender = at.JID, at
	defer func() {
		a.sender = nil
		if at.held == 0 {
			a.finishInput(at)
		}
	}()
	if at.Gone() && e.p.Kind != stanza.KindMessage {
		return // the session has ended, so drop its IQs and presence: a reply could reach a newer session with the same resource
	}
	a.send(&at.ctx, e.p)
}

// finishInput marks the client's current stanza as handled and schedules its acknowledgement.
func (a *Actor) finishInput(at *Attached) {
	at.endMessages()
	if at.current == 0 || at.transferred() {
		return
	}
	at.done, at.current, at.input = max(at.done, at.current), 0, nil
	a.flushLater(at)
}

// release is called when an operation that paused a session's stanzas has finished. After the last such operation, it
// handles the stanzas that were queued meanwhile.
func (a *Actor) release(at *Attached) {
	if at.held--; at.held > 0 {
		return
	}
	if at.state() == detached {
		at.pending = nil // the session resends these stanzas to its next home node
		return
	}
	a.finishInput(at)
	for len(at.pending) > 0 && at.held == 0 {
		if n := a.batchableInputs(at); n > 1 {
			a.handleInputBatch(at, n)
			continue
		}
		e := at.pending[0]
		at.pending = at.pending[1:]
		a.handleInputGuarded(&e)
	}
	at.hurried = at.hurried && at.held > 0
}

func (a *Actor) handleInputGuarded(e *event) {
	defer a.recovered(e)
	a.handleInput(e)
}

// SendAfter sends a client's message once the asynchronous work that prepare starts has called proceed. It is for a
// handler of Pipeline.Take, which must then return true. The session's later stanzas wait.
func (c *Ctx) SendAfter(p *stanza.Packet, prepare func(proceed func(*Ctx))) {
	if c.Session.batchIndex > 0 { // it must not overtake the messages of the batch
		c.Session.early = true
		return
	}

	a, copied := c.Actor, c.copies
	c.Session.alone = a.writeBatch != nil
	prepare(func(c *Ctx) {
		defer func(was bool) { a.copies = was }(a.copies)
		a.copies = copied
		a.persistOrRoute(c, p)
	})
}

func (a *Actor) sendPresence(c *Ctx, p *stanza.Packet) {
	for _, fn := range a.r.reg.presenceOut {
		if fn(c, p) {
			return
		}
	}
	switch {
	case !p.To.IsZero():
		a.Route(p)
	case p.Type == "" || p.Type == stanza.TypeUnavailable:
		a.Publish(c.Session, p)
	}
}

func (a *Actor) sendIQ(c *Ctx, p *stanza.Packet) {
	scope, mine := Account, p.To.IsZero() || p.To == a.user
	if !mine && p.To.IsDomain() && a.r.IsLocalDomain(p.To.Domain) {
		scope, mine = Domain, true
	}
	if mine {
		if p.To.IsZero() {
			p = p.Clone() // the reply comes from the user's bare JID
			p.To = a.user
		}
		a.dispatchIQ(c, scope, p)
		return
	}
	if stanza.NeverRelayed(p) {
		condition := stanza.Forbidden
		if p.To.Resource != "" { // use the usual error for a full JID, which does not reveal whether the addressed client is online
			condition = stanza.ServiceUnavailable
		}
		a.Reply(p.ErrorReply(stanza.NewError(condition, "")))
		return
	}
	if a.ReadOnly() && a.r.actors.get(p.To.Bare()) == nil {
		a.Reply(p.ErrorReply(stanza.FromFault(isolatedFault("iq.send", a.user))))
		return
	}
	a.Route(p)
}

// dispatchIQ passes an IQ request addressed to the server to its handler. Results and errors are ignored, because the
// server does not wait for replies to its pushes.
func (a *Actor) dispatchIQ(c *Ctx, scope Scope, p *stanza.Packet) {
	if !p.IsRequest() {
		return
	}
	payload, ok := p.Payload()
	if !ok {
		a.Reply(p.ErrorReply(stanza.NewError(stanza.BadRequest, "")))
		return
	}
	if take := a.r.reg.Parts.InterceptIQ; take != nil && take(c, p) {
		return
	}
	if h := a.r.reg.iq[iqKey{scope, payload.Space, payload.Local}]; h != nil {
		h(c, p)
		return
	}
	a.Reply(p.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
}

// unbind ends a session permanently. It reroutes the stanzas that the client did not receive, and confirms the end to
// the client's node.
func (a *Actor) unbind(at *Attached, u *session.Ending) {
	if !at.Gone() {
		a.removeAndNotify(at, u.Clean)
	}
	a.r.attached.remove(at)
	a.closing = slices.DeleteFunc(a.closing, func(other *Attached) bool { return other == at })
	for _, p := range slices.Concat(at.missed, u.Undelivered, at.withheld) {
		if at.state() != replaced || p.Number == 0 { // skip persisted messages if the client has resumed elsewhere: it gets them there
			a.undelivered(p)
		}
	}
	a.flush(at)
	a.update(at, frame.Item{Op: frame.OpRelease})
}

// removeAndNotify removes a session from the actor, runs the OnUnbind handlers and then removes its presence row.
func (a *Actor) removeAndNotify(at *Attached, clean bool) {
	a.remove(at)
	for _, fn := range a.r.reg.onUnbind {
		fn(&at.ctx, clean)
	}
	a.Publish(at, nil)
	a.advance(at, ended)
}

// undelivered handles a stanza that a session did not receive, as if its resource were unavailable.
func (a *Actor) undelivered(p *stanza.Packet) {
	a.from = p.From
	switch p.Kind {
	case stanza.KindMessage:
		if p.Number != 0 {
			a.reroutePersisted(p)
			return
		}
		if p.Type == stanza.TypeGroupchat { // send no error to a MUC room: it learns of an ended session anyway, and a resumed session is still an occupant
			if a.r.persistedByService(p) {
				return // the room has persisted this message, so the client can catch up from there
			}
			if at := a.SessionByResource(p.To.Resource); at != nil && at.state() != ending && at.Attr(ServiceAttr+p.From.Bare().String()) != "" {
				a.Deliver(at, p)
			}
			return
		}
		if sameUser(p.From, a.user) && (p.Has(stanza.NSCarbons, "")) {
			return // a carbon copy: the original is handled separately
		}
		a.rerouteTransient(p)
	case stanza.KindIQ:
		if p.IsRequest() {
			a.r.bounce(p, stanza.NewError(stanza.ServiceUnavailable, ""))
		}
	}
}

func sameUser(a, b jid.JID) bool { return a.Local == b.Local && a.Domain == b.Domain }

// SendCopies sends a client's stanza to several recipients, one copy each. Each copy is filtered and routed as if the
// client had sent it separately.
//
// A message that will be persisted must have an origin-id (XEP-0359). The message log normally detects duplicates by
// the stanza's sequence number, but all copies share that number. For copies, the log uses the origin-id and the
// recipient instead.
func (c *Ctx) SendCopies(copies []*stanza.Packet) {
	a := c.Actor
	a.copies = true
	defer func() { a.copies = false }()
	for _, p := range copies {
		a.send(c, p)
	}
}

// IsCopy reports whether the stanza that is being sent is one of several copies (SendCopies).
func (a *Actor) IsCopy() bool { return a.copies }

// The code below batches a client's messages. While one message is being written to the log, the client's later
// messages are queued to preserve their order. Consecutive queued messages to the same recipient are then written as
// one log record. A fast sender thus needs few log writes, and gets their results together and in order.

// MaxSessionBatch limits how many of a client's messages are written as one log record. It is half the number of
// unhandled stanzas that a client may have. The client can thus keep sending during the write.
const MaxSessionBatch = InputWindow / 2

// WriteBatch writes all entries that fn passes to ProposeMessage in one log record, consecutively and in order. fn must
// not propose more than a record holds (64 entries).
func (a *Actor) WriteBatch(fn func()) {
	if a.writeBatch != nil {
		fn()
		return
	}
	var all []*write
	a.writeBatch = &all
	defer func() {
		a.writeBatch = nil
		if len(all) > 0 {
			a.r.writes.add(all...)
		}
	}()
	fn()
}

// BatchIndex returns how many of the session's messages precede the current one in the same log record.
func (at *Attached) BatchIndex() int { return at.batchIndex }

// batchableInputs returns how many of the session's queued messages can be written in one log record.
func (a *Actor) batchableInputs(at *Attached) int {
	n, to := 0, jid.JID{}
	for i := range min(len(at.pending), MaxSessionBatch) {
		e := &at.pending[i]
		if e.p == nil || e.p.Kind != stanza.KindMessage || e.p.Type == stanza.TypeGroupchat || e.p.To.IsZero() || i > 0 && e.p.To != to {
			break
		}
		n, to = n+1, e.p.To
	}
	if n < 2 || a.r.reg.Parts.MessageStore == nil || a.r.Filtering() {
		return min(n, 1)
	}
	return min(n, a.r.reg.Parts.MessageStore.BatchLimit(&at.ctx, to.Bare()))
}

// handleInputBatch handles the session's first n queued messages and writes them in one log record. They count as
// handled once all are written.
func (a *Actor) handleInputBatch(at *Attached, n int) {
	run := append([]event(nil), at.pending[:n]...)
	at.pending = at.pending[n:]
	defer func() { at.batchIndex, at.alone = 0, false }()
	a.WriteBatch(func() {
		for i := range run {
			at.batchIndex = at.held
			a.handleInputGuarded(&run[i])
			if at.early { // this message cannot join the log record; requeue it so that it does not overtake the earlier ones
				at.early, at.current = false, run[i].seq-1
				at.pending = append(run[i:], at.pending...)
				return
			}
			if at.held > at.batchIndex+1 || at.alone { // stop batching: later messages must wait, because this one needs more than one log write or other operation, or is routed only after the commit
				at.pending = append(run[i+1:], at.pending...)
				return
			}
		}
	})
}

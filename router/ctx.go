package router

import (
	"context"
	"fmt"
	"time"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/process/panics"
	"muster/log"
	"muster/log/deferred"
	"muster/router/stanza"
)

// Ctx is a handler's context: the actor, and the session that caused the event.
type Ctx struct {
	*Actor
	Session *Attached // the user's session that sent the stanza, was bound or has ended; nil for other events
}

// Own reports whether the event is from one of the user's own sessions.
func (c *Ctx) Own() bool { return c.Session != nil }

// Propose writes entries to the control log and then runs the done callback in the actor. The client's later stanzas
// wait until the callback has run. The actor's other events continue.
//
// The callback gets the result of the first entry that failed, or of the last entry if none did. If the proposal as a
// whole fails (NoQuorum, Timeout, …), the error is in res.Err.
//
// The entries are attributed to the user. Those caused by a session get an idempotency key if they have none. If the
// user's home node changes during the write, the callback is skipped. The new home node handles the client's stanza
// again and generates the same keys, so the log detects the duplicates.
func (c *Ctx) Propose(done func(c *Ctx, res fsm.Result), entries ...*log.Entry) {
	a := c.Actor
	by, now := a.caller(c.Session), time.Now()
	for _, e := range entries {
		e.Stamp(a.r.node, by.Name, by.Surface, now)
		if at := c.Session; e.Key == "" && at != nil {
			at.ordinal++
			e.Key = fmt.Sprintf("x%x.%d.%x.%d", at.ID, at.claims, at.current, at.ordinal)
		}
	}
	var res fsm.Result
	terms := a.deferral(c.Session)
	work := func(ctx context.Context) error {
		results, err := a.r.proposer.Propose(deferred.With(ctx, terms), entries...)
		if err != nil {
			return err
		}
		a.r.awaitWatchers(ctx)
		for _, res = range results {
			if res.Err != nil {
				break
			}
		}
		return nil
	}
	if a.ReadOnly() {
		work = func(context.Context) error { return isolatedFault("log.propose", a.user) }
	}
	c.Async(work, func(c *Ctx, err error) {
		if err != nil {
			res = fsm.Result{Err: err}
		}
		done(c, res)
	})
}

// ProposeUntilKnown is like Propose, but retries an unknown outcome by the rule of ProposeMessage. If a client's stanza
// caused the write, an error in res.Err therefore means that the entry has no effect.
func (c *Ctx) ProposeUntilKnown(done func(c *Ctx, res fsm.Result), e *log.Entry) {
	w := &write{c: c, entry: e, done: done}
	if at := c.Session; at != nil {
		w.input = at.current
		if at.Repeated() {
			w.setInDoubt()
		}
	}
	w.proposeControl()
}

// proposeControl makes one attempt of ProposeUntilKnown. The entry keeps its idempotency key, so a retry returns the
// first result.
func (w *write) proposeControl() {
	w.c.Propose(func(c *Ctx, res fsm.Result) {
		if applied := res.Index != 0; applied || res.Err == nil || !w.undecided(res.Err) {
			w.done(c, res)
			return
		}
		if c.r.ctx.Err() != nil {
			c.holdInput(c.Session) // never released: the next home node handles the stanza again
			return
		}

		from := c.from
		c.await(c.Session)
		retry := c.completion(c.isUrgent(), from, func(*Ctx, error) { w.proposeControl() }, nil)
		time.AfterFunc(writeRetryDelay, func() { c.force(retry) })
	}, w.entry)
}

// ProposeSequentially is like Propose, but writes each entry only after the previous one was accepted.
func (c *Ctx) ProposeSequentially(done func(c *Ctx, res fsm.Result), entries ...*log.Entry) {
	c.Propose(func(c *Ctx, res fsm.Result) {
		if res.Err != nil || len(entries) == 1 {
			done(c, res)
			return
		}
		c.ProposeSequentially(done, entries[1:]...)
	}, entries[0])
}

// ProposeReply writes entries sequentially and replies to iq with an empty result, or with the first error.
func (c *Ctx) ProposeReply(iq *stanza.Packet, entries ...*log.Entry) {
	c.ProposeSequentially(ReplyOnResult(iq, nil), entries...)
}

// ReplyOnResult returns a completion callback for a proposal. On failure it replies to iq with the error. On success it
// calls ok to reply, or sends an empty result if ok is nil.
func ReplyOnResult(iq *stanza.Packet, ok func(c *Ctx, res fsm.Result)) func(c *Ctx, res fsm.Result) {
	return func(c *Ctx, res fsm.Result) {
		switch {
		case res.Err != nil:
			c.ReplyFault(iq, res.Err)
		case ok == nil:
			c.Reply(iq.Result(nil))
		default:
			ok(c, res)
		}
	}
}

// caller returns the identity to record as the author of a log entry. For an incoming stanza, this is the stanza's
// sender. Otherwise it is the actor's user.
func (a *Actor) caller(at *Attached) operation.Caller {
	if at == nil && !a.from.IsZero() {
		return operation.Caller{Name: a.from.Bare().String(), Surface: "xmpp"}
	}
	return operation.Caller{Name: a.user.String(), Surface: "xmpp"}
}

// ProposeMessage is like Propose, but writes to the message log. The entry needs no idempotency key.
//
// If a client's stanza caused the write, the router retries until it knows whether the entry was committed. In that
// case, an error in res.Err means that the write definitely failed.
func (c *Ctx) ProposeMessage(done func(c *Ctx, res fsm.Result), e *log.Entry) {
	a, at := c.Actor, c.Session
	by := a.caller(at)
	e.Stamp(a.r.node, by.Name, by.Surface, time.Now())
	var input uint64
	if at != nil {
		input = at.current
	}
	doubt := at != nil && at.Repeated()
	switch {
	case a.ReadOnly() && !doubt:
		done(c, fsm.Result{Err: isolatedFault("message.propose", a.user)})
	case a.overloaded() && !doubt:
		done(c, fsm.Result{Err: errOverloaded(a)})
	default:
		a.await(at)
		w := &write{c: c, from: a.from, entry: e, done: done, input: input, terms: a.deferral(at)}
		if doubt {
			w.setInDoubt()
		}
		if a.writeBatch != nil {
			*a.writeBatch = append(*a.writeBatch, w)
			return
		}
		a.r.writes.add(w)
	}
}

// Async runs the work function outside the actor, with a ten-second timeout, and then the done callback in the actor.
// The session's later stanzas wait until the callback has run. The callback is skipped if the user's home node changes
// meanwhile.
func (c *Ctx) Async(work func(ctx context.Context) error, done func(c *Ctx, err error)) {
	c.async(c.isUrgent(), work, done)
}

func (c *Ctx) async(urgent bool, work func(ctx context.Context) error, done func(c *Ctx, err error)) {
	a := c.Actor
	if a.overloaded() {
		done(c, errOverloaded(a))
		return
	}
	a.await(c.Session)
	a.r.start(&asyncWork{c: c, from: a.from, work: work, done: done, urgent: urgent})
}

// asyncWork is a Ctx.Async call that runs outside the actor.
type asyncWork struct {
	c    *Ctx
	from jid.JID
	work func(ctx context.Context) error
	done func(c *Ctx, err error)

	urgent bool
}

func (o *asyncWork) run() {
	a := o.c.Actor
	ctx, cancel := context.WithTimeout(a.r.ctx, proposeTimeout)
	err := a.r.guarded(ctx, o.work)
	cancel()
	a.force(o.c.completion(o.urgent, o.from, o.done, err))
}

// overloaded reports whether the actor has reached its limit of outstanding asynchronous work.
func (a *Actor) overloaded() bool {
	if a.service != nil {
		return a.pending >= MaxMailbox // use a higher limit, because a service actor such as a MUC room serves many users
	}
	return a.pending >= maxOutstanding
}

func errOverloaded(a *Actor) error {
	return fault.New(fault.Overloaded, "actor.async", a.user.String(), "too many requests are pending for this user; try again")
}

// await records that the actor has started an asynchronous operation. It does not block. If a session is given, the
// actor queues that client's further stanzas until Actor.finished reports the end of the operation.
func (a *Actor) await(at *Attached) {
	a.pending++
	a.busy.Add(1)
	if at != nil {
		at.held++
	}
	a.r.count.async.Add(1)
}

// guarded calls the work function and returns any panic in it as an error.
func (r *Router) guarded(ctx context.Context, work func(context.Context) error) (err error) {
	defer panics.Recover(r.logger, "async_panicked", func(p error) { err = fault.Wrap(p, fault.Internal, "actor.async", "") })
	return work(ctx)
}

// finish queues fn to run in the actor, even if the mailbox is full. Asynchronous operations use it to deliver their
// results.
func (a *Actor) finish(fn func(*Actor)) { a.force(event{call: fn}) }

func (a *Actor) force(e event) {
	if a.forceEnqueue(e) {
		a.r.start(a)
	}
}

// forceEnqueue queues an event even if the mailbox is full. If it returns true, the caller must run the actor.
//
// An actor that was evicted or has moved still accepts the event while it finishes its remaining events. After that,
// the event is dropped.
func (a *Actor) forceEnqueue(e event) (start bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.dead && !a.running {
		return false
	}
	return a.schedule(e)
}

func (a *Actor) finished(c *Ctx, from jid.JID, done func(*Ctx, error), err error) {
	a.pending--
	a.busy.Add(-1)
	if a.moved {
		return
	}
	at := c.Session
	if at != nil {
		defer a.release(at)
		if at.transferred() {
			return // the client's stanza will be handled again after the session moves, and gets its reply then
		}
	}
	a.from, a.sender = from, at
	defer func() { a.sender = nil }()
	done(c, err)
}

func isolatedFault(op string, user jid.JID) error {
	return fault.New(fault.NoQuorum, op, user.String(), "this node is partitioned from the cluster; try again later")
}

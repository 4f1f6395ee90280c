package router

import (
	"context"

	"muster/internal/jid"
	"muster/internal/rpc"
)

// CallWrite is to Call what ProposeMessage is to a single proposal: once an attempt has an unknown outcome, it retries
// until the outcome is known. If done receives a refusal or an error, the message was not stored. c must have a session.
//
// The handler, such as a MUC room's, must be idempotent. It responds with nothing if it accepts the message, and with a
// Timeout fault if it may yet store it. stored reports whether this node's message log has the message, and runs outside
// the actor.
func (c *Ctx) CallWrite[Q any](to jid.JID, method rpc.Actor[Q, []byte], q Q, stored func() bool, done func(c *Ctx, refusal []byte, err error)) {
	w := &remoteWrite{to: to, method: string(method), body: rpc.Encode(q), stored: stored, c: c, from: c.from, input: c.Session.current, respond: done}
	if c.Session.Repeated() {
		w.setInDoubt()
	}
	if c.overloaded() && !w.inDoubt {
		done(c, nil, errOverloaded(c.Actor))
		return
	}

	c.await(c.Session)
	c.r.start(w)
}

// remoteWrite is a CallWrite in progress. Its write has no entry, and only tracks whether the outcome is known.
type remoteWrite struct {
	write
	to      jid.JID
	method  string
	body    []byte
	stored  func() bool
	respond func(c *Ctx, refusal []byte, err error)
}

func (w *remoteWrite) run() {
	if !w.try() {
		go w.retry() // retries can take long and must not occupy a worker
	}
}

func (w *remoteWrite) retry() {
	for w.c.r.writes.pause() {
		if w.try() {
			return
		}
	}
}

// try makes one attempt, and reports whether it was the last.
func (w *remoteWrite) try() bool {
	a := w.c.Actor
	ctx, cancel := context.WithTimeout(a.r.ctx, proposeTimeout)
	defer cancel()

	refusal, err := a.r.callWithRetries(ctx, envelope{to: w.to, method: w.method, urgent: w.isUrgent(), caller: w.c}, w.request)
	switch {
	case a.r.ctx.Err() != nil:
		return true // without a result: if the session continues, its next home repeats the write
	case err == nil && len(refusal) == 0, w.stored():
		refusal, err = nil, nil
	case err != nil && w.undecided(err):
		if ctx.Err() != nil { // the client has waited long enough during the call
			a.post(event{call: func(a *Actor) { a.disconnectInDoubt(w.c.Session) }})
		}
		return false
	case w.inDoubt && w.c.ownsInput() && a.r.reg.Parts.Recorder != nil:
		// Only this attempt was refused. An earlier one that the log has accepted precedes the flush.
		if a.r.reg.Parts.Recorder.Flush(ctx) != nil {
			return false
		}
		if w.stored() {
			refusal, err = nil, nil
		}
	}

	a.force(w.c.completion(w.isUrgent(), w.from, func(c *Ctx, err error) { w.respond(c, refusal, err) }, err))
	return true
}

// request returns the body of an attempt. The RPC is sent again if its actor has moved, perhaps after a proposal.
func (w *remoteWrite) request(again bool) []byte {
	if again && !w.inDoubt {
		w.setInDoubt()
	}
	return w.body
}

package router

import (
	"slices"

	"muster/internal/jid"
	"muster/router/stanza"
)

// A failover causes tens of thousands of normal-priority tasks within seconds, such as the resynchronization of MUC
// rooms. Work for which a connected client waits is urgent, and overtakes them:
//   - a client's input, and any operation that holds its further input, including the far end of an RPC;
//   - messages and IQs for a client, and the events that continue their delivery;
//   - writes to the message log.

// isUrgent reports whether a connected client waits for the event.
func (e *event) isUrgent() bool {
	switch e.kind {
	case eventInput:
		return e.end == nil
	case eventRouted:
		return e.p.Kind != stanza.KindPresence && e.p.Type != stanza.TypeHeadline
	}
	return e.urgent
}

// isUrgent reports whether an operation in this context holds a session's input (Actor.await).
func (c *Ctx) isUrgent() bool { return c.Session != nil }

func (a *Actor) isUrgent() bool       { return a.urgent.Load() }
func (v *Fanout) isUrgent() bool      { return slices.ContainsFunc(v.actors, (*Actor).isUrgent) }
func (o *asyncWork) isUrgent() bool   { return o.urgent }
func (w *remoteWrite) isUrgent() bool { return w.c.isUrgent() }
func (*record) isUrgent() bool        { return true }

// completion returns the event that ends an operation which Actor.await has recorded, and runs done in the actor.
func (c *Ctx) completion(urgent bool, from jid.JID, done func(*Ctx, error), err error) event {
	return event{urgent: urgent, call: func(a *Actor) { a.finished(c, from, done, err) }}
}

// proceed is Actor.finish for a step that the session's input or its messages wait for.
func (at *Attached) proceed(step func(*Actor)) { at.actor.force(event{urgent: true, call: step}) }

// promote makes a user's actor handle its queued events now. It also hurries the sessions' deferred writes.
func (r *Router) promote(user jid.JID) {
	if a := r.actors.get(user.Bare()); a != nil {
		a.post(event{urgent: true, call: func(a *Actor) {
			for _, at := range a.sessions {
				at.hurry()
			}
		}})
	}
}

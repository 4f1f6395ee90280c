package router

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/presencestore"
	"muster/router/session"
)

// This file implements the home node's side of stream resumption (XEP-0198 section 5).

// Recorder persists the session records that other nodes need to resume this node's sessions.
type Recorder interface {
	session.Recorder
	// Claim makes a node the owner of a persisted session, so that the client can resume there. It runs in the
	// user's actor, as does the done callback, which receives the session's saved state. The error is NotFound if no
	// session has that ID and key, and Gone if a later request has overtaken this one.
	Claim(c *Ctx, q Claim, done func(s Recorded, err error))
	// Of returns the records of a node's incarnations, from after the first number up to the second.
	Of(node uint32, after, upTo uint64) []Recorded
	// Retain records that the client resumes at the node that has the session under that claim number, so that its earlier
	// requests at other nodes lose. It returns once this node has applied that.
	Retain(ctx context.Context, user jid.JID, q Claim, claims uint64) error
}

// Claim is a node's request to own a session. Repeating it changes nothing.
type Claim struct {
	Session     uint64
	Key         []byte
	Node        uint32
	Incarnation uint64
	Requested   int64 // when the node received the client's request, in Unix nanoseconds; 0: unknown
	After       int64 // Recorded.Requested as the node knew it then, or session.RepeatOnly
}

// resume handles a stream resumption: it transfers ownership of the persisted session to the requesting node, and then
// attaches the session.
func (a *Actor) resume(req *attachRequest) {
	move := session.ParseMove(req.Attrs[session.MoveAttr])
	delete(req.Attrs, session.MoveAttr)

	rec := a.r.reg.Parts.Recorder
	switch {
	case rec == nil:
		a.r.refuseAttach(req, fault.New(fault.NotFound, "session.resume", a.user.String(), "there is no such session"))
		return
	case a.ReadOnly():
		a.r.refuseAttach(req, isolatedFault("session.resume", a.user))
		return
	case a.outdated(req, move):
		a.r.refuseAttach(req, fault.New(fault.Unavailable, "session.resume", a.user.String(), "the session's outbound queue has changed"))
		return
	}

	a.resuming = append(a.resuming, req)
	rec.Claim(&a.self, Claim{req.Session, req.ResumeKey, req.node, req.Incarnation, req.Requested, req.After}, func(got Recorded, err error) {
		a.resuming = slices.DeleteFunc(a.resuming, func(other *attachRequest) bool { return other == req })
		if err == nil {
			err = a.attachClaimed(req, move, &got)
		}
		if err != nil {
			a.r.refuseAttach(req, err)
		}
	})
}

// redirectResumptions makes pending stream resumptions retry at the user's next home node. They cannot complete here,
// because an actor that has moved no longer receives proposal results.
func (a *Actor) redirectResumptions() {
	for _, req := range a.resuming {
		a.r.refuseAttach(req, fault.New(fault.Stale, "session.resume", a.user.String(), "this node is not the user's home node"))
	}
	a.resuming = nil
}

// attachClaimed attaches a resumed session to the actor and restores the session's saved state. It is called once the
// log has recorded which node now owns the session.
func (a *Actor) attachClaimed(req *attachRequest, move session.Move, got *Recorded) error {
	if err := a.checkHome(req); err != nil {
		return err
	}
	old := a.attachmentOf(req.Session)
	if old != nil && old.isLaterThan(req, got.Claims) {
		return a.errResumedElsewhere()
	}

	recorded := *got
	var held []frame.Item
	complete := old.pausedFor(move)
	if complete {
		held = old.endPause()
	}
	if old != nil {
		if !move.HasQueue {
			a.update(old, frame.Item{Op: frame.OpQueueLeft})
		}
		a.replaceBy(old, req, got, complete)
	}
	if a.SessionByResource(got.Resource) != nil {
		err := fault.New(fault.NotFound, "session.resume", a.user.String(), "the session cannot be resumed, because the resource has a newer session")
		if len(got.Bounces) > 0 { // the count would acknowledge messages whose errors the client may lack
			return err
		}
		return session.Lapsed{Err: err, Handled: got.Handled - got.Base}
	}

	req.restore(got, move)
	if complete {
		req.Attrs[session.QueueAttr] = session.FormatQueueAttr(old.QueueClaim(), got.Claims)
	}
	req.Bounces, got.Bounces = got.Bounces, nil

	at := a.add(req, got.Resource)
	at.durable = got.Handled
	response := frame.Resumed{Key: got.Key, Base: got.Base, Timeout: got.Timeout, State: req.Attach}
	item := response.Item()
	if recorded.Holds(&req.Attach) {
		item.N = frame.KeepRecord
	}
	a.update(at, item)

	switch {
	case complete:
		at.snapshot.handedOver = true
		a.sendHeld(at, held)
		a.continueDelivery(at, old)
		old.withheld = nil
	case move.Obstacle != "": // the session's node refuses the resumption, and ends the session
		a.advance(at, ending)
		a.attachedOrGone(at.ID)
		return nil
	default:
		at.snapshot.reconciled = true
	}

	a.resynchronize(at)
	for _, p := range got.Bounces {
		a.Deliver(at, p)
	}
	return nil
}

// restore turns a resumption request into the attach request of the recorded session.
func (req *attachRequest) restore(got *Recorded, move session.Move) {
	attrs := map[string]string{}
	maps.Copy(attrs, got.Attrs)
	maps.Copy(attrs, req.Attrs) // attributes from the node where the client is resuming override the saved ones
	delete(attrs, session.QueueAttr)

	req.Offered, req.Age = got.Offered, presencestore.RecentFor
	switch {
	case move.HasQueue:
		req.Offered, req.Age = move.Offered, move.Age
	case got.FirstQueued != 0 && got.FirstQueued <= got.Offered:
		attrs[BaselineAttr] = strconv.FormatUint(got.Offered, 16)
		req.Offered = got.FirstQueued - 1
	}

	req.Resource, req.ResumeKey, req.Reattached = got.Resource, nil, true
	req.Presence, req.Published, req.Attrs = got.Presence, got.Published, attrs
	req.Claims, req.Done, req.Sent = got.Claims, got.Handled, got.Handled // treat all further client stanzas as new: after a resumption, the log rejects any late write by a previous home node
}

// replaceBy handles a client that resumed its session before the server noticed that the old connection was lost. It
// removes the old connection's session from the actor.
//
// That session's state in memory is normally newer than the state saved in the log. replaceBy therefore first copies it
// into the state to restore (the got argument). It copies nothing if the actor has missed an earlier resumption,
// because the state in memory is then outdated.
func (a *Actor) replaceBy(old *Attached, req *attachRequest, got *Recorded, paused bool) {
	if paused || old.claims+1 >= got.Claims {
		got.Handled, got.Attrs = max(got.Handled, old.durable), old.attrs.Map() // let the client resend everything after its last persisted message, because replies to those stanzas may have been lost
		got.Presence, got.Published = old.Presence, old.published
	}
	if old.Node == req.node { // the client's node is only repeating its request after a link reset lost the response, so keep the connection open
		a.displace(old)
		return
	}
	a.supersede(old)
}

// isLaterThan reports whether an attachment is from a later claim than a request, or from a later repetition of it.
func (at *Attached) isLaterThan(req *attachRequest, claims uint64) bool {
	repeated := at.Node == req.node && at.incarnation == req.Incarnation && int32(at.generation-req.Generation) > 0
	return at.claims > claims || at.claims == claims && repeated
}

func (a *Actor) errResumedElsewhere() error {
	return fault.New(fault.Gone, "session.attach", a.user.String(), "the session was resumed at another node")
}

// LastResumption returns ResumeRequest.After for a request that arrives now.
func (r *Router) LastResumption(id uint64) int64 {
	if r.reg.Parts.Recorder == nil || r.ctx.Err() != nil {
		return 0
	}
	rec, _ := r.reg.Parts.Recorder.Lookup(id)
	return rec.Requested
}

// Ownership says whether a session that this node remembers is still its own.
type Ownership uint8

// The results of Router.Retain.
const (
	Owned      Ownership = iota
	Unverified           // this node knows of no later claim, but it is partitioned or cannot write
	Superseded
)

// Retain checks a request for a session that this node has, or had, under a claim number. After an error, the client
// should try again.
func (r *Router) Retain(ctx context.Context, q ResumeRequest, claims uint64) (Ownership, error) {
	var err error
	switch rec := r.reg.Parts.Recorder; {
	case rec == nil:
	case r.isolated.Load() && !r.recovering.Load():
		err = isolatedFault("session.resume", q.User)
	default:
		err = rec.Retain(ctx, q.User, Claim{q.ID, q.Key, r.node, r.Incarnation(), q.Requested(), q.After}, claims)
	}
	switch {
	case r.sessions.Claims(q.ID) > claims:
		return Superseded, nil
	case err == nil:
		return Owned, nil
	case r.recovering.Load():
		return Unverified, err
	}
	return Unverified, nil
}

// ResumedElsewhere ends c's session here because the client has resumed it at another node. The client's current stanza
// does not count as handled.
func (c *Ctx) ResumedElsewhere() { c.supersede(c.Session) }

// displace removes the actor's outdated record of a session whose client has a new connection. It marks the record as
// replaced, but does not close the old connection.
func (a *Actor) displace(old *Attached) {
	a.remove(old)
	a.advance(old, replaced)
}

// supersede closes a client's old connection after the client has reconnected. The old session is removed from the
// actor at once. It stays in Router.attached until the old connection's node confirms the close.
func (a *Actor) supersede(old *Attached) {
	a.displace(old)
	a.sendEnd(old, "", "")
}

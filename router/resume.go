package router

import (
	"maps"
	"slices"
	"strconv"

	"muster/internal/fault"
	"muster/router/frame"
	"muster/router/hot"
	"muster/router/session"
)

// The home's side of resumption (XEP-0198 section 5).

// Recorder keeps what other nodes need of this node's sessions.
type Recorder interface {
	session.Recorder
	// Claim moves a session to a node, runs in its user's actor, and calls done there with its state.
	// Faults: NotFound if there is no such session with that key.
	Claim(c *Ctx, session uint64, key []byte, node uint32, incarnation uint64, done func(s Recorded, err error))
}

// SetRecorder registers what keeps sessions; without one a session ends with its node.
func (g *Registry) SetRecorder(r Recorder) { g.recorder, g.router.sessions.Recorder = r, r }

// resume claims the record of a session and attaches it.
func (a *Actor) resume(req *attachment) {
	rec := a.r.reg.recorder
	switch {
	case rec == nil:
		a.r.refuseAttach(req, fault.New(fault.NotFound, "session.resume", a.user.String(), "there is no such session"))
		return
	case a.ReadOnly():
		a.r.refuseAttach(req, isolatedFault("session.resume", a.user))
		return
	}
	a.resuming = append(a.resuming, req)
	rec.Claim(&a.self, req.Session, req.ResumeKey, req.node, req.Incarnation, func(got Recorded, err error) {
		a.resuming = slices.DeleteFunc(a.resuming, func(other *attachment) bool { return other == req })
		if err == nil {
			err = a.takeUp(req, &got)
		}
		if err != nil {
			a.r.refuseAttach(req, err)
		}
	})
}

// redirectResumptions sends pending resumptions to the next home: an actor that has left gets no results from the log.
func (a *Actor) redirectResumptions() {
	for _, req := range a.resuming {
		a.r.refuseAttach(req, fault.New(fault.Stale, "session.resume", a.user.String(), "this node is not the user's home"))
	}
	a.resuming = nil
}

// takeUp attaches a session that was claimed.
func (a *Actor) takeUp(req *attachment, got *Recorded) error {
	if err := a.checkHome(req); err != nil {
		return err
	}
	if old := a.attachmentOf(req.Session); old != nil {
		a.replaceBy(old, req, got)
	}
	marks := map[string]string{}
	maps.Copy(marks, got.Marks)
	maps.Copy(marks, req.Marks) // what the client has, as its new node found it
	got.Marks = marks
	if got.Waits != 0 && got.Waits <= got.Offered {
		marks[HadMark] = strconv.FormatUint(got.Offered, 16)
		got.Offered = got.Waits - 1
	}
	if a.SessionByResource(got.Resource) != nil {
		return session.Lapsed{Err: fault.New(fault.NotFound, "session.resume", a.user.String(), "the resource has a newer session"), Handled: got.Handled - got.Base}
	}
	req.Resource, req.ResumeKey, req.Reattached, req.Age = got.Resource, nil, true, hot.RecentFor
	req.Presence, req.Published, req.Marks, req.Offered = got.Presence, got.Published, got.Marks, got.Offered
	req.Claims, req.Done, req.Sent = got.Claims, got.Handled, got.Handled // the log takes nothing more of what went to an earlier home
	at := a.add(req, got.Resource)
	at.lasting = got.Handled
	answer := frame.Resumed{Key: got.Key, Base: got.Base, Timeout: got.Timeout, State: req.Attach}
	a.update(at, answer.Item())
	a.resynchronize(at)
	for _, p := range got.Refusals {
		a.Deliver(at, p)
	}
	return nil
}

// replaceBy lets go of a session whose client has come back by another
// connection, before the old one was found to be lost. What the actor knows is
// newer than the record, unless it has seen nothing of another claim between.
func (a *Actor) replaceBy(old *Attached, req *attachment, got *Recorded) {
	if old.claims+1 == got.Claims {
		got.Handled, got.Marks = max(got.Handled, old.lasting), old.marks.Map() // what only the old connection was told, the client may not know
		got.Presence, got.Published = old.Presence, old.published
	}
	if old.Node == req.node { // that asks again: the answer was lost with the link
		a.displace(old)
		return
	}
	a.outrun(old)
}

// ResumedElsewhere says that c's session goes on at another node: it ends here, and the input at hand is not finished with.
func (c *Ctx) ResumedElsewhere() { c.outrun(c.Session) }

// displace takes off the list what another attachment of the same session has the place of.
func (a *Actor) displace(old *Attached) {
	a.remove(old)
	old.gone, old.replaced = true, true
	old.handedOn.Store(true)
}

// outrun lets go of a session whose client has another connection. Frames of its node still find it, so that its end is heard.
func (a *Actor) outrun(old *Attached) {
	a.displace(old)
	a.sendEnd(old, "", "")
}

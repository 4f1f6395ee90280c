package router

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router/hot"
	"muster/router/stanza"
	"muster/router/wire"
)

// Resumption (XEP-0198 section 5). A session that is on record survives its
// node: the client shows its key to any node, which asks the user's home to
// claim the record and goes on where it ends. Inputs are numbered on, so that
// what the log has already is recognised.

// Skip counts a stanza that the edge answered itself: it is finished with as soon as all before it is.
func (s *Session) Skip() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ending != nil || s.state == finished {
		return
	}
	s.seq++
	in := numbered{seq: s.seq}
	s.inflight = append(s.inflight, in)
	if s.state == attached {
		s.forward(in)
	}
}

// Suspend leaves a session on record to the other nodes, when this one departs
// (Router.Depart): the sink's Suspend has been called then, and the session is none of
// this node's any more. False for a session that cannot go on elsewhere, which is to be ended.
func (s *Session) Suspend() bool { return s.r.departing.Load() && s.suspend() }

// suspend leaves a session on record to the other nodes; false for one that is not.
func (s *Session) suspend() bool {
	sink, ok := s.sink.(Suspender)
	s.mu.Lock()
	recorded := s.record != nil && s.r.reg.recorder != nil && s.ending == nil && s.state != finished
	s.mu.Unlock()
	if !recorded || !ok {
		return false
	}
	sink.Suspend()
	s.r.sessions.remove(s)
	return true
}

// Location returns where the session's client can best resume it if this node dies (XEP-0198 section 5, location): at
// the user's other node, if that is up and its address is known; "" if not. It is a host:port for clients with
// STARTTLS, or for those with direct TLS: each kind of client tries there what it does here.
func (s *Session) Location(direct bool) string {
	home, where := s.r.locate(s.user)
	other := home.Node
	if where == here {
		other = home.Backup
	}
	n, ok := s.r.homes.Node(other)
	if !ok || !n.Up || other == s.r.node {
		return ""
	}
	if direct {
		return n.Addrs[cluster.DirectListener]
	}
	return n.Addrs[cluster.ClientListener]
}

// ResumeRequest asks for a session that is on record.
type ResumeRequest struct {
	User              jid.JID // bare, authenticated
	ID                uint64
	Key               []byte
	Handled           uint32 // stanzas, as the client counts
	Sink              Sink
	Transport, Remote string // as in BindRequest
}

// Resumed says where a resumed session goes on.
type Resumed struct {
	Base    uint64 // input before counting began
	Handled uint64 // input that is finished with; the next one has the number after it
	Known   bool   // with an error: the rest is so all the same
}

// Resume takes over a session that is on record, wherever it was. What its
// client is not known to have is delivered again. Faults: NotFound if there is no
// such session; Unavailable if no home can be reached before ctx ends, or it is being
// resumed here, or was here and still takes leave; NoQuorum and others of the log if it cannot be claimed now.
func (r *Router) Resume(ctx context.Context, q ResumeRequest) (*Session, Resumed, error) {
	if r.stopping.Load() {
		return nil, Resumed{}, fault.New(fault.Unavailable, "session.resume", q.User.String(), "the server is stopping")
	}
	bound := make(chan error, 1)
	s := &Session{
		r: r, id: q.ID, user: q.User.Bare(), resume: q.Key, sink: q.Sink,
		transport: q.Transport, remote: q.Remote, bound: bound, exempt: r.isolated.Load(), since: time.Now(),
	}
	s.counter, _ = q.Sink.(Counter)
	s.gatherer, _ = q.Sink.(Gatherer)
	if have := r.sessions.addNew(s); have != nil {
		if have.isEnding() && !have.Moved() {
			return nil, Resumed{}, fault.New(fault.NotFound, "session.resume", q.User.String(), "the session is being ended")
		}
		return nil, Resumed{}, fault.New(fault.Unavailable, "session.resume", q.User.String(), "the session is on its way to or from this node")
	}
	r.askLeft(ctx, q)
	s.mu.Lock()
	s.attach()
	s.mu.Unlock()
	select {
	case err := <-bound:
		if err != nil {
			r.sessions.remove(s)
			return nil, known(err), err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return s, Resumed{Base: s.record.Base, Handled: s.settled}, nil
	case <-ctx.Done():
		s.End(false, nil)
		return nil, Resumed{}, fault.Wrap(ctx.Err(), fault.Unavailable, "session.resume", q.User.String())
	}
}

// lapsed says that a session on record cannot go on, and how far it had come.
type lapsed struct {
	error
	handled uint64 // input as its client counts, since counting began
}

// Unwrap implements errors.Unwrap.
func (l lapsed) Unwrap() error { return l.error }

// known returns what an error tells of a session that is no more.
func known(err error) Resumed {
	var l lapsed
	if !errors.As(err, &l) {
		return Resumed{}
	}
	return Resumed{Handled: l.handled, Known: true}
}

// resume claims the record of a session and attaches it.
func (a *Actor) resume(req *attachment) {
	rec := a.r.reg.recorder
	switch {
	case rec == nil:
		a.r.answerAttach(req, nil, fault.New(fault.NotFound, "session.resume", a.user.String(), "there is no such session"))
		return
	case a.ReadOnly():
		a.r.answerAttach(req, nil, isolatedFault("session.resume", a.user))
		return
	}
	a.resuming = append(a.resuming, req)
	rec.Claim(&a.self, req.id, req.resume, req.node, req.incarnation, func(got Recorded, err error) {
		a.resuming = slices.DeleteFunc(a.resuming, func(other *attachment) bool { return other == req })
		if err == nil {
			err = a.takeUp(req, &got)
		}
		if err != nil {
			a.r.answerAttach(req, nil, err)
		}
	})
}

// redirectResumptions sends pending resumptions to the next home: an actor that has left gets no results from the log.
func (a *Actor) redirectResumptions() {
	for _, req := range a.resuming {
		a.r.answerAttach(req, nil, fault.New(fault.Stale, "session.resume", a.user.String(), "this node is not the user's home"))
	}
	a.resuming = nil
}

// takeUp attaches a session that was claimed.
func (a *Actor) takeUp(req *attachment, got *Recorded) error {
	if _, where := a.r.locate(a.user); where != here || a.moved {
		return fault.New(fault.Stale, "session.resume", a.user.String(), "this node is not the user's home")
	}
	if req.session == nil && a.r.isOver(req.node, req.incarnation) { // it asks again when it is itself again
		return fault.New(fault.Stale, "session.resume", a.user.String(), "the log says that the session's node is down")
	}
	if old := a.r.remote.get(req.id); old != nil && old.actor == a && !old.gone {
		a.replaceBy(old, req, got)
	}
	if got.Waits != 0 && got.Waits <= got.Offered {
		marks := cloneMarks(got.Marks)
		marks[HadMark] = strconv.FormatUint(got.Offered, 16)
		got.Marks, got.Offered = marks, got.Waits-1
	}
	if a.SessionByResource(got.Resource) != nil {
		return lapsed{fault.New(fault.NotFound, "session.resume", a.user.String(), "the resource has a newer session"), got.Handled - got.Base}
	}
	req.reattached, req.done, req.offered, req.age = true, got.Handled, got.Offered, hot.RecentFor
	req.presence, req.published, req.marks = got.Presence, got.Published, got.Marks
	req.claims, req.sent = got.Claims, got.Handled // the log takes nothing more of what went to an earlier home
	at := a.admitted(req, got.Resource)
	at.lasting = got.Handled
	if req.session != nil {
		req.session.resumedTo(req.attempt, at, got)
	} else {
		a.r.sendResumed(req, got)
	}
	a.settleIn(at, req)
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
		got.Handled, got.Marks = max(got.Handled, old.lasting), old.marks.m // what only the old connection was told, the client may not know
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
	if old.session != nil {
		old.session.resumedElsewhere()
		return
	}
	a.r.toSession(old, kindEnd, wire.AppendText(wire.AppendText(nil, ""), ""))
}

// resumedElsewhere ends the session here, but not at its home.
func (s *Session) resumedElsewhere() {
	s.moved.Store(true)
	s.terminate(stanza.StreamConflict, "the session was resumed elsewhere")
}

// Moved reports whether the session goes on at another node, or by another connection to this one.
func (s *Session) Moved() bool { return s.moved.Load() }

// sendResumed tells the node of a resumed session what it is made of.
func (r *Router) sendResumed(req *attachment, got *Recorded) {
	b := wire.AppendUint64(wire.AppendUint64(nil, req.id), uint64(req.attempt))
	b = wire.AppendUint64(wire.AppendUint64(wire.AppendUint64(b, got.Handled), got.Base), got.Claims)
	b = wire.AppendText(wire.AppendUint64(b, uint64(got.Timeout)), string(got.Key))
	full := &attachment{id: req.id, user: req.user, resource: got.Resource, presence: got.Presence, published: got.Published,
		offered: got.Offered, marks: got.Marks}
	_ = r.links.Send(req.node, kindResumed, appendAttachment(b, 0, full), true)
}

func (r *Router) takeResumed(b []byte) error {
	sc := scan(b)
	s, attempt := r.sessions.get(sc.Uint64()), uint32(sc.Uint64())
	got := Recorded{Handled: sc.Uint64()}
	got.Base, got.Claims, got.Timeout = sc.Uint64(), sc.Uint64(), time.Duration(sc.Uint64())
	got.Key = []byte(sc.Text())
	if err := sc.err(); err != nil {
		return err
	}
	_, full, err := parseAttachment(sc.B)
	if err != nil || s == nil {
		return err
	}
	got.Resource, got.Presence, got.Published = full.resource, full.presence, full.published
	got.Offered, got.Marks = full.offered, full.marks
	s.resumedTo(attempt, nil, &got)
	return nil
}

// resumedTo makes the session what it was, attached to its home.
func (s *Session) resumedTo(attempt uint32, at *Attached, got *Recorded) {
	s.mu.Lock()
	if attempt != s.attempt || s.state != attaching || s.bound == nil {
		s.mu.Unlock()
		return
	}
	s.state, s.at, s.resume = attached, at, nil
	s.resource, s.full = got.Resource, s.user.WithResource(got.Resource)
	s.seq, s.settled, s.lasting = got.Handled, got.Handled, got.Handled
	s.record, s.claims = &got.Record, got.Claims
	s.presence, s.published = got.Presence, got.Published
	for k, v := range got.Marks {
		_ = s.marks.set(k, v) // within the bounds that the earlier node held
		s.r.marked.update(s, k, v)
	}
	s.offered.Store(got.Offered)
	presence, n, ended := s.presence, s.published, s.ending != nil
	if ended {
		s.forwardEnd()
	}
	s.mu.Unlock()
	if presence != nil && !ended {
		s.publish(n, presence)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bound <- nil
	s.bound = nil
}

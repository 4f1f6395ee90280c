package xmpp

import (
	"context"
	"sync/atomic"
	"time"

	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/router"
	"muster/router/stanza"
)

// Times of resuming a session that another node holds, or held.
const (
	resumeWait  = 8 * time.Second        // for the cluster to hand it over: longer than a node's death takes to be noticed and settled
	resumeRetry = 250 * time.Millisecond // between attempts when the cluster cannot do so just now
)

// comeback is a client's request for a session that is on record in the cluster.
type comeback struct {
	st    *stream
	s     *session
	q     router.ResumeRequest
	until time.Time
	done  chan struct{} // closed when there is an outcome, unless nobody waits for it
	left  atomic.Bool   // the outcome is known, or nobody waits for it: whichever comes first

	// The outcome, before done is closed.
	bound Session
	at    router.Resumed
	err   error
	local bool // an adoption or an earlier request has brought the session to this node meanwhile
}

// resumeRecorded goes on with a session that is on record in the cluster: its node is gone, or the client has come
// to this one. Its results are those of resumeSession. A session that
// cannot be had now, for want of a majority, may be there all the same: a client that was told that there is none would
// give up what it keeps for it, so the stream is ended instead, and the client tries again, here or at another node.
func (st *stream) resumeRecorded(previd string, q router.ResumeRequest, say func(*session, []byte) []byte) (handled *uint32, answered bool) {
	q.Grant = st.grant.Grant
	c := &comeback{st: st, q: q, until: time.Now().Add(st.run.srv.resumeWait), done: make(chan struct{})}
	go c.run(previd)
	wait := time.NewTimer(time.Until(c.until))
	defer wait.Stop()
	select {
	case <-c.done:
	case <-wait.C:
		if c.left.CompareAndSwap(false, true) {
			st.notNow()
			return nil, true
		}
		<-c.done
	}
	switch {
	case c.local:
		return st.resumeSession(previd, q, say)
	case c.err == nil && st.run.stopping.Load(): // the end of this stream would be the session's
		c.leave(time.Time{}, false)
		st.notNow()
	case c.err == nil:
		c.begin(say)
	case isGone(c.err):
		st.run.srv.o.Logger.Debug("session_not_resumed", "user", st.user, "error", c.err)
		if c.at.Known {
			n := uint32(c.at.Handled - c.at.Base)
			handled = &n
		}
		return handled, false
	default:
		st.notNow()
	}
	return nil, true
}

// notNow ends the stream of a client whose session cannot be had now.
func (st *stream) notNow() {
	st.run.srv.counters.resumePut.Add(1)
	st.run.srv.admission.noteRefusal()
	st.end(stanza.StreamResourceConstraint, "the session cannot be resumed now; try again", nil)
}

// isGone reports whether the cluster knows that there is no such session.
func isGone(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.NotFound || code == fault.Conflict || code == fault.BadRequest
}

// run asks for the session until there is an answer. One that comes when nobody waits any more leaves
// the session here, where it waits for its client as if it had been here when the connection was lost.
func (c *comeback) run(previd string) {
	run := c.st.run
	ctx, cancel := context.WithTimeout(run.ctx, max(run.srv.o.Live.Duration(router.ResumeTimeout), run.srv.resumeWait))
	defer cancel()
	for {
		c.s = newSession(c.st)
		c.s.grant.Store(c.st.grant)
		c.s.sm = &management{id: previd, acked: c.q.Handled}
		c.q.Sink, c.q.Abandoned = c.s, c.left.Load
		c.bound, c.at, c.err = run.srv.o.Router.Resume(ctx, c.q)
		overtaken := fault.Is(c.err, fault.Gone) // only the client knows whether it still wants this connection
		if c.err == nil || isGone(c.err) || overtaken || c.left.Load() || ctx.Err() != nil || time.Now().Add(resumeRetry).After(c.until) {
			break
		}

		_ = pause.For(ctx, resumeRetry)
		if s, _, _ := run.resumable.find(previd); s != nil && !s.isOver() {
			c.local = true
			break
		}
	}
	switch {
	case c.left.CompareAndSwap(false, true):
		close(c.done)
	case c.err == nil:
		c.leave(time.Time{}, false)
	}
}

// settle makes the session what the record says. s.mu is held.
func (c *comeback) settle() {
	s := c.s
	s.run.srv.counters.sessions.Add(1)
	s.bound, s.full = c.bound, c.bound.JID()
	s.given, s.done, s.lasting, s.sm.base = c.at.Handled, max(s.done, c.at.Handled), max(s.lasting, c.at.Handled), c.at.Base
	s.sm.claims, s.sm.unseen = c.at.Claims, !c.at.Continuous
	s.run.resumable.add(s)
}

// begin goes on with the session on the client's stream.
func (c *comeback) begin(say func(*session, []byte) []byte) {
	st, s := c.st, c.s
	st.run.srv.counters.resumed.Add(1)
	st.displaced.Store(true)
	st.live(s, c.bound.JID().Resource)
	s.mu.Lock()
	defer s.mu.Unlock()
	c.settle()
	s.st = st
	s.welcome(st, say)
	early, text := s.cond, s.text
	s.kick()
	if early != "" {
		go st.end(early, text, nil)
	}
}

// leave keeps the session for its client, which has gone and will try again. A nonzero time replaces the timeout.
func (c *comeback) leave(until time.Time, silent bool) {
	s := c.s
	s.mu.Lock()
	c.settle()
	kept := !s.over && s.hibernate()
	if kept && !until.IsZero() {
		s.sm.until = until
		s.sm.silent = silent
	}
	s.mu.Unlock()

	if !kept || s.run.handedOver.Load() && !c.bound.Suspend() {
		s.end(false)
		return
	}
	s.recheckGrant()
}

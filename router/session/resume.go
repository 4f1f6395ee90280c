package session

import (
	"context"
	"errors"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router/frame"
	"muster/router/stanza"
)

// This file implements stream resumption (XEP-0198 section 5). A session with a persisted record survives the failure
// of its node. The client reconnects to any node and presents its resumption key. That node asks the user's home node
// to make it the record's new owner. This takeover is called a claim. The sequence numbers of the client's stanzas
// continue across it, so that the message log can detect stanzas that the client resends.

// ResumeRequest is a client's request to resume a recorded session.
type ResumeRequest struct {
	User              jid.JID // bare JID of the authenticated user
	ID                uint64
	Key               []byte
	Handled           uint32      // the client's XEP-0198 count of handled stanzas
	Received          time.Time   // when the client asked; repeating a request with the same time is the same claim
	After             int64       // Recorded.Requested at that time
	Abandoned         func() bool // reports whether the client has stopped waiting; may be nil
	Sink              Sink
	Transport, Remote string
}

// Resumed says how many stanzas the client sent before the resumption, so that their numbering can continue.
type Resumed struct {
	Base    uint64 // number of stanzas that the client sent before it enabled stream management (XEP-0198)
	Handled uint64 // sequence number of the last client stanza that was processed
	Claims  uint64 // the session's claim number from now on
	Known   bool   // true if the Handled field is valid even though Resume returned an error
}

// Lapsed is the error for a session that has a record but can no longer be resumed.
type Lapsed struct {
	Err     error
	Handled uint64 // number of client stanzas that the server processed, as counted by XEP-0198
}

// Error implements error.
func (l Lapsed) Error() string { return l.Err.Error() }

// Unwrap implements errors.Unwrap.
func (l Lapsed) Unwrap() error { return l.Err }

// Resume restores a session on this node from its persisted record, whichever node held it before.
func (t *Table) Resume(ctx context.Context, q ResumeRequest) (*Session, Resumed, error) {
	s := t.newSession(q.ID, q.User, q.Sink, q.Transport, q.Remote)
	s.resuming, s.preparing = &q, true
	s.view.partial.Store(true)
	bound := s.bound
	if existing := t.add(s); existing != nil {
		if existing.hasEnded() && !existing.Moved() && !existing.isResuming() { // a cancelled resumption may have left the record untouched
			return nil, Resumed{}, fault.New(fault.NotFound, "session.resume", q.User.String(), "the session is being ended and cannot be resumed; log in again")
		}
		return nil, Resumed{}, fault.New(fault.Unavailable, "session.resume", q.User.String(), "the session is being transferred between nodes")
	}
	current, err := s.completeHandover(ctx, q)
	if err != nil {
		t.remove(s)
		return nil, Resumed{}, err
	}
	s.restoreView(current, q.Handled)
	if err := s.attachFirst(ctx, bound, "session.resume"); err != nil {
		l, known := errors.AsType[Lapsed](err)
		return nil, Resumed{Handled: l.Handled, Known: known}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s, Resumed{Base: s.record.Base, Handled: s.settled, Claims: s.claims}, nil
}

func (s *Session) isResuming() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.resuming != nil
}

// resumed restores the session from its home node's reply, an encoded frame.Resumed.
func (s *Session) resumed(home Home, reply string, batch Batch) {
	got, err := frame.ParseResumed(reply)
	was := &got.State
	s.mu.Lock()
	if err != nil || s.state != attaching || s.bound == nil {
		s.mu.Unlock()
		return
	}
	s.state, s.home, s.resuming = attached, home, nil
	s.resource, s.full = was.Resource, s.user.WithResource(was.Resource)
	s.seq, s.settled, s.durable = was.Done, was.Done, was.Done
	s.record, s.claims = &Record{Key: got.Key, Base: got.Base, Timeout: got.Timeout}, was.Claims
	s.presence, s.published = was.Presence, was.Published
	s.positions.merge(was.Attrs[PositionsAttr])
	for k, v := range was.Attrs {
		if k == PositionsAttr || k == CopiesAttr || k == ledgerAttr {
			continue
		}
		_ = s.attrs.Set(k, v) // the previous node enforced the limits
		s.t.byService.update(s, k, v)
	}
	s.offered.Store(was.Offered)
	s.copies.Since, s.copies.Missing = time.Time{}, 0 // clear the starting point for resending lost carbon copies: the home node has received it and does the resending
	ended := s.ending != nil
	if ended {
		s.home.End(s.ending)
	} else if was.Presence == nil { // the home node may have newer attributes than the record; publish records them too
		s.recordChange(0)
	}
	s.mu.Unlock()
	if was.Presence != nil && !ended {
		s.publish(was.Published, was.Presence)
	} else {
		s.clearView()
	}
	for _, p := range was.Bounces {
		s.Deliver(p, batch)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bound != nil {
		s.bound <- nil
		s.bound = nil
	}
}

// SinceClaimFence is the cluster version from which records and presence rows are fenced by the claim number.
const SinceClaimFence = log.ClusterVersion(7)

// RepeatOnly replaces After in an abandoned request. It then completes its own claim, but makes none.
const RepeatOnly = -1

// Requested returns Received in Unix nanoseconds; 0 if it is unknown.
func (q *ResumeRequest) Requested() int64 {
	if q.Received.IsZero() {
		return 0
	}
	return q.Received.UnixNano()
}

// addTo makes an attach request ask for this resumption.
func (q *ResumeRequest) addTo(req *frame.Attach) {
	req.ResumeKey, req.Requested, req.After = q.Key, q.Requested(), q.After
	if q.Abandoned != nil && q.Abandoned() {
		req.After = RepeatOnly
	}
}

const resumedElsewhere = "the session was resumed elsewhere"

// Claims returns a session's claim number according to this node's replica of the message log.
func (t *Table) Claims(session uint64) uint64 {
	if t.Recorder == nil || t.ctx.Err() != nil { // the database may be closed
		return 0
	}
	return t.Recorder.Claims(session)
}

// Supersede drops a session that the message log shows under a later claim.
func (s *Session) Supersede() {
	s.markSuperseded(successorTimeout)
	s.Discard(stanza.StreamConflict, resumedElsewhere)
}

func (s *Session) markSuperseded(rowGrace time.Duration) {
	s.moved.Store(true)
	s.rowGrace.Store(int64(rowGrace))
}

// Moved reports whether the session continues at another node, or on another connection to this one.
func (s *Session) Moved() bool { return s.moved.Load() }

// Location returns the host:port at which the client should resume if this node fails (XEP-0198 section 5). It picks
// the user's home node. If this node is the home node, it picks the user's backup node. Pass true for the direct TLS
// port, and false for the STARTTLS port. The result is "" if the chosen node is down or has no such listener.
func (s *Session) Location(direct bool) string {
	home, _, _ := s.t.node.Locate(s.user)
	other := home.Node
	if other == s.t.self {
		other = home.Backup
	}
	n, ok := s.t.node.Member(other)
	if !ok || !n.Up || other == s.t.self {
		return ""
	}
	if direct {
		return n.Addrs[cluster.DirectListener]
	}
	return n.Addrs[cluster.ClientListener]
}

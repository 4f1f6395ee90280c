package session

import (
	"bytes"
	"context"
	"maps"
	"time"

	"muster/internal/jid"
	"muster/router/frame"
	"muster/router/stanza"
)

// Recorder persists the state that other nodes need to resume this node's sessions.
type Recorder interface {
	// Record persists a session's state, replacing its earlier record. It keeps s.Attrs, and never blocks.
	Record(s Recorded)
	// Confirm persists how many of a client's stanzas have been processed, and then calls the done callback on
	// another goroutine. It never blocks.
	Confirm(p Progress, done func())
	// Flush waits until all earlier Record and Confirm calls are committed. It also waits until this node has applied
	// every log entry that was committed before Flush was called.
	Flush(ctx context.Context) error
	// Lookup returns a session's record from this node's replica of the state.
	Lookup(session uint64) (Recorded, bool)
	// Forget deletes a session's record, unless the session has a later claim number. It never blocks.
	Forget(session, claims uint64)
	// Has reports whether that replica has a session's record.
	Has(session uint64) bool
	// Claims returns a session's claim number from that replica, also for a while after the session has ended.
	Claims(session uint64) uint64
}

// Record holds the parameters for resuming a session at another node.
type Record struct {
	Key     []byte        // secret required to resume the session
	Base    uint64        // number of stanzas that the client sent before it enabled stream management (XEP-0198)
	Timeout time.Duration // how long a disconnected client has to resume
	Grant   Grant         // for writing; see Grant.Revokes
}

// Recorded is a session record: the persisted state of a resumable session.
type Recorded struct {
	Record
	ID          uint64
	User        jid.JID // the user's bare JID
	Resource    string
	Node        uint32
	Incarnation uint64
	Claims      uint64 // number of times the session was resumed at another node
	Published   uint64
	Presence    *stanza.Packet // the session's current presence; nil if unavailable
	Attrs       map[string]string
	Handled     uint64           // sequence number of the last client stanza that was processed
	Offered     uint64           // number of the last persisted message that reached the client or predates its login; write 0 to keep the stored value
	Requested   int64            // for reading: the time of the latest resumption request, in Unix nanoseconds; 0: none is known
	Began       uint64           // for writing: the message number at which the session became resumable; 0: unknown
	Urgent      bool             // for writing: as in Progress
	FirstQueued uint64           // number of the first message in the user's offline queue; 0: the queue is empty
	Bounces     []*stanza.Packet // error replies to processed stanzas that the client has not acknowledged
}

// Holds reports whether the record has the presence and the attributes with which a session continues.
func (r *Recorded) Holds(state *frame.Attach) bool {
	for _, attrs := range []map[string]string{r.Attrs, state.Attrs} {
		for key := range attrs {
			if !describesClient(key) && r.Attrs[key] != state.Attrs[key] {
				return false
			}
		}
	}

	was, now := r.Presence, state.Presence
	same := was == now || was != nil && now != nil && bytes.Equal(was.AppendTo(nil), now.AppendTo(nil))
	return same && r.Published == state.Published
}

// Progress reports how many stanzas from a resumable session's client have been processed.
type Progress struct {
	Session, Claims uint64
	Handled         uint64           // sequence number of the last processed client stanza; 0 keeps the stored value; applies only to the resumption numbered in Claims
	Bounces         []*stanza.Packet // error replies that the client has not acknowledged
	Urgent          bool             // the write must not wait for the next tick (package deferred)
}

// Record makes the session resumable at other nodes. From then on, its state is persisted in a session record.
func (s *Session) Record(rec Record) {
	s.mu.Lock()
	if s.record == nil {
		s.positions = nil // from now on, only acknowledged presence counts
	}
	s.record = &rec
	last := s.t.node.LastStored()
	s.began = last
	s.recordChange(last)
	s.mu.Unlock()
	if s.lingers() {
		s.t.presenceStore.Linger(s.user, s.full.Resource, s.id)
		s.beginCopy()
	}
}

// Renew rewrites the records after this node has rejoined the cluster. Those of an ended incarnation would expire.
func (t *Table) Renew() {
	for _, s := range t.All() {
		s.mu.Lock()
		if s.record != nil {
			s.recordLater()
		}
		s.mu.Unlock()
	}
}

// lingers reports whether the session can be resumed at another node. If this node fails, the presence of such a
// session "lingers": contacts still see it as online for a grace period.
func (s *Session) lingers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.record != nil && s.t.Recorder != nil
}

// writeRecord persists the session's current state, so that another node can resume the session.
//
// For the first write, pass the number of the last message persisted before the login; it is stored as
// Recorded.Offered. For later writes, pass 0 to keep the stored number. The caller must hold the s.mu mutex.
func (s *Session) writeRecord(before uint64) {
	if s.record == nil || s.t.Recorder == nil || s.isOver() {
		return
	}
	s.unrecorded = false

	rec := s.recorded(before)
	rec.Urgent = !s.deferral.recorded // without a record, no other node can resume the session
	s.deferral.recorded = true
	s.t.Recorder.Record(rec)
}

// recorded returns the session's whole state. The Recorder makes a record that is too large impossible to resume.
func (s *Session) recorded(before uint64) Recorded {
	rec := Recorded{Record: *s.record, ID: s.id, User: s.user, Resource: s.full.Resource, Node: s.t.self, Incarnation: s.t.node.Incarnation(),
		Claims: s.claims, Published: s.published, Presence: s.presence, Attrs: make(map[string]string, len(s.attrs.m)+2), Offered: before, Began: s.began}
	maps.Copy(rec.Attrs, s.attrs.m)
	if len(s.positions) > 0 {
		rec.Attrs[PositionsAttr] = s.positions.encode()
	}
	rec.Attrs[grantAttr] = rec.Grant.attr()
	return rec
}

// Confirm persists that the client's stanzas up to sequence number n are processed, so that they can be acknowledged to
// the client. Counter.Handled is called after the commit. The write is deferred unless it is urgent, or the client seems
// to wait for it. Confirm never blocks, and takes no lock of the session.
func (s *Session) Confirm(n uint64, urgent bool) {
	changes := s.forwarding.changes.Load()
	urgent = urgent || s.deferral.awaited.Load() != 0
	if rec := s.t.Recorder; rec != nil {
		s.bounces.confirm(rec, Progress{Session: s.id, Claims: s.claims, Handled: n, Urgent: urgent}, func() { s.confirmed(n, changes) })
		return
	}
	go s.confirmed(n, changes)
}

func (s *Session) confirmed(n, changes uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.t.Claims(s.id) > s.claims { // the log may have ignored the count
		return
	}
	s.durable = max(s.durable, n)
	s.deferral.confirmed = time.Now()
	s.endAwaited()
	s.notifyHandled()
	s.stateRecorded(changes)
}

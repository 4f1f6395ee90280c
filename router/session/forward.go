package session

import (
	"sync/atomic"
	"time"

	"muster/router/stanza"
)

// A stored message raises the session's handled count in the log, and the count covers all earlier stanzas. The home node
// stores the message, but this node writes the session record. So a message is forwarded only when the record has the
// presence and the attributes that earlier stanzas set (DESIGN.md, Resumption).

// recordTimeout limits that wait, so that the message still gets its error if the log accepts no writes.
const recordTimeout = 5 * time.Second

// forwarding is the progress of a session's input to its home node. Session.mu guards it, except for changes.
type forwarding struct {
	last      uint64        // sequence number of the last stanza that the current home node was given
	lastOther uint64        // the same for presence and IQ stanzas, which can change the session's state
	changes   atomic.Uint64 // number of state changes that were passed to the Recorder
	recorded  uint64        // how many of them are committed, or have timed out
	waiting   uint64        // sequence number of the last message that waited for the record
	needed    uint64        // the value of changes that it needs
}

// forward gives the home node the stanzas that it lacks. It returns true if the user's actor must be started. The caller
// must hold the s.mu mutex.
func (s *Session) forward() (idle bool) {
	f := &s.forwarding
	if s.state != attached || s.custody() == suspended && s.ending == nil { // the results could no longer be recorded
		return false
	}
	defer s.hurryIfAwaited()

	unsent := min(s.seq-f.last, uint64(len(s.inflight)))
	for _, in := range s.inflight[len(s.inflight)-int(unsent):] {
		switch {
		case in.p == nil:
		case in.p.Kind != stanza.KindMessage:
			f.lastOther = in.seq
		case s.awaitsRecord(in.seq):
			return idle
		}
		f.last = in.seq
		if in.report {
			s.deferral.lastReport = in.seq
		}
		idle = s.home.Input(in.seq, in.p) || idle
	}
	return idle
}

// forwardAndStart is forward for callers that must not run the user's actor themselves.
func (s *Session) forwardAndStart() {
	if s.forward() {
		s.home.Start()
	}
}

// awaitsRecord reports whether the next message must wait. If necessary, it requests the commit that ends the wait.
func (s *Session) awaitsRecord(seq uint64) bool {
	f := &s.forwarding
	switch changes := f.changes.Load(); {
	case s.record == nil || s.t.Recorder == nil || s.ending != nil:
		return false
	case f.lastOther > s.settled:
		return true
	case f.recorded >= changes || s.t.node.IsIsolated():
		return false
	case f.waiting != seq:
		f.waiting, f.needed = seq, changes
		s.Confirm(s.settled, true)
		time.AfterFunc(recordTimeout, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.stateRecorded(changes)
		})
	}
	return f.recorded < f.needed
}

// recordChange persists a change of the session's state. The caller must hold the s.mu mutex.
func (s *Session) recordChange(before uint64) {
	s.writeRecord(before)
	s.forwarding.changes.Add(1)
}

// stateRecorded ends the wait for so many state changes. The caller must hold the s.mu mutex.
func (s *Session) stateRecorded(changes uint64) {
	s.forwarding.recorded = max(s.forwarding.recorded, changes)
	if s.t.ctx.Err() == nil {
		s.forwardAndStart()
	}
}

package session

import (
	"slices"
	"sync/atomic"
	"time"

	"muster/router/stanza"
)

// The home node defers the write of a client's report (stanza.Packet.IsReport), and this node that of the session's
// record and counts. This file finds out when the client waits for them after all.

const (
	maxDeferred = 3 // unprocessed stanzas; each report can take a tick, so more are hurried
	// A client that sends a stanza this soon after its last one was confirmed has probably waited for that.
	waitingWithin = 50 * time.Millisecond
)

// deferral is guarded by Session.mu, except for awaited.
type deferral struct {
	lastReport uint64        // sequence number of the latest report that the home node was given
	hurried    uint64        // the value of lastReport at the latest request to hurry
	confirmed  time.Time     // when a report or a count was last committed
	awaited    atomic.Uint64 // sequence number of the latest stanza that the client waits for; 0 once its count is committed
	recorded   bool          // this node has asked for a write of the session's record
}

// noteArrival is called for each of the client's stanzas. The caller must hold the s.mu mutex.
func (s *Session) noteArrival() {
	if time.Since(s.deferral.confirmed) < waitingWithin {
		s.deferral.awaited.Store(s.seq)
	}
}

// noteSettled is called for each processed stanza. The caller must hold the s.mu mutex.
func (s *Session) noteSettled(in numbered) {
	switch d := &s.deferral; {
	case in.report:
		d.confirmed = time.Now()
	case in.p != nil && in.p.Kind == stanza.KindMessage && in.p.Has(stanza.NSClient, "body"):
		d.awaited.Store(max(d.awaited.Load(), in.seq))
	}
}

// endAwaited is called when s.durable may have risen. The caller must hold the s.mu mutex.
func (s *Session) endAwaited() {
	if s.deferral.awaited.Load() <= s.durable {
		s.deferral.awaited.Store(0)
	}
}

// hurryAll makes the writes for all input so far urgent. The caller must hold the s.mu mutex.
func (s *Session) hurryAll() {
	s.deferral.awaited.Store(s.seq)
	s.hurry()
}

// hurryIfAwaited hurries the reports if anything else waits behind them. The caller must hold the s.mu mutex.
func (s *Session) hurryIfAwaited() {
	d := &s.deferral
	if d.lastReport <= max(d.hurried, s.settled) {
		return
	}

	first := slices.IndexFunc(s.inflight, func(in numbered) bool { return in.report })
	behind := s.inflight[max(first, 0):]
	if d.awaited.Load() > s.settled || len(behind) > maxDeferred || slices.ContainsFunc(behind, func(in numbered) bool { return !in.report }) {
		s.hurry()
	}
}

// hurry asks the home node to write the client's reports at once. The caller must hold the s.mu mutex.
func (s *Session) hurry() {
	if d := &s.deferral; d.lastReport > max(d.hurried, s.settled) && s.state == attached {
		d.hurried = d.lastReport
		s.promoteAttach()
	}
}

// mustNotRepeat reports whether a stanza is recorded as handled at once, because doing it again after a crash could undo
// what others have done since: a join, a leave, a subscription stanza, or an IQ set that is no report or archive query.
func mustNotRepeat(in numbered) bool {
	p := in.p
	switch {
	case repeatable(p) || in.report:
		return false
	case p.Kind == stanza.KindPresence:
		return p.Type != "" || p.Has(stanza.NSMUC, "x")
	}
	return !p.Has(stanza.NSMAM, "query")
}

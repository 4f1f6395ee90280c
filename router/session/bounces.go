package session

import (
	"slices"
	"sync"

	"muster/router/frame"
	"muster/router/stanza"
)

// A bounce is an error reply to a client's message. The server acknowledges the failed message like any other
// (XEP-0198), so the client will not resend it. The error must therefore reach the client even if this node fails.
//
// Whenever a resumable session records in the message log that more stanzas were handled, the same entry stores its
// unacknowledged bounces. They are delivered again when the client resumes (XEP-0198 section 5).

// Bounces holds the error replies to a session's messages that its client has not acknowledged, oldest first.
type Bounces struct {
	mu sync.Mutex
	ps []*stanza.Packet
}

func sameBounce(a, b *stanza.Packet) bool { return a.ID == b.ID && a.From == b.From }

// Add remembers an error reply, unless it is already listed. If the list is full (frame.MaxBounces), the oldest reply
// is dropped.
func (rs *Bounces) Add(p *stanza.Packet) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if slices.ContainsFunc(rs.ps, func(have *stanza.Packet) bool { return sameBounce(have, p) }) {
		return
	}
	if len(rs.ps) == frame.MaxBounces {
		rs.ps = slices.Delete(rs.ps, 0, 1)
	}
	rs.ps = append(rs.ps, p)
}

// Remove deletes a bounce from the list and reports whether it was listed.
func (rs *Bounces) Remove(p *stanza.Packet) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	n := len(rs.ps)
	rs.ps = slices.DeleteFunc(rs.ps, func(have *stanza.Packet) bool { return sameBounce(have, p) })
	return len(rs.ps) < n
}

// Set replaces the list of bounces with a copy of ps.
func (rs *Bounces) Set(ps []*stanza.Packet) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.ps = slices.Clone(ps)
}

// List returns a copy of the list of bounces.
func (rs *Bounces) List() []*stanza.Packet {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return slices.Clone(rs.ps)
}

// confirm persists p with the current list. The lock keeps an older list from being written after a newer one.
func (rs *Bounces) confirm(rec Recorder, p Progress, done func()) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	p.Bounces = slices.Clone(rs.ps)
	rec.Confirm(p, done)
}

// bounceConfirmed stops tracking an error reply that the client has acknowledged, both here and at the home node. It
// returns false if the reply was not being tracked.
func (s *Session) bounceConfirmed(p *stanza.Packet) bool {
	if !s.bounces.Remove(p) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == attached { // Without a home node there is nobody to notify. The next attach request will carry the updated list.
		s.home.Confirmed(p)
	}
	return true
}

// bounced delivers the error reply to the client's message it.N, and makes sure that no home node gets that message again.
//
// A late reply is dropped, and the next home node processes the message again. An actor on this node does not wait for
// its reply to arrive. It may have stored later messages, so its late reply counts until the message is replayed.
func (s *Session) bounced(from Home, has updateLevel, it *frame.Item, batch Batch) {
	awaited := it.M != 0
	s.mu.Lock()
	i := slices.IndexFunc(s.inflight, func(in numbered) bool { return in.seq == it.N && in.p != nil })
	valid := has == current || i >= 0 && s.state != attached && (has == finishing || !awaited)
	if valid && i >= 0 {
		s.inflight[i].p, s.inflight[i].bounced = nil, true
	}
	s.mu.Unlock()
	if valid {
		s.Deliver(it.Packet, batch)
	}
	if awaited && has == current {
		s.mu.Lock()
		defer s.mu.Unlock()
		from.Bounced()
	}
}

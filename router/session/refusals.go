package session

import (
	"slices"
	"sync"

	"muster/router/frame"
	"muster/router/stanza"
)

// Refusals. A message that is refused counts as handled, as one that is kept
// does, so its error must reach the client whatever becomes of this node: what
// is written to the message log of a session on record, and counts inputs as
// handled, carries the errors that the client has not confirmed. It gets them
// again where it resumes (XEP-0198 section 5).

// Refusals are the errors for a session's messages that its client is not known to have, the oldest first.
type Refusals struct {
	mu sync.Mutex
	ps []*stanza.Packet
}

func sameRefusal(a, b *stanza.Packet) bool { return a.ID == b.ID && a.From == b.From }

// Add adds an error that is not there yet.
func (rs *Refusals) Add(p *stanza.Packet) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if slices.ContainsFunc(rs.ps, func(have *stanza.Packet) bool { return sameRefusal(have, p) }) {
		return
	}
	if len(rs.ps) == frame.MaxRefusals {
		rs.ps = slices.Delete(rs.ps, 0, 1)
	}
	rs.ps = append(rs.ps, p)
}

// Remove removes an error; false if it is not there.
func (rs *Refusals) Remove(p *stanza.Packet) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	n := len(rs.ps)
	rs.ps = slices.DeleteFunc(rs.ps, func(have *stanza.Packet) bool { return sameRefusal(have, p) })
	return len(rs.ps) < n
}

// Set replaces all errors.
func (rs *Refusals) Set(ps []*stanza.Packet) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.ps = slices.Clone(ps)
}

// List returns a copy of the errors.
func (rs *Refusals) List() []*stanza.Packet {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return slices.Clone(rs.ps)
}

// refusalConfirmed notes that the client has an error, here and at the home; false if that was known.
func (s *Session) refusalConfirmed(p *stanza.Packet) bool {
	if !s.refusals.Remove(p) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == attached { // else the next attach request lists the rest
		s.home.Confirmed(p)
	}
	return true
}

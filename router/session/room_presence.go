package session

import (
	"slices"
	"strings"

	"muster/internal/jid"
	"muster/router/stanza"
)

// A MUC room numbers its presence changes. A session's presence position is the number up to which its client has them
// all, so that the room resends only later ones (router/DESIGN.md, "Room presence").

// PresenceKey returns the key of a room's presence position in PositionsAttr. No bare JID ends with a slash.
func PresenceKey(room string) string { return room + "/" }

// followStep applies a room presence's Step. It returns the stanza to deliver, which keeps its Step only if no earlier
// change is missing, or nil for a repeated change that the client has. The caller must hold the s.out mutex.
func (s *Session) followStep(p *stanza.Packet) *stanza.Packet {
	h, step := s.cursorOf(p.From.Bare()), p.Stamp.Step
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.presence == 0 {
		h.presence = s.positions[h.presenceKey]
	}
	switch {
	case step.From > h.presence:
		stamp := *p.Stamp
		stamp.Step = stanza.Step{}
		p = p.Clone()
		p.Stamp = &stamp
		return p
	case step.From == step.To:
		return nil
	case step.From == 0 || step.To > h.presence:
		h.presence = step.To
	}
	if s.record == nil && h.member { // its queue lasts as long as the session
		s.positions.raise(h.presenceKey, h.presence)
	}
	return p
}

// confirmPresence raises the presence positions over acknowledged stanzas. The keeper gets them with its next update,
// and the session record with its next write.
func (s *Session) confirmPresence(ps []*stanza.Packet) {
	var rooms []jid.JID
	for _, p := range slices.Backward(ps) {
		if n := p.PresencePosition(); n != 0 && !slices.Contains(rooms, p.From.Bare()) {
			rooms = append(rooms, p.From.Bare())
			s.advancePresence(p.From.Bare().String(), n)
		}
	}
}

func (s *Session) advancePresence(room string, n uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.attrs.m[ServiceAttr+room] == "" || !s.positions.raise(PresenceKey(room), n) {
		return
	}

	s.unrecorded = true
	s.acksUnreported = true
}

// maxReportBytes keeps an update within a frame. A session with more positions has no resumable record either.
const maxReportBytes = 64 << 10

// reportAcks returns the acknowledged carbon copies and the presence positions, for the session's keeper. If it has the
// positions, and its copy is not being replaced as a whole, they are empty.
func (s *Session) reportAcks(whole bool) (Copies, string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !whole && !s.acksUnreported {
		return s.copiesAcked, ""
	}
	s.acksUnreported = false

	var report positions
	for key, n := range s.positions {
		if strings.HasSuffix(key, PresenceKey("")) {
			report.raise(key, n)
		}
	}
	if encoded := report.encode(); len(encoded) <= maxReportBytes {
		return s.copiesAcked, encoded
	}
	return s.copiesAcked, ""
}

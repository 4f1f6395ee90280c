package session

import (
	"slices"
	"time"

	"muster/router/stanza"
)

// Dated returns the stanzas of an outbound queue, with delay stamps on the messages that have waited. queued says when
// each was queued; it is zero or missing for a stanza that needs no stamp. A stored message gets the time of the log.
// Dated takes no lock of the session.
func (s *Session) Dated(queue []*stanza.Packet, queued []time.Time) []*stanza.Packet {
	all := slices.Clone(queue)
	for i, at := range queued[:min(len(queued), len(all))] {
		if at.IsZero() {
			continue
		}

		if stored, ok := s.storedAt(all[i]); ok {
			at = stored
		}
		all[i] = all[i].IfLate(s.user.Domain, at)
	}
	return all
}

// storedAt returns the time of a message, a carbon copy's original or a room's message, if this node's log has it.
func (s *Session) storedAt(p *stanza.Packet) (time.Time, bool) {
	t, n := s.t, p.Number
	switch {
	case n != 0:
	case p.From == s.user && t.CopyNumber != nil:
		n, _ = t.CopyNumber(p)
	case p.Type == stanza.TypeGroupchat && t.ServiceOrder != nil:
		n = t.ServiceOrder.Number(p)
	}

	if n == 0 || t.StoredAt == nil || t.ctx.Err() != nil { // the database may be closed
		return time.Time{}, false
	}
	return t.StoredAt(n)
}

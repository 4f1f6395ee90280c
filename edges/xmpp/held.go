package xmpp

import (
	"bytes"
	"hash/maphash"
	"slices"

	"muster/internal/jid"
	"muster/router/stanza"
)

// heldQueue holds stanzas for a client that is inactive, disconnected or behind in reading. They have no XEP-0198
// number yet, so a sender's presence or chat state can replace the previous one.
type heldQueue struct {
	slots  []*stanza.Packet // in order; nil: replaced
	count  int
	latest map[uint64]int // heldKey → slot that a later stanza may replace
}

var heldSeed = maphash.MakeSeed()

// heldKey is a hash, to save memory. A collision only prevents a replacement.
func heldKey(kind stanza.Kind, p *stanza.Packet) uint64 {
	return maphash.Comparable(heldSeed, [2]jid.JID{p.From, p.To}) + uint64(kind)
}

// add appends a stanza, and returns the one that it replaces, if any.
func (h *heldQueue) add(p *stanza.Packet) (replaced *stanza.Packet) {
	if len(h.slots) > 2*h.count {
		for _, q := range h.take() {
			h.put(q)
		}
	}
	if i, ok := h.latest[heldKey(p.Kind, p)]; ok && holdable(p) && obsolete(h.slots[i], p) {
		replaced, h.slots[i] = h.slots[i], nil
		h.count--
	}
	h.put(p)
	return replaced
}

func (h *heldQueue) put(p *stanza.Packet) {
	if h.latest == nil {
		h.latest = map[uint64]int{}
	}
	if holdable(p) {
		h.latest[heldKey(p.Kind, p)] = len(h.slots)
	} else { // clients identify the author of a MUC message by the preceding presence
		delete(h.latest, heldKey(stanza.KindPresence, p))
	}
	h.slots = append(h.slots, p)
	h.count++
}

// all returns the stanzas in order.
func (h *heldQueue) all() []*stanza.Packet {
	return slices.DeleteFunc(slices.Clone(h.slots), func(p *stanza.Packet) bool { return p == nil })
}

// take empties the queue.
func (h *heldQueue) take() []*stanza.Packet {
	all := h.all()
	*h = heldQueue{}
	return all
}

// obsolete reports whether p makes the earlier stanza q unnecessary. MUC presence with a status code reports an event,
// such as a kick, and is always delivered. So is the last presence of a nickname's previous holder.
func obsolete(q, p *stanza.Packet) bool {
	if q.Kind != p.Kind || q.From != p.From || q.To != p.To {
		return false
	}
	if p.Kind == stanza.KindMessage {
		return q.Type == p.Type
	}
	return !bytes.Contains(childXML(q, stanza.NSMUCUser), []byte("<status")) &&
		bytes.Equal(childXML(q, stanza.NSOccupantID), childXML(p, stanza.NSOccupantID))
}

func childXML(p *stanza.Packet, space string) []byte {
	ch, _ := p.Child(space, "")
	return p.Inner[ch.Start:ch.End]
}

// isAvailability reports whether a stanza is available or unavailable presence.
func isAvailability(p *stanza.Packet) bool { return p.Kind == stanza.KindPresence && holdable(p) }

// presenceShare is the part of a queue that available and unavailable presence takes.
type presenceShare struct{ stanzas, bytes int }

// add counts a stanza n times; n is 1 or -1.
func (u *presenceShare) add(p *stanza.Packet, n int) {
	if isAvailability(p) {
		u.stanzas, u.bytes = u.stanzas+n, u.bytes+n*p.Size()
	}
}

// measurePresence initializes s.presence. s.mu is held.
func (s *session) measurePresence() {
	s.presence = presenceShare{}
	for _, p := range append(s.held.all(), s.sm.unacked...) {
		s.presence.add(p, 1)
	}
}

// hibernating reports whether the session awaits resumption. s.mu is held.
func (s *session) hibernating() bool { return s.st == nil && s.bound != nil && s.sm != nil }

// backlogged reports whether the connection is behind with writing. s.mu is held.
func (s *session) backlogged() bool { return len(s.pending) >= maxHeld && s.st != nil && s.st.writing }

// holds reports whether a stanza goes to the held queue. s.mu is held.
func (s *session) holds(p *stanza.Packet) bool {
	if s.hibernating() {
		return holdable(p) || s.held.count > 0
	}
	return s.quiet && holdable(p) || s.backlogged() && isAvailability(p) && p.Has(stanza.NSMUCUser, "")
}

// hold adds a stanza to the held queue. s.mu is held.
func (s *session) hold(p *stanza.Packet) {
	if q := s.held.add(p); q != nil {
		s.bytes -= q.Size()
		s.presence.add(q, -1)
	}
	s.bytes += p.Size()
	s.presence.add(p, 1)
	if s.held.count >= maxHeld && s.st != nil && !s.backlogged() {
		s.releaseHeld()
		s.kick()
	}
}

// releaseHeld moves the held stanzas to the outbound queue, in order. s.mu is held.
func (s *session) releaseHeld() {
	if s.held.count == 0 {
		return
	}
	for _, p := range s.held.take() {
		s.bytes -= p.Size()
		s.push(p)
	}
}

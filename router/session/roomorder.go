package session

import (
	"context"
	"sync"
	"time"

	"muster/internal/jid"
	"muster/router/stanza"
)

// What clients hear of a place: its kept messages, in the order of the message
// log, each once. They come to a session by way of the user's home, and what was
// under way when a node died comes again from elsewhere, or not at all. So the
// last step decides: the session's own node knows what its client was sent.

// PlaceOrder puts the kept messages of places in order.
type PlaceOrder interface {
	// Number returns the place of a message in the order of the log; 0: it is none that has one.
	Number(p *stanza.Packet) uint64
	// Follow says what a client gets that was sent the place's messages up to one position, and now gets p, whose number is
	// n: those that it lacks before, and whether p itself is due. up is its position then. gap reports that
	// the client lacks messages, even if this node's log has none of them yet. It is called with
	// the session locked: it may read the logs and the session's marks, and nothing else.
	Follow(s *Session, sent Position, n uint64, p *stanza.Packet) (before []*stanza.Packet, due, gap bool, up Position)
}

// Position is the last message of a place that a client was sent.
type Position struct {
	Number  uint64 // 0: none
	History bool   // it was part of the discussion history on join
}

// heard is what a client has of a place: numbers of kept messages.
type heard struct {
	place     jid.JID
	name      string // place as text
	sent      Position
	confirmed uint64 // by stream management

	member      bool         // the session has the place's mark; false: not checked yet
	own, others stanza.Order // of the latest self-presence, and of the latest presence of any occupant

	// Messages that wait until this node's log can say what was before them: the first, and the latest. It has those between.
	first, latest *stanza.Packet
}

// maxHeard bounds the places of which a session remembers the last message.
const maxHeard = 1024

// inOrder says what the client gets in place of p. The caller holds out.
func (s *Session) inOrder(p *stanza.Packet) (before []*stanza.Packet, due bool) {
	if p.Stamp != nil && !s.current(p) {
		return nil, false
	}
	o := s.t.Places
	if o == nil || p.Kind != stanza.KindMessage || p.Type != stanza.TypeGroupchat {
		return nil, true
	}
	n := o.Number(p)
	if n == 0 {
		return nil, true
	}
	h := s.heardOf(p.From.Bare())
	before, due, gap, up := o.Follow(s, h.sent, n, p)
	switch {
	case h.first != nil && up.Number > o.Number(h.first):
		if n > o.Number(h.latest) {
			h.latest = p
		}
		return nil, false
	case !gap && h.first == nil || up == h.sent:
	case s.t.node.LastStored() >= n:
		before, due, _, up = o.Follow(s, h.sent, n, p) // the log may have come that far only now
	default: // the client lacks some, and may lack more than the log has here
		if h.first == nil {
			h.first, h.latest = p, p
			s.awaitLog(h)
		}
		return nil, false
	}
	h.sent = up
	return before, due
}

// logEvery is the time between two looks whether the log has a message that waits for it.
const logEvery = 20 * time.Millisecond

// awaitLog gives the client the messages of a place that wait, when this node's log has them. The caller holds out.
func (s *Session) awaitLog(h *heard) {
	p := h.first
	time.AfterFunc(logEvery, func() { s.t.node.Guard("heard", func() { s.giveWaiting(h, p) }) })
}

// giveWaiting gives the client p, the first message that waits, if the log has it by now. Then the latest one is the first.
func (s *Session) giveWaiting(h *heard, p *stanza.Packet) {
	s.out.Lock()
	over := s.closed || s.t.ctx.Err() != nil || s.heardAt[h.place] != h
	s.out.Unlock()
	if over {
		return
	}
	there := s.t.node.LastStored() >= s.t.Places.Number(p)
	if there {
		s.Deliver(p, nil)
	}
	s.out.Lock()
	defer s.out.Unlock()
	switch {
	case there && h.latest == p:
		h.first, h.latest = nil, nil
		return
	case there:
		h.first = h.latest
	}
	s.awaitLog(h)
}

// heardOf returns what the client has of a place, to be changed. The caller holds out.
func (s *Session) heardOf(place jid.JID) *heard {
	if h := s.heardLast; h != nil && h.place == place {
		return h
	}
	h := s.heardAt[place]
	if h == nil {
		if s.heardAt == nil || len(s.heardAt) >= maxHeard {
			s.heardAt = map[jid.JID]*heard{}
		}
		h = &heard{place: place, name: place.String()}
		s.heardAt[place] = h
	}
	s.heardLast = h
	return h
}

// forgetPlace drops what the client has of a place that it left.
func (s *Session) forgetPlace(name string) {
	place, err := jid.Parse(name)
	if err != nil {
		return
	}
	s.out.Lock()
	defer s.out.Unlock()
	delete(s.heardAt, place)
	s.heardLast = nil
}

// confirmed gathers what clients that can resume their sessions confirmed of the
// messages of places, so that a place need not repeat it when they do.
type confirmed struct {
	mu sync.Mutex
	m  map[jid.JID]map[jid.JID]uint64 // place → session → number of the last message
}

// confirmEvery is the time between two reports to the places.
const confirmEvery = 500 * time.Millisecond

// noteConfirmed notes what the client has of the messages of places.
func (s *Session) noteConfirmed(ps []*stanza.Packet) {
	o := s.t.Places
	if o == nil {
		return
	}
	for _, p := range ps {
		s.confirmRemoval(p)
		if p.Kind != stanza.KindMessage || p.Type != stanza.TypeGroupchat {
			continue
		}
		n, place := o.Number(p), p.From.Bare()
		if n == 0 {
			continue
		}
		s.out.Lock()
		h := s.heardOf(place)
		h.confirmed = max(h.confirmed, n)
		s.out.Unlock()
		s.advancePosition(h.name, n)
		s.t.Heard(place, s.full, n)
	}
}

// Heard notes that an occupant has the messages of a place up to number n.
func (t *Table) Heard(place, by jid.JID, n uint64) {
	c := &t.confirmed
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.m == nil {
		c.m = map[jid.JID]map[jid.JID]uint64{}
		time.AfterFunc(confirmEvery, t.tellConfirmed)
	}
	if c.m[place] == nil {
		c.m[place] = map[jid.JID]uint64{}
	}
	c.m[place][by] = max(c.m[place][by], n)
}

func (t *Table) tellConfirmed() {
	t.confirmed.mu.Lock()
	all := t.confirmed.m
	t.confirmed.m = nil
	t.confirmed.mu.Unlock()
	for place, last := range all {
		t.tellHeard(place, last)
	}
}

func (t *Table) tellHeard(place jid.JID, last map[jid.JID]uint64) {
	for _, fn := range t.OnHeard {
		t.node.Guard("heard", func() { fn(place, last) })
	}
}

// tellPlaces reports at once what the session's client has confirmed: it goes on elsewhere, and
// what it has must not come again. It returns when the places know, or ctx ends.
func (s *Session) tellPlaces(ctx context.Context) {
	s.out.Lock()
	all := make(map[jid.JID]uint64, len(s.heardAt))
	for place, h := range s.heardAt {
		if h.confirmed != 0 {
			all[place] = h.confirmed
		}
	}
	s.out.Unlock()
	if len(all) == 0 {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		var wg sync.WaitGroup
		for place, n := range all {
			wg.Go(func() { s.t.tellHeard(place, map[jid.JID]uint64{s.full: n}) })
		}
		wg.Wait()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

package session

import (
	"time"

	"muster/internal/jid"
	"muster/router/stanza"
)

// A sender's first presence reaches the client only once the view's copy lists that sender (view_copy.go). Later
// stanzas wait behind it, so that their order holds.

const (
	overtakeAfter = time.Second // if the keeper has not answered by then, only the new senders' presence goes on waiting
	maxGated      = 50_000      // stanzas; the default limit of a client's outbound queue
)

// gate holds the stanzas that wait for the keeper. Session.out guards it.
type gate struct {
	added, stored uint64 // how many senders were added to the copy, and how many of them the keeper has confirmed
	written       uint64 // the value of added at the previous stanza
	waiting       []gated
	timer         *time.Timer
	blocked       map[jid.JID]bool // after overtakeAfter: the bare JIDs whose presence waits; nil before
}

type gated struct {
	p     *stanza.Packet
	needs uint64 // the value of stored that releases it
	first bool   // it added its sender
}

func (g *gate) stanzas() (all []*stanza.Packet) {
	for _, w := range g.waiting {
		all = append(all, w.p)
	}
	return all
}

// hold queues a stanza, and returns false if it need not wait.
func (g *gate) hold(w gated) bool {
	if g.blocked != nil {
		sender := w.p.From.Bare()
		if w.p.Kind != stanza.KindPresence || !w.first && !g.blocked[sender] {
			return false
		}
		g.blocked[sender] = true
	}

	g.waiting = append(g.waiting, w)
	return true
}

// awaitsCopy reports whether a stanza was queued to wait for the keeper. The caller must hold the s.out mutex.
func (s *Session) awaitsCopy(p *stanza.Packet) bool {
	g := &s.gate
	if g.stored == g.added {
		return false
	}

	if g.timer == nil {
		g.timer = time.AfterFunc(overtakeAfter, func() {
			s.out.Lock()
			defer s.out.Unlock()
			s.overtake()
		})
	}
	w := gated{p, g.added, g.added > g.written}
	g.written = g.added
	return g.hold(w)
}

// overtake writes the stanzas that wait only for the sake of order. The caller must hold the s.out mutex.
func (s *Session) overtake() {
	g := &s.gate
	if len(g.waiting) == 0 {
		return
	}

	all := g.waiting
	g.waiting = nil
	g.blocked = map[jid.JID]bool{}
	for _, w := range all {
		if !g.hold(w) && !s.writeNow(w.p, nil) {
			g.waiting = append(g.waiting, w)
		}
	}
}

// openGate writes the stanzas that waited for the first n senders. Those that the sink refuses stay, for End or a
// Transfer. The caller must hold the s.out mutex.
func (s *Session) openGate(n uint64) {
	g := &s.gate
	if n <= g.stored {
		return
	}

	g.stored = n
	for len(g.waiting) > 0 && g.waiting[0].needs <= n && s.writeNow(g.waiting[0].p, nil) {
		g.waiting = g.waiting[1:]
	}

	switch {
	case g.timer == nil:
	case len(g.waiting) > 0:
		g.timer.Reset(overtakeAfter)
	default:
		g.timer.Stop()
		g.timer, g.waiting, g.blocked = nil, nil, nil
	}
}

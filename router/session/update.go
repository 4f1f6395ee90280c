package session

import (
	"strings"

	"muster/internal/fault"
	"muster/router/frame"
	"muster/router/stanza"
)

// fence protects a session from updates that arrive late from its earlier home nodes. The session gives each attach
// request a new number, called its generation. The home node copies that number into every update, and the fence
// compares it with the numbers below.
type fence struct {
	first    uint32 // number of the session's first attach request
	current  uint32 // number of the latest attach request
	previous uint32 // number of the attach request to the previous home node; 0 once that node's progress reports are no longer accepted
}

// updateLevel says which effects an update from a home node may have. Every update belongs to one of the session's
// attach requests. The more recent that request, the higher the level. Each level also permits the effects of the lower
// ones.
type updateLevel uint8

const (
	foreign   updateLevel = iota // the update is for an earlier session with this ID; it may only deliver stanzas
	stale                        // the update belongs to an outdated attach request; it may deliver stanzas and end the session
	finishing                    // the update belongs to the preceding attach request; it may also report client stanzas as processed
	current                      // the update belongs to the latest attach request; it may also change the session's state
)

// advance records the number (generation) of a new attach request.
//
// The second argument says whether the session had a home node until now. If so, the session still accepts that node's
// reports of which client stanzas it has processed; see fence.check.
func (f *fence) advance(generation uint32, inUse bool) {
	if f.first == 0 {
		f.first = generation
	}
	if inUse {
		f.previous = f.current
	}
	f.current = generation
}

func (f *fence) closePrevious() { f.previous = 0 }

// check decides which effects an update from a home node may have. The generation argument is the number of the attach
// request that the update belongs to. No other code detects late updates.
//
// Each attach request gives the home node a copy of the session's state. Only updates for the latest request may change
// that state. Otherwise the home node's copy would be wrong.
//
// Until the new home node replies, the previous one may still report client stanzas as processed. The session then need
// not resend those stanzas. This ends as soon as the previous home node tries to change the session's state. That
// change is dropped, so the stanza that caused it must be resent to the new home node and must not count as processed.
func (f *fence) check(generation uint32, items []frame.Item) updateLevel {
	switch {
	case generation == 0 || generation-f.first > f.current-f.first:
		return foreign
	case generation == f.current:
		return current
	case generation != f.previous:
		return stale
	}
	for i := range items {
		if op := items[i].Op; op == frame.OpAttr || op == frame.OpPublish {
			f.closePrevious()
			return stale
		}
	}
	return finishing
}

// required returns the lowest updateLevel at which the session applies an item of the given type. This drops most items
// that arrive late from a former home node.
//
// Dropping them is safe. The current home node processes the client's stanzas again and resends the contacts' presence.
func required(op frame.Op) updateLevel {
	switch op {
	case frame.OpDeliver:
		return foreign
	case frame.OpEnd, frame.OpBounce:
		return stale
	case frame.OpCredit:
		return finishing
	}
	return current
}

// handleUpdate decodes stanzas and state changes from a remote home node, and applies them to the session they are for.
func (t *Table) handleUpdate(payload []byte) error {
	u, err := frame.ParseUpdate(payload)
	if err != nil {
		return err
	}
	if s := t.Get(u.Session); s != nil {
		s.Apply((*remoteHome)(s), u.Generation, nil, u.Items...)
	} else {
		t.returnStanzas(u.Session, u.Items)
	}
	return nil
}

// returnStanzas handles an update for a session that no longer exists, by handing its stanzas back to the user's actor
// for rerouting. If the session was suspended, persisted messages are skipped, because the client gets them when it
// resumes.
func (t *Table) returnStanzas(session uint64, items []frame.Item) {
	_, suspended := t.suspended.Load(session)
	for _, it := range items {
		if it.Op == frame.OpDeliver && it.Packet.To.Local != "" && (!suspended || it.Packet.Number == 0) {
			t.node.Return(it.Packet.To.Bare(), it.Packet)
		}
	}
}

// Apply applies an update (stanzas and state changes) from the user's home node. The generation argument is the number
// of the attach request that the update belongs to. Reattaching is blocked until all items are applied. The batch
// argument may be nil.
func (s *Session) Apply(from Home, generation uint32, batch Batch, items ...frame.Item) {
	s.applying.Lock()
	defer s.applying.Unlock()
	s.mu.Lock()
	has := s.fence.check(generation, items)
	s.mu.Unlock()
	if has < finishing {
		s.t.stale.Add(1)
	}
	for i := range items {
		if has >= required(items[i].Op) {
			s.apply(from, generation, has, batch, &items[i])
		}
	}
}

func (s *Session) apply(from Home, generation uint32, has updateLevel, batch Batch, it *frame.Item) {
	switch it.Op {
	case frame.OpDeliver:
		s.Deliver(it.Packet, batch)
	case frame.OpBounce:
		s.bounced(from, has, it, batch)
	case frame.OpPresence, frame.OpSnapshot:
		s.show(it, generation, batch)
	case frame.OpWithdraw:
		s.withdrawContact(it.Key, it.Value, batch)
	case frame.OpSynced:
		s.sweepView(generation, frame.Buckets(it.N), batch)
	case frame.OpAttr:
		s.setAttr(it)
		if room, ok := strings.CutPrefix(it.Key, ServiceAttr); ok {
			s.retryWithheld(room, batch)
		}
	case frame.OpPublish:
		row := s.publish(it.N, it.Packet)
		s.mu.Lock()
		from.Published(it.N, row)
		s.mu.Unlock()
	case frame.OpResumed:
		s.resumed(from, it, batch)
	case frame.OpEnd:
		if it.Key == "" {
			s.markSuperseded(successorTimeout)
			s.Terminate(stanza.StreamConflict, resumedElsewhere)
		} else {
			s.Terminate(stanza.StreamCondition(it.Key), it.Value)
		}
	case frame.OpRelease:
		s.finish()
	default:
		s.applyToAttachment(from, it)
	}
}

func (s *Session) applyToAttachment(from Home, it *frame.Item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case it.Op == frame.OpCredit:
		s.settle(it.N, it.M)
		s.forwardAndStart()
	case it.Op == frame.OpQueueLeft:
		s.offer.stanzas = nil
	case it.Op == frame.OpPaused:
		s.offer.pause = it.N
	case it.Op == frame.OpAttached && s.state == attaching:
		s.attachedTo(from, it.Value, it.N)
	case it.Op == frame.OpRefused && s.state == attaching:
		var err error = fault.New(fault.Code(it.N), "session.attach", s.user.String(), it.Value)
		if it.M > 0 {
			err = Lapsed{err, it.M - 1}
		}
		s.refused(err)
	case it.Op == frame.OpDetached && s.state == attached && s.homeNode == s.t.self:
		s.attach()
	case it.Op == frame.OpDetached && s.state == attached: // Wait before reattaching. This node may not know the new home node yet, and would otherwise retry the old one in a tight loop.
		s.refused(fault.New(fault.Stale, "session.attach", s.user.String(), "the user's home node has ended the session"))
	}
}

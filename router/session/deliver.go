package session

import (
	"cmp"

	"muster/internal/jid"
	"muster/router/stanza"
)

// Deliver sends a stanza to the client. If that fails because the session has ended, the user's actor reroutes the
// stanza. After any other failure, the sender gets an error reply. The Batch argument may be nil.
func (s *Session) Deliver(p *stanza.Packet, batch Batch) {
	s.out.Lock()
	before, due := s.inOrder(p)
	if due && p.PresencePosition() != 0 {
		p = s.followStep(p)
		due = p != nil
	}
	var left []*stanza.Packet
	for _, q := range before {
		if !s.deliverOrBuffer(q, batch) {
			left = append(left, q)
		}
	}
	if due && !s.deliverOrBuffer(p, batch) {
		left = append(left, p)
	}
	ended := len(left) > 0 && s.hasEnded()
	s.out.Unlock()
	for _, q := range left {
		if ended {
			s.t.node.Return(s.user, q)
		} else { // Send the sender an error. Rerouting would loop, because the user's actor would pick this session again.
			s.t.node.Bounce(q, stanza.ResourceConstraint)
		}
	}
}

// deliverOrBuffer passes a stanza to the client's Sink. If the sink is closed, it buffers the stanza so that End can
// reroute it. Duplicates are dropped. It returns false if the stanza can be neither delivered nor buffered. The caller
// must hold the s.out mutex.
func (s *Session) deliverOrBuffer(p *stanza.Packet, batch Batch) bool {
	copied, sent := s.copyOf(p)
	if s.hasCopy(cmp.Or(copied, p.Number)) || !s.closed && (s.repeats(p) || s.answersNothing(p)) {
		return true
	}
	if p.IsBounce() && s.lingers() { // Remember the error reply, even if the session is moving to another node. The client may never resend the failed message, so it must get the error.
		s.bounces.Add(p)
	}
	if p.Kind == stanza.KindPresence && !s.closed {
		s.noteOther(p)
	}
	if s.write(p, batch) {
		if p.Number > s.offered.Load() {
			s.offered.Store(p.Number)
		}
		if copied != 0 {
			s.recordCopy(copied, sent)
		}
		return true
	}
	if len(s.missed) >= maxMissed || s.hasEnded() {
		return false
	}
	s.missed = append(s.missed, p)
	return true
}

// write queues a stanza for the client and reports whether it was accepted. If the queue is full, write ends the
// session. The caller must hold the s.out mutex.
func (s *Session) write(p *stanza.Packet, batch Batch) bool {
	if !s.closed && len(s.gate.waiting) >= maxGated {
		s.overflow("another cluster node is not responding")
	}
	return !s.closed && (s.awaitsCopy(p) || s.writeNow(p, batch))
}

// writeNow is write for a stanza that need not wait for the view's copy.
func (s *Session) writeNow(p *stanza.Packet, batch Batch) bool {
	if s.closed {
		return false
	}

	var err error
	if batch == nil {
		err = s.sink.Deliver(p)
	} else {
		err = batch.Deliver(s.sink, p)
	}
	if err != nil {
		s.overflow("the client is not reading")
	}
	return err == nil
}

func (s *Session) overflow(cause string) {
	s.closed = true
	s.t.overflows.Add(1)
	s.t.logger.Debug("session_overflow", "session", s.full, "error", cause)
	s.sink.End(stanza.StreamResourceConstraint, "the session's outbound queue overflowed because "+cause)
}

// Acknowledged lists persisted messages to remove from a user's offline queue, because a client has acknowledged them
// or because they are not to be delivered at all.
type Acknowledged struct {
	User            jid.JID // the user's bare JID
	Session, Claims uint64  // the session's ID, and how often it was resumed at another node; both 0 if it is not resumable
	Numbers         []uint64
}

// Acknowledged records that the client has received the given stanzas. Persisted messages among them are removed from
// the offline queue, and error replies to the client's own messages are no longer tracked for redelivery. It never
// blocks.
func (s *Session) Acknowledged(ps []*stanza.Packet) {
	if s.AcknowledgedPaced(ps) && s.Attr(BacklogAttr) != "" {
		s.RequestBacklog()
	}
}

// AcknowledgedPaced is like Acknowledged, but does not request more offline messages; the caller does that with
// RequestBacklog. It reports whether any of the stanzas was a persisted message.
func (s *Session) AcknowledgedPaced(ps []*stanza.Packet) bool {
	t := Acknowledged{User: s.user}
	s.mu.Lock()
	if s.record != nil {
		t.Session, t.Claims = s.id, s.claims
	}
	s.mu.Unlock()
	if t.Session != 0 {
		s.recordRoomAcks(ps)
		s.confirmPresence(ps)
		s.confirmWithdrawals(ps)
	}
	s.confirmCopies(ps)
	bounces := false
	for _, p := range ps {
		if p.Number != 0 {
			t.Numbers = append(t.Numbers, p.Number)
		} else if p.IsBounce() {
			bounces = s.bounceConfirmed(p) || bounces
		}
	}
	if rec := s.t.Recorder; bounces && rec != nil && t.Session != 0 {
		s.bounces.confirm(rec, Progress{Session: t.Session, Claims: t.Claims, Urgent: true}, func() {})
	}
	if len(t.Numbers) == 0 {
		return false
	}
	s.t.node.Acknowledged(t)
	return true
}

// RequestBacklog asks the home node for the next portion of the offline queue, if any is left. It never blocks.
func (s *Session) RequestBacklog() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == attached {
		s.home.More()
	}
}

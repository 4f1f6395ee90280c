package session

import (
	"context"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/router/stanza"
)

// numbered is a stanza from the client with its sequence number. The stanza is nil if the client has already been sent
// a reply. The home node then only counts the number as processed.
type numbered struct {
	seq     uint64
	p       *stanza.Packet
	report  bool // see stanza.Packet.IsReport
	bounced bool // the reply was a bounce
}

// Receive accepts the client's next stanza. The protocol adapter must have validated it and set From. While InputWindow
// stanzas are waiting for the user's actor, Receive blocks, at most until ctx ends. Once it returns nil, the server is
// responsible for the stanza. It returns a Gone fault if the session has ended.
func (s *Session) Receive(ctx context.Context, p *stanza.Packet) error {
	s.noteJoin(p)
	asks := p.IsRequest() && s.t.answersHere(p.To)

	s.mu.Lock()
	for len(s.inflight) >= InputWindow && s.ending == nil {
		if s.windowOpen == nil {
			s.windowOpen = make(chan struct{})
		}
		room := s.windowOpen
		s.mu.Unlock()
		select {
		case <-room:
		case <-ctx.Done():
			return fault.Wrap(ctx.Err(), fault.Timeout, "session.receive", s.user.String())
		}
		s.mu.Lock()
	}
	if s.isOver() {
		s.mu.Unlock()
		return fault.New(fault.Gone, "session.receive", s.user.String(), "the session has ended, so its stanza was not accepted; log in again")
	}
	if asks && len(s.requests) >= maxRequests {
		s.mu.Unlock()
		return fault.New(fault.Overloaded, "session.receive", s.user.String(), "too many requests await an answer; try again later")
	}
	s.seq++
	s.inflight = append(s.inflight, numbered{seq: s.seq, p: p, report: p.IsReport()})
	s.noteArrival()
	if asks {
		s.noteRequest(p.ID, p.To)
	}
	home := s.home
	idle := s.forward()
	if s.state == attaching {
		s.promoteAttach()
	}
	s.mu.Unlock()
	if idle {
		home.Run()
	}
	return nil
}

// Skip counts a client stanza that the protocol adapter has answered itself, without the router. The stanza still gets
// a sequence number. It counts as processed as soon as all earlier stanzas are.
func (s *Session) Skip() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isOver() {
		return
	}
	s.seq++
	s.inflight = append(s.inflight, numbered{seq: s.seq})
	s.forwardAndStart()
}

// settle records the home node's progress with the client's stanzas. The arguments are the sequence numbers of the last
// stanza processed (seq) and the last one replicated (durable). The caller must hold the s.mu mutex.
func (s *Session) settle(seq, durable uint64) {
	s.settled, s.durable = max(s.settled, seq), max(s.durable, durable)
	n, replicate, urgent := 0, false, false
	for ; n < len(s.inflight) && s.inflight[n].seq <= seq; n++ {
		in := s.inflight[n]
		replicate = replicate || in.seq > s.durable && (in.bounced || !repeatable(in.p))
		urgent = urgent || in.bounced || mustNotRepeat(in)
		s.noteSettled(in)
	}
	s.endAwaited()
	if replicate && s.record != nil && s.ending == nil {
		s.Confirm(s.settled, urgent)
	}
	if n > 0 {
		s.inflight = slices.Delete(s.inflight, 0, n)
		s.unblock()
	}
	s.notifyHandled()
}

// repeatable reports whether it is safe to process a stanza twice. That can happen when a client resumes at another
// node: it resends every stanza that the cluster has not recorded as processed. Directed presence (such as a room join)
// and IQ sets are not safe, so their count is recorded without a request from the client.
func repeatable(p *stanza.Packet) bool {
	switch {
	case p == nil:
		return true
	case p.Kind == stanza.KindPresence:
		return p.To.IsZero()
	}
	return p.Kind != stanza.KindIQ || p.Type != stanza.TypeSet
}

// unblock wakes a Receive call that is blocked because too many stanzas are unprocessed. The caller must hold the s.mu
// mutex.
func (s *Session) unblock() {
	if s.windowOpen != nil {
		close(s.windowOpen)
		s.windowOpen = nil
	}
}

// notifyHandled tells the protocol adapter how many of the client's stanzas it may acknowledge. After End the count
// stays, because errors no longer reach the client. The caller must hold the s.mu mutex.
func (s *Session) notifyHandled() {
	if s.counter != nil && s.ending == nil {
		s.counter.Handled(s.settled, s.durable)
	}
}

// InDoubtSince lets the user's actor time out a client stanza that may or may not have taken effect. The argument is
// the stanza's sequence number. The result is the time of the first call for that stanza. Pass 0 to reset the clock.
func (s *Session) InDoubtSince(input uint64) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.doubt != input {
		s.doubt, s.doubtSince = input, time.Now()
	}
	return s.doubtSince
}

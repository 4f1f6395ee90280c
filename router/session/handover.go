package session

import (
	"context"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/router/stanza"
)

// This file is the old node's side of a handover. The node stops the session's traffic and describes the session in a
// Transfer. It still owns the session until another node's claim commits (DESIGN.md, Handover).

const (
	pauseTimeout  = 1500 * time.Millisecond // for the home node to finish the client's input and pause its output
	pausePoll     = 2 * time.Millisecond
	commitTimeout = 3 * time.Second // for the session's last writes
)

// offer is the state of a session that another node may be about to claim. Session.mu guards it.
type offer struct {
	asked   uint32           // the generation under which the home node was last asked to pause
	pause   uint64           // the home node's number for its latest pause; 0: it has not answered
	stanzas []*stanza.Packet // the queue in the latest Transfer
}

func errMoving() error {
	return fault.New(fault.Stale, "session.resume", "", "the session is being transferred between nodes")
}

// fetch answers another node's request for a session. It returns nil if this node knows nothing about that claim.
func (t *Table) fetch(ctx context.Context, q fetchRequest) (*Transfer, error) {
	s := t.Get(q.Session)
	if q.Owner != t.self {
		s = nil
	}
	if s != nil && s.isResuming() {
		return nil, errMoving()
	}

	if tr := t.deposits.find(q); tr != nil {
		return tr, nil
	}
	if s == nil {
		return t.viewCopy(q.Session, q.Claims)
	}
	if t.resumedSince(q) { // the caller must not disconnect a later request's client; it reads the record again
		return nil, errMoving()
	}
	return s.handOver(ctx, q)
}

// resumedSince reports whether the client has resumed at this node since the caller of a fetch read the record.
func (t *Table) resumedSince(q fetchRequest) bool {
	if t.Recorder == nil {
		return false
	}

	rec, _ := t.Recorder.Lookup(q.Session)
	return rec.Claims == q.Claims && rec.Requested > q.Requested
}

// handOver disconnects the client and returns the session's state; nil if the session has ended here.
func (s *Session) handOver(ctx context.Context, q fetchRequest) (*Transfer, error) {
	s.mu.Lock()
	moving := s.claims > q.Claims || s.claims == q.Claims && s.custody() > offered
	outdated := s.claims < q.Claims || s.isOver()
	s.mu.Unlock()
	if moving {
		return nil, errMoving()
	}

	sink, ok := s.sink.(Mover)
	if outdated || !ok {
		return nil, nil
	}

	s.advanceCustody(offered) // first, so that the sink takes no new connection unnoticed
	if !sink.Detach() {       // it is still being set up, or about to end
		return nil, errMoving()
	}
	sink.Received(q.Handled)

	paused := s.pauseHome(ctx)
	s.recordProgress()
	if s.t.flush(ctx, commitTimeout) != nil { // a claim would fence the acknowledgements
		return nil, errMoving()
	}

	s.out.Lock()
	defer s.out.Unlock()
	overtaken := s.custody() != offered || s.closed // the client has resumed, the session has ended, or this node is stopping
	if overtaken || paused == 0 && s.view.inRemoteRoom() {
		return nil, errMoving()
	}
	return s.transfer(paused), nil
}

// pauseHome waits until the home node has processed the client's input and holds back all further output. It returns
// the number of that pause, or 0 after a timeout.
func (s *Session) pauseHome(ctx context.Context) uint64 {
	ctx, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()

	s.mu.Lock()
	if s.state == attaching {
		s.promoteAttach()
	}
	s.hurryAll()
	s.mu.Unlock()

	var asked uint32 // the generation whose home node has the request
	for {
		s.mu.Lock()
		if s.custody() == owned || s.isOver() {
			s.mu.Unlock()
			return 0
		}
		if s.state == attached && len(s.inflight) == 0 && asked != s.fence.current {
			asked = s.fence.current
			s.offer.asked, s.offer.pause = asked, 0
			s.home.Pause()
		}
		number := s.offer.pause
		answered := asked == s.fence.current && number != 0
		s.mu.Unlock()

		if answered {
			return number
		}
		if pause.For(ctx, pausePoll) != nil {
			return 0
		}
	}
}

// recordProgress persists which of the client's stanzas were processed, so that the client does not resend them.
func (s *Session) recordProgress() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.settled > s.durable || len(s.bounces.List()) > 0 {
		s.Confirm(s.settled, true)
	}
}

// transfer describes the session. Its sink must be detached, and the caller must hold the s.out mutex.
func (s *Session) transfer(paused uint64) *Transfer {
	tr := &Transfer{Session: s.id, View: s.view.entries(), Senders: s.view.senders(), Rooms: s.roomStates(),
		Offered: s.offered.Load(), Age: time.Since(s.since), Transport: s.transport, Remote: s.remote, Pause: paused}
	if sink, ok := s.sink.(Mover); ok {
		tr.Queue = sink.Queue()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	tr.Claims = s.claims
	tr.Positions = s.positions.encode()
	tr.Copies = s.copies
	tr.Copies.Recent = slices.Clone(s.copies.Recent)
	tr.CopiesAcked = s.copiesAcked
	if tr.Queue != nil {
		tr.Requests = s.openRequests()
		tr.RemoteMessages = slices.Clone(s.remoteMessages)
		tr.Queue.Stanzas = append(tr.Queue.Stanzas, s.gate.stanzas()...)
		s.offer.stanzas = tr.Queue.Stanzas
	}
	return tr
}

// withoutTransferred removes the stanzas that moved to the session's next node. The caller must hold the s.mu mutex.
func (s *Session) withoutTransferred(undelivered []*stanza.Packet) []*stanza.Packet {
	if !s.Moved() {
		return undelivered
	}

	transferred := make(map[*stanza.Packet]bool, len(s.offer.stanzas))
	for _, p := range s.offer.stanzas {
		transferred[p] = true
	}
	return slices.DeleteFunc(undelivered, func(p *stanza.Packet) bool { return transferred[p] })
}

// Offered reports whether another node may have this session's queue. The client may then resume here only after the
// message log has confirmed that this node still owns the session.
func (s *Session) Offered() bool { return s.custody() != owned }

// Reclaim cancels a handover, because the client resumes at this node instead. A new attachment ends the home node's
// pause. If that takes too long, the session stays Offered.
func (s *Session) Reclaim() {
	s.mu.Lock()
	s.hurryAll() // the resumption waits for the client's input
	s.mu.Unlock()

	if s.custody() != offered {
		return
	}

	ctx, cancel := context.WithTimeout(s.t.ctx, pauseTimeout)
	defer cancel()
	for {
		s.attachIf(func() bool {
			paused := s.offer.asked == s.fence.current
			if !paused && s.state == attached && s.holder.CompareAndSwap(uint32(offered), uint32(owned)) {
				s.offer = offer{}
			}
			return paused && s.custody() == offered
		})
		if s.custody() != offered || pause.For(ctx, pausePoll) != nil {
			return
		}
	}
}

package session

import (
	"context"
	"crypto/subtle"
	"slices"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/log"
	"muster/router/frame"
	"muster/router/stanza"
)

// A client that resumes at another node reports how many stanzas it has handled (XEP-0198 section 5). Only its previous
// node knows which stanzas those were. If that node is up, it marks them as acknowledged before the new node takes the
// session over, so that they are not delivered again. If it has stopped, the new node does so, using the list of
// unacknowledged messages (the ledger) in the session record.

const (
	handoverTimeout = 500 * time.Millisecond // wait for the previous node's reply; longer than a log commit on healthy disks
	settleTimeout   = 4 * time.Second        // how long a resumption waits for pending writes to commit, both before reading the session record and after updating it
	sinceHandover   = log.ClusterVersion(2)
)

// handovers tracks the resuming sessions that are waiting for a reply from their previous node. The key is the session
// ID.
type handovers struct {
	mu sync.Mutex
	m  map[uint64]chan struct{}
}

// completeHandover prepares this node to take over a resuming session, in two steps:
//  1. The stanzas that the client received at its previous node are marked as acknowledged. This must happen while that
//     node still owns the session record.
//  2. This node reads from the record which MUC messages and carbon copies the client already has.
//
// It returns the record if that is known to reflect every claim before the client's request, and otherwise nil.
func (s *Session) completeHandover(ctx context.Context, q ResumeRequest) (*Recorded, error) {
	t := s.t
	if t.Recorder == nil {
		return nil, nil
	}
	if rec, ok := t.Recorder.Lookup(q.ID); ok {
		t.requestHandover(ctx, rec.Node, q)
	}
	if t.node.IsIsolated() {
		return nil, nil // the resumption fails at its next step
	}
	current := t.flush(ctx, settleTimeout) == nil // the claim may succeed although this timed out, so a known ledger must still be settled
	rec, ok := t.Recorder.Lookup(q.ID)
	if !ok || rec.User != s.user || subtle.ConstantTimeCompare(rec.Key, q.Key) != 1 {
		return nil, nil // unknown session, or wrong user or key: the home node will reject the resumption
	}
	var rooms positions
	rooms.merge(rec.Attrs[PositionsAttr])
	l, ok := parseLedger(rec.Attrs[ledgerAttr])
	if ok && l.count > 0 && l.claims == rec.Claims {
		if err := t.settleLedger(ctx, rec, l, &rooms, q.Handled); err != nil {
			return nil, fault.Wrap(err, fault.Unavailable, "session.resume", s.user.String())
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.positions, s.copies.Floor = rooms, t.node.LastStored()
	if ok && l.count == 0 && l.acked == q.Handled { // Reuse the saved list of carbon copies: the client has received nothing since it was saved.
		s.copies = l.copies
	}
	if !current {
		return nil, nil
	}
	return &rec, nil
}

// settleLedger marks the messages that a resuming client has already received as acknowledged, and waits for the
// commit. The client reports only a count of received stanzas (XEP-0198). The ledger, which the previous node saved,
// says which messages those were. If another resumption takes over the session first, the message log ignores these
// writes.
func (t *Table) settleLedger(ctx context.Context, rec Recorded, l *ledger, rooms *positions, handled uint32) error {
	got, ok := l.settle(handled)
	if !ok {
		return nil
	}
	if len(got.stored) > 0 {
		t.node.Acknowledged(Acknowledged{User: rec.User, Session: rec.ID, Claims: rec.Claims, Numbers: got.stored})
	}
	if len(got.bounces) > 0 {
		left := slices.DeleteFunc(rec.Bounces, func(p *stanza.Packet) bool { return slices.Contains(got.bounces, bounceKey(p)) })
		t.Recorder.Confirm(Progress{Session: rec.ID, Claims: rec.Claims, Bounces: left}, func() {})
	}
	for room, n := range got.rooms {
		rooms.raise(room, n)
	}
	rec.Offered = 0 // 0 tells the Recorder to leave the stored value of this field unchanged
	rec.setDeliveryState(*rooms, l)
	t.Recorder.Record(rec)
	return t.flush(ctx, settleTimeout)
}

// requestHandover tells a resuming session's previous node how many stanzas the client has received (XEP-0198), so that
// the node can mark them as acknowledged. It waits up to handoverTimeout for the reply.
func (t *Table) requestHandover(ctx context.Context, node uint32, q ResumeRequest) {
	if n, ok := t.node.Member(node); !ok || node == t.self || !n.Up || n.NewestVersion < sinceHandover {
		return
	}
	done, pending := make(chan struct{}), &t.handovers
	pending.mu.Lock()
	if pending.m == nil {
		pending.m = map[uint64]chan struct{}{}
	}
	pending.m[q.ID] = done
	pending.mu.Unlock()
	defer func() {
		pending.mu.Lock()
		defer pending.mu.Unlock()
		if pending.m[q.ID] == done {
			delete(pending.m, q.ID)
		}
	}()
	if t.node.Send(node, frame.KindHandover, frame.Handover{Session: q.ID, Handled: q.Handled, Key: q.Key}.Encode()) != nil {
		return
	}
	wait := time.NewTimer(handoverTimeout)
	defer wait.Stop()
	select {
	case <-done:
	case <-wait.C:
	case <-ctx.Done():
	}
}

// handleHandover runs on a session's old node when the client is resuming at another node. The request says how many
// stanzas the client has received. handleHandover marks those as acknowledged, and then replies.
func (t *Table) handleHandover(peer uint32, payload []byte) error {
	f, err := frame.ParseHandover(payload)
	if err != nil {
		return err
	}
	reply := func() { _ = t.node.Send(peer, frame.KindHandedOff, frame.Input{Session: f.Session}.Encode()) }
	s := t.Get(f.Session)
	if s == nil {
		reply()
		return nil
	}
	s.mu.Lock()
	known := s.record != nil && subtle.ConstantTimeCompare(s.record.Key, f.Key) == 1
	p := Progress{Session: s.id, Claims: s.claims}
	copies := s.copies.interrupted() // Copy this list before calling sink.Returned. Otherwise a carbon copy queued in between would wrongly count as received.
	s.mu.Unlock()
	sink, ok := s.sink.(Returner)
	if !known || !ok || t.Recorder == nil {
		reply()
		return nil
	}
	rest, counted := sink.Returned(f.Handled)
	entries := s.ledgerEntries(rest.Stanzas)
	s.mu.Lock()
	if counted && !s.frozen { // Save which carbon copies the client never received, so that they are resent after it resumes.
		s.ledger = &ledger{claims: p.Claims, acked: rest.Acked, count: uint32(len(rest.Stanzas)), copies: copies, entries: entries}
		s.ledger.settle(f.Handled)
		s.unrecorded = true
	}
	s.recordPositions()
	s.mu.Unlock()
	go t.node.Guard("handover", func() {
		ctx, cancel := context.WithTimeout(t.ctx, handoverTimeout/2)
		defer cancel()
		s.reportRoomAcks(ctx)
		s.bounces.confirm(t.Recorder, p, reply) // reply to the new node only after this write and the client's earlier acknowledgements are committed
	})
	return nil
}

func (t *Table) handleHandedOff(payload []byte) error {
	f, err := frame.ParseInput(frame.KindHandedOff, payload)
	pending := &t.handovers
	pending.mu.Lock()
	defer pending.mu.Unlock()
	if done := pending.m[f.Session]; done != nil {
		close(done)
		delete(pending.m, f.Session)
	}
	return err
}

package session

import (
	"context"
	"slices"
	"time"

	"muster/router/stanza"
)

// A stopping node hands its resumable sessions over to the other nodes. For each one, it stops the traffic, saves the
// list of unacknowledged messages (the ledger) in the session record, and only then breaks the connection. The node at
// which the client resumes uses the ledger to tell which messages arrived (handover.go).

const (
	suspendBatch   = 1024            // sessions are suspended in batches of this size, so that each client's traffic is paused for only one log commit
	suspendTimeout = 2 * time.Second // maximum wait for one batch to commit; longer than a Raft election
)

// Depart marks this node as about to stop. SuspendAll and Session.Suspend do nothing until Depart is called.
func (t *Table) Depart() { t.departing.Store(true) }

// SuspendAll persists the state of all resumable sessions and disconnects their clients, which can then resume at other
// nodes. It does nothing unless Depart has announced the node's shutdown. The message log must still be running.
//
// SuspendAll works in batches and waits for each batch's writes to commit. After one wait times out or ctx ends, it
// suspends the remaining sessions without waiting.
func (t *Table) SuspendAll(ctx context.Context) {
	if t.departing.Load() {
		t.suspendAll(ctx, (*Session).release)
	}
}

// Evacuate disconnects the resumable sessions of a node that is partitioned but keeps running. Like SuspendAll, it
// removes them from this node without ending them, because the other nodes expect the clients to resume elsewhere. The
// callback must remove a session from its user's actor on this node.
//
// The boolean says whether to update the persisted session records. Pass false if a write might commit much later: it
// could revive a session that has ended by then.
func (t *Table) Evacuate(ctx context.Context, record bool, detach func(*Session)) {
	if !record {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		cancel()
	}
	t.suspendAll(ctx, func(s *Session) {
		s.sink.(Suspender).Suspend()
		if !t.node.IsIsolated() { // the partition has ended meanwhile, and the session is attached to a home node again
			s.End(false, nil)
			return
		}
		s.moved.Store(true)
		s.mu.Lock()
		s.formerHome = 0
		s.mu.Unlock()
		s.finish()
		detach(s)
	})
}

func (t *Table) suspendAll(ctx context.Context, release func(*Session)) {
	var err error
	for more := true; more; { // repeat, because more clients may have enabled resumption meanwhile
		more = false
		for batch := range slices.Chunk(t.All(), suspendBatch) {
			batch = slices.DeleteFunc(batch, func(s *Session) bool { return !s.freeze(ctx) })
			if len(batch) == 0 {
				continue
			}
			if more = true; err == nil {
				err = t.flush(ctx, suspendTimeout)
			}
			for _, s := range batch {
				release(s)
			}
		}
	}
	if err != nil && ctx.Err() == nil {
		t.logger.Warn("session_handover_failed", "error", err, "effect", "clients that resume may receive messages twice")
	}
}

// flush waits until the Recorder's pending writes are committed.
func (t *Table) flush(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return t.Recorder.Flush(ctx)
}

// freeze stops a resumable session's traffic and saves the list of its unacknowledged messages in the session record.
// It returns false if the session is not resumable or has ended.
func (s *Session) freeze(ctx context.Context) bool {
	sink, ok := s.sink.(Freezer)
	if !ok || !s.lingers() || s.hasEnded() {
		return false
	}
	u, ok := sink.Freeze()
	if !ok {
		return false
	}
	s.suspendForwarding()
	s.out.Lock() // waits for a delivery in progress
	s.closed = true
	s.out.Unlock()
	if ctx.Err() != nil {
		return true
	}
	entries := s.ledgerEntries(u.Stanzas)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !u.Ambiguous {
		s.frozen = true
		s.ledger = &ledger{claims: s.claims, acked: u.Acked, count: uint32(len(u.Stanzas)), copies: s.copies.interrupted(), entries: entries}
	}
	s.writeRecord(0)
	if s.settled > s.durable || len(s.bounces.List()) > 0 { // persist which client stanzas were processed; otherwise the client would resend them after resuming
		s.Confirm(s.settled)
	}
	return true
}

// Suspend disconnects and drops a session while this node is stopping, so that the client can resume at another node.
// Unlike SuspendAll, it does not save the list of unacknowledged messages. It returns false if the session cannot be
// resumed elsewhere; the caller must then end it.
func (s *Session) Suspend() bool { return s.t.departing.Load() && s.suspend() }

func (s *Session) suspend() bool {
	if _, ok := s.sink.(Suspender); !ok || !s.lingers() || s.hasEnded() {
		return false
	}
	s.release()
	return true
}

// abandonResumption drops a session whose resumption is in progress on a stopping or isolated node, and reports whether it did.
// Ending it would delete its record, although the client will try another node.
func (s *Session) abandonResumption() bool {
	if !s.isResuming() || !s.t.departing.Load() && !s.t.node.IsIsolated() {
		return false
	}
	s.t.suspended.Store(s.id, true)
	s.t.remove(s)
	return true
}

// release removes the session from this node and closes its connection without ending the stream, so that the client
// can resume elsewhere. The session's sink must implement Suspender.
func (s *Session) release() {
	s.suspendForwarding()
	s.t.suspended.Store(s.id, true)
	s.t.remove(s)
	s.sink.(Suspender).Suspend()
}

// Shutdown suspends the resumable sessions and ends the others with system-shutdown.
func (t *Table) Shutdown(ctx context.Context) {
	t.suspendAll(ctx, (*Session).release)
	for _, s := range t.All() {
		if !s.suspend() && !s.abandonResumption() {
			s.Terminate(stanza.StreamSystemShutdown, "")
		}
	}
}

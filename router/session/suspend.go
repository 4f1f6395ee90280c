package session

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/internal/process/pause"
	"muster/router/stanza"
)

// A stopping node turns its resumable sessions into Transfers and passes them to running nodes (adopt.go). Only then
// does it break their connections. The router saves the Transfers that no node has claimed.

const (
	suspendBatch = 1024            // sessions that share one log commit
	batchTimeout = 2 * time.Second // for that commit; longer than a Raft election
	adoptFor     = 4 * time.Second // afterwards, other nodes only store the Transfers, which is much cheaper
	suspendFor   = 8 * time.Second // afterwards, they are only saved; musterd allows 15 seconds for the whole stop
)

// Depart marks this node as about to stop. SuspendAll and Session.Suspend do nothing until Depart is called.
func (t *Table) Depart() { t.departing.Store(true) }

// Departing reports whether Depart was called.
func (t *Table) Departing() bool { return t.departing.Load() }

// SuspendAll moves all resumable sessions to other nodes and disconnects their clients. It does nothing unless Depart
// has announced the node's shutdown. The message log and the node links must still be running.
func (t *Table) SuspendAll(ctx context.Context) {
	if !t.departing.Load() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, suspendFor)
	defer cancel()
	t.awaitResumptions(ctx)

	var wg sync.WaitGroup
	defer wg.Wait()
	inherited := t.Deposited()
	wg.Go(func() {
		inParallel(len(inherited), takesAtOnce, func(i int) { t.passOn(ctx, inherited[i], t.otherNodes(), false) })
	})
	t.suspendAll(ctx, (*Session).release)
}

// awaitResumptions lets the resumptions in progress finish, so that their sessions move on too.
func (t *Table) awaitResumptions(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pauseTimeout)
	defer cancel()
	for t.resumptions.Load() > 0 && ctx.Err() == nil {
		_ = pause.For(ctx, pausePoll)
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
		s.advanceCustody(superseded)
		s.mu.Lock()
		s.formerHome = 0
		s.mu.Unlock()
		s.finish()
		detach(s)
	})
}

// suspendAll works in batches. After one commit has timed out, it no longer waits for the message log.
func (t *Table) suspendAll(ctx context.Context, release func(*Session)) {
	adoptUntil := time.Now().Add(adoptFor)
	var failure error
	adopting := func() bool { return failure == nil && time.Now().Before(adoptUntil) && len(t.otherNodes()) > 0 }

	for more := true; more; { // repeat, because more clients may have enabled resumption meanwhile
		more = false
		for batch := range slices.Chunk(t.neediestFirst(), suspendBatch) {
			batch = slices.DeleteFunc(batch, func(s *Session) bool { return !s.detach() })
			if len(batch) == 0 {
				continue
			}
			more = true

			transfers := make([]*Transfer, len(batch))
			inParallel(len(batch), suspendBatch, func(i int) { transfers[i] = batch[i].freeze(ctx, adopting()) })
			if failure == nil {
				failure = t.flush(ctx, batchTimeout)
			}

			inParallel(len(batch), takesAtOnce, func(i int) {
				s, tr := batch[i], transfers[i]
				if tr != nil {
					t.passOn(ctx, tr, s.heirs(), tr.Pause != 0 && adopting())
					release(s)
				}
			})
		}
	}

	if failure != nil && ctx.Err() != context.Canceled {
		t.logger.Warn("session_handover_failed", "error", failure, "effect", "clients that resume may receive messages twice")
	}
}

// neediestFirst orders the sessions by how much they lose without an adoption.
func (t *Table) neediestFirst() []*Session {
	var inRemoteRooms, asleep, awake []*Session
	for _, s := range t.All() {
		s.out.Lock()
		remote := s.view.inRemoteRoom()
		s.out.Unlock()

		switch {
		case remote:
			inRemoteRooms = append(inRemoteRooms, s)
		case s.Asleep():
			asleep = append(asleep, s)
		default:
			awake = append(awake, s)
		}
	}
	return slices.Concat(inRemoteRooms, asleep, awake)
}

// heirs returns the nodes to try for the session's Transfer. The keeper is first, because a resuming node takes the
// first answer, and the keeper would otherwise answer with the view alone.
func (s *Session) heirs() []keeper {
	s.out.Lock()
	defer s.out.Unlock()
	return s.t.otherNodes(s.copy.keeper.node)
}

// inParallel calls fn with each index below n, with a limit on concurrent calls.
func inParallel(n, limit int, fn func(i int)) {
	var calls errgroup.Group
	calls.SetLimit(limit)
	for i := range n {
		calls.Go(func() error {
			fn(i)
			return nil
		})
	}
	_ = calls.Wait() // no call returns an error
}

// flush waits until the Recorder's pending writes are committed.
func (t *Table) flush(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return t.Recorder.Flush(ctx)
}

// detach takes the session off its connection for good. It returns false if the session is not resumable or has ended.
func (s *Session) detach() bool {
	if _, ok := s.sink.(Suspender); !ok || !s.lingers() || s.hasEnded() || s.custody() > offered {
		return false
	}

	s.advanceCustody(offered)
	if sink, ok := s.sink.(Mover); ok && !sink.Detach() {
		return false
	}
	return s.advanceCustody(leaving)
}

// freeze stops a detached session's traffic and returns its last state; nil if it has ended meanwhile.
// It writes to the log unless ctx is canceled.
func (s *Session) freeze(ctx context.Context, pauseHome bool) *Transfer {
	var paused uint64
	if pauseHome {
		paused = s.pauseHome(ctx)
	}

	writes := ctx.Err() != context.Canceled
	if writes && paused == 0 { // the Transfer may not reach the next node
		s.mu.Lock()
		s.recordPositions()
		s.mu.Unlock()
	}

	s.advanceCustody(suspended)
	if writes {
		s.recordProgress()
	}

	s.out.Lock() // in one step, because a delivery to a closed session still advances its room cursors
	defer s.out.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	tr := s.transfer(paused)
	tr.Final = true
	return tr
}

// Suspend disconnects and drops a session that SuspendAll has missed. Its Transfer stays on this node. Suspend returns
// false if the session cannot be resumed; the caller must then end it.
func (s *Session) Suspend() bool {
	if !s.t.departing.Load() || !s.detach() {
		return false
	}

	tr := s.freeze(s.t.ctx, false)
	if tr == nil {
		return false
	}

	s.t.Deposit(tr)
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
	s.t.suspended.Store(s.id, true)
	s.t.remove(s)
	s.sink.(Suspender).Suspend()

	s.out.Lock()
	late := s.missed
	s.missed = nil
	s.out.Unlock()
	for _, p := range late {
		transient := p.Number == 0 && p.Type != stanza.TypeGroupchat && p.From != s.user
		if transient && p.To == s.full { // no other session has it, and no log
			s.t.node.Bounce(p, stanza.RecipientUnavailable)
		}
	}
}

// Shutdown suspends the resumable sessions and ends the others with system-shutdown.
func (t *Table) Shutdown(ctx context.Context) {
	t.suspendAll(ctx, (*Session).release)
	for _, s := range t.All() {
		if !s.abandonResumption() {
			s.Terminate(stanza.StreamSystemShutdown, "")
		}
	}
}

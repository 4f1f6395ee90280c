package session

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/internal/process/pause"
	"muster/router/wire"
)

// One other node, the keeper, holds a copy of each resumable session's view. If the session's node crashes, the copy
// says which senders the client may still show (DESIGN.md, Reconciliation). This file sends it; view_keeper.go stores it.

const (
	// CopyEvery is the interval at which the router calls RefreshViews.
	CopyEvery = 2 * time.Second

	copyTimeout      = 10 * time.Second
	copyRetry        = 200 * time.Millisecond
	sessionsPerRound = 256
	entriesPerUpdate = 128       // at most 400 KB
	bytesPerCall     = 512 << 10 // with one more update, it still fits a frame
)

// keeper identifies the process that holds a copy. The copy is void once the control log shows that process as down.
type keeper struct {
	node        uint32
	incarnation uint64
}

// copyState says what a keeper has of a session's view.
type copyState uint8

const (
	notCopied  copyState = iota // nothing, so no stanza needs to wait
	copied                      // everything but the changes
	copyUnsure                  // some earlier state: the next update replaces it
)

// viewCopy is the progress of a session's copy. Session.out guards it.
type viewCopy struct {
	wanted   bool // the session is resumable
	queued   bool // it is listed in Table.copiers
	state    copyState
	reported uint32 // the client's count in the last report
	keeper   keeper
	changes  viewEntries
}

// beginCopy has the view of a resumable session copied from now on.
func (s *Session) beginCopy() {
	s.out.Lock()
	defer s.out.Unlock()
	s.copy.wanted = true
	s.followKeeper()
}

// endCopy leaves the copy as it is, because the client may still resume from it.
func (s *Session) endCopy() {
	s.out.Lock()
	defer s.out.Unlock()
	s.copy = viewCopy{}
}

// followKeeper chooses a keeper if the session has none that is up, if possible in another site. The caller must hold
// the s.out mutex.
func (s *Session) followKeeper() {
	if s.t.isUp(s.copy.keeper) {
		return
	}

	s.copy = viewCopy{wanted: true}
	s.openGate(s.gate.added)
	if nodes := s.successors(); len(nodes) > 0 {
		s.copy.keeper = nodes[max(slices.IndexFunc(nodes, s.t.inOtherSite), 0)]
		s.queueCopy()
	}
}

// copyAhead adds a sender to the copy, before the next stanza is written. The caller must hold the s.out mutex.
func (s *Session) copyAhead(e viewEntry) {
	if s.copy.state == notCopied {
		return
	}

	s.copy.changes = append(s.copy.changes, e)
	s.gate.added++
	s.queueCopy()
}

// copyRemoval removes a sender with the next update, unless the client still shows it as a contact. The caller must
// hold the s.out mutex.
func (s *Session) copyRemoval(key resourceKey) {
	if _, shown := s.view.seen[key]; !shown && s.copy.state == copied {
		s.copy.changes = append(s.copy.changes, viewEntry{key: key, origin: withdrawn})
	}
}

// copyAgain has the whole copy replaced. The caller must hold the s.out mutex.
func (s *Session) copyAgain() {
	if s.copy.state != notCopied && !s.closed {
		s.copy.state = copyUnsure
		s.queueCopy()
	}
}

// RefreshViews withdraws orphaned presence, replaces the keepers that are down, and sends them the changes for which no
// stanza waits.
func (t *Table) RefreshViews() {
	alone := len(t.otherNodes()) == 0
	for _, s := range t.All() {
		s.out.Lock()
		if !s.closed {
			s.withdrawOrphans()
		}
		noKeeper := alone && s.copy.keeper == keeper{}
		if s.copy.wanted && !s.closed && !noKeeper {
			s.followKeeper()
			if s.copyOutdated() {
				s.queueCopy()
			}
		}
		s.out.Unlock()
	}
}

func (s *Session) copyOutdated() bool {
	if s.copy.state != copied {
		return false
	}
	if count, ok := s.numbered(); len(s.copy.changes) > 0 || ok && count != s.copy.reported {
		return true
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.acksUnreported
}

// numbered returns the count at which the client has exactly the view. The caller must hold the s.out mutex.
func (s *Session) numbered() (count uint32, ok bool) {
	sink, ok := s.sink.(Numberer)
	if !ok || len(s.gate.waiting) > 0 {
		return 0, false
	}
	return sink.Numbered()
}

// copiers lists the sessions with unsent changes. A goroutine runs for each keeper that has an entry.
type copiers struct {
	mu       sync.Mutex
	queues   map[keeper][]*Session
	failures map[keeper]CopyFailure
}

func (s *Session) queueCopy() {
	if s.copy.queued {
		return
	}
	s.copy.queued = true

	c, to := &s.t.copiers, s.copy.keeper
	c.mu.Lock()
	defer c.mu.Unlock()
	queue, running := c.queues[to]
	c.queues[to] = append(queue, s)
	if !running {
		go s.t.node.Guard("view-copy", func() { s.t.copyTo(to) })
	}
}

func (c *copiers) next(to keeper) []*Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	queue := c.queues[to]
	if len(queue) == 0 {
		delete(c.queues, to)
		delete(c.failures, to)
		return nil
	}

	n := min(len(queue), sessionsPerRound)
	c.queues[to] = queue[n:]
	return queue[:n]
}

// copyTo sends updates until none is left. Changes that occur during one round trip share the next.
func (t *Table) copyTo(to keeper) {
	for t.ctx.Err() == nil {
		sessions := t.copiers.next(to)
		if sessions == nil {
			return
		}

		var updates []copyUpdate
		added := make([]uint64, len(sessions))
		for i, s := range sessions {
			updates, added[i] = s.appendUpdates(updates, to)
		}

		unknown, err := t.sendUpdates(to, updates)
		if len(updates) > 0 {
			t.copiers.noteResult(to, err)
		}
		for i, s := range sessions {
			s.copyAnswered(to, added[i], err == nil && !slices.Contains(unknown, s.id))
		}
		if err != nil && t.isUp(to) {
			_ = pause.For(t.ctx, copyRetry)
		}
	}
}

// appendUpdates takes the session's changes. It also returns the number of added senders that they cover.
func (s *Session) appendUpdates(updates []copyUpdate, to keeper) ([]copyUpdate, uint64) {
	s.out.Lock()
	defer s.out.Unlock()
	c := &s.copy
	if c.keeper != to || s.closed { // a closed session's view is no longer maintained
		return updates, 0
	}

	entries, whole := c.changes, c.state != copied
	if whole {
		entries = s.wholeCopy()
	}
	c.changes, c.state, c.queued = nil, copied, false

	u := copyUpdate{session: s.id, claims: s.claims, replaces: whole}
	var positions string
	u.copies, positions = s.reportAcks(whole)
	for len(entries) > entriesPerUpdate {
		u.entries, u.partial = entries[:entriesPerUpdate], whole
		updates = append(updates, u)
		entries, u.replaces = entries[entriesPerUpdate:], false
	}

	u.entries, u.partial = entries, false
	u.positions = positions
	if count, ok := s.numbered(); ok {
		c.reported = count
		u.report = &viewReport{count, s.view.digest()}
	}
	return append(updates, u), s.gate.added
}

// wholeCopy lists the view for its keeper. A contact whose withdrawal is unacknowledged still counts as one, as in
// an older copy: if it returns before that acknowledgement, no update follows. The caller must hold the s.out mutex.
func (s *Session) wholeCopy() viewEntries {
	all := s.view.entries()
	for i, e := range all {
		if e.origin == withdrawing && !s.view.others[e.key].outside && s.t.node.IsLocal(e.key.Value()) {
			all[i].origin = fromSnapshot
		}
	}
	return all
}

// sendUpdates returns the sessions of which the keeper has no copy to update.
func (t *Table) sendUpdates(to keeper, updates []copyUpdate) (unknown []uint64, err error) {
	ctx, cancel := context.WithTimeout(t.ctx, copyTimeout)
	defer cancel()
	for len(updates) > 0 {
		body := wire.AppendUint64(nil, to.incarnation)
		for len(updates) > 0 && len(body) < bytesPerCall {
			body = updates[0].appendTo(body)
			updates = updates[1:]
		}

		reply, err := t.node.CallNode(ctx, to.node, string(callCopy), body)
		if err != nil {
			return nil, err
		}
		for r := (wire.Reader{B: reply}); len(r.B) > 0 && !r.Bad; {
			unknown = append(unknown, r.Uint64())
		}
	}
	return unknown, nil
}

func (s *Session) copyAnswered(from keeper, added uint64, stored bool) {
	s.out.Lock()
	defer s.out.Unlock()
	switch {
	case s.copy.keeper != from || s.closed:
	case stored:
		s.openGate(added)
	default:
		s.followKeeper()
		s.copyAgain()
	}
}

// CopyFailure describes a keeper that does not accept updates.
type CopyFailure struct {
	Node  uint32
	Since time.Time // the first of the consecutive failures
	Err   error     // the latest
}

func (c *copiers) noteResult(to keeper, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		delete(c.failures, to)
		return
	}

	failure, known := c.failures[to]
	if !known {
		failure = CopyFailure{Node: to.node, Since: time.Now()}
	}
	failure.Err = err
	c.failures[to] = failure
}

// CopyFailures lists the keepers whose latest update failed and is being retried.
func (t *Table) CopyFailures() []CopyFailure {
	t.copiers.mu.Lock()
	defer t.copiers.mu.Unlock()
	return slices.Collect(maps.Values(t.copiers.failures))
}

package router

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/log/deferred"
)

// Limits and delays for batching writes to the message log.
const (
	writeOverlap       = 10 * time.Millisecond  // time to collect entries for the next log record while an earlier record is still uncommitted, as on a slow WAN
	maxRecordsInFlight = 4                      // with this many log records uncommitted, further records are proposed at a slower rate (see writeSlow)
	writeSlow          = 50 * time.Millisecond  // delay between log records while maxRecordsInFlight are uncommitted; writing never stops, so stuck records cannot block new ones
	maxRecordEntries   = 64                     // maximum number of entries in one log record
	writeRetryDelay    = 100 * time.Millisecond // delay before retrying entries whose outcome is unknown

	inDoubtTimeout = 10 * time.Second // how long a partitioned node waits to learn whether a message was committed before disconnecting its sender
)

// write is an entry that an actor has to write to the message log, or with ProposeUntilKnown to the control log.
type write struct {
	c       *Ctx
	from    jid.JID
	entry   *log.Entry
	done    func(c *Ctx, res fsm.Result)
	input   uint64 // sequence number of the client stanza that caused the write, used to detect duplicates; 0 if there is none
	terms   deferred.Terms
	inDoubt bool // true if an earlier attempt to write the entry may have succeeded; a failed retry then does not prove that nothing was written
	joins   bool // true if the entry must go into the same log record as the previous one (Actor.WriteBatch)
}

// writes is the node's queue of entries for the message log. It combines entries from all actors into log records (one
// Raft proposal each) and returns the results to the actors. A leader with followers batches the proposals of all nodes,
// so an entry normally waits only there. It waits here for an earlier record in three cases: on a cluster of one node,
// while the log is backed up, and behind a write of the same actor, because concurrent proposals are unordered.
//
// If it is unknown whether an entry was committed, the entry is retried until the log returns a result. A sender thus
// never gets an error for a message that is delivered later.
type writes struct {
	r *Router

	mu       sync.Mutex
	waiting  []*write
	inFlight int         // number of log records that were proposed and have no result yet
	started  time.Time   // when the most recent log record was proposed
	timer    *time.Timer // fires when the next log record is due to be proposed; created on first use
	due      time.Time   // when timer fires; zero if it is stopped
}

// add queues entries that must be written together, in order, in one log record. It never blocks. The queue needs no
// explicit limit: a session waits for one record before it submits the next, so the number of sessions bounds it.
func (ws *writes) add(all ...*write) {
	for i, w := range all {
		w.joins = i > 0
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if slices.ContainsFunc(all, func(w *write) bool { return w.terms.Tick.IsZero() }) {
		ws.waiting = append(ws.waiting, all...)
		ws.startDue()
	} else if ws.r.ctx.Err() == nil { // the log batches deferred writes, and they must not count as a backlog here
		ws.r.wg.Go(func() { ws.retryInDoubt(ws.try(all, all[0].terms)) })
	}
}

// delay returns the minimum time between proposing the previous log record and the next, given how many records are
// currently in flight.
func (ws *writes) delay() time.Duration {
	switch {
	case ws.inFlight >= maxRecordsInFlight:
		return writeSlow
	case ws.inFlight == 0 || len(ws.waiting) >= maxRecordEntries:
		return 0
	case len(ws.r.homes.Nodes()) == 1 || slices.ContainsFunc(ws.waiting, (*write).followsAnother):
		return writeOverlap
	}
	return 0
}

// followsAnother reports whether the write's actor has a write in flight. The caller must hold the writes.mu mutex.
func (w *write) followsAnother() bool { return w.c.Actor.writesInFlight > 0 }

// startDue proposes the queued writes whose batching delay has passed, and sets the timer for the rest. The caller must
// hold the ws.mu mutex.
func (ws *writes) startDue() {
	for len(ws.waiting) > 0 && ws.r.ctx.Err() == nil {
		now, due := time.Now(), ws.started.Add(ws.delay())
		if now.Before(due) {
			ws.setTimer(due)
			return
		}
		ws.inFlight++
		ws.started = now
		ws.r.wg.Add(1)
		ws.r.start(&record{ws, ws.nextRecord()})
	}
	ws.setTimer(time.Time{})
}

// setTimer schedules a call of startDue at the given time; the zero time stops the timer. The caller must hold the
// ws.mu mutex.
func (ws *writes) setTimer(due time.Time) {
	switch {
	case due.Equal(ws.due):
	case due.IsZero():
		ws.timer.Stop()
	case ws.timer == nil:
		ws.timer = time.AfterFunc(time.Until(due), ws.timerFired)
	default:
		ws.timer.Reset(time.Until(due))
	}
	ws.due = due
}

func (ws *writes) timerFired() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.due = time.Time{}
	ws.startDue()
}

// ended is called when the proposal of a log record has returned. It starts the next record if one is due.
func (ws *writes) ended(batch []*write) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for _, w := range batch {
		w.c.Actor.writesInFlight--
	}
	ws.inFlight--
	ws.startDue()
}

// stop cancels the batching timer. It is called after the router's context is canceled, and no log record is proposed
// afterwards.
func (ws *writes) stop() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.setTimer(time.Time{})
}

// nextRecord dequeues the writes for one log record. The caller must hold the ws.mu mutex.
func (ws *writes) nextRecord() []*write {
	n := min(len(ws.waiting), maxRecordEntries)
	for whole := n; n < len(ws.waiting) && ws.waiting[n].joins; n-- {
		if n == 1 { // too many entries were meant to be written together; split them across log records
			n = whole
			break
		}
	}
	batch := slices.Clone(ws.waiting[:n])
	ws.waiting = slices.Delete(ws.waiting, 0, n)
	for _, w := range batch {
		w.c.Actor.writesInFlight++
	}
	return batch
}

// record is a batch of writes that is proposed as one log record.
type record struct {
	ws    *writes
	batch []*write
}

func (rec *record) run() {
	defer rec.ws.r.wg.Done()
	left := rec.ws.try(rec.batch, deferred.Terms{})
	rec.ws.ended(rec.batch)
	if len(left) > 0 {
		rec.ws.r.wg.Go(func() { rec.ws.retryInDoubt(left) }) // retries can take long and must not occupy a worker
	}
}

// retryInDoubt proposes writes again until all their outcomes are known or the router stops.
func (ws *writes) retryInDoubt(left []*write) {
	for len(left) > 0 && ws.pause() {
		left = ws.try(left, deferred.Terms{})
	}
}

func (ws *writes) pause() bool {
	t := time.NewTimer(writeRetryDelay)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ws.r.ctx.Done():
		return false
	}
}

// try writes a batch of entries as one log record and passes the results to their actors. It returns the entries to
// retry, for which it is unknown whether they were committed.
func (ws *writes) try(batch []*write, terms deferred.Terms) (left []*write) {
	entries := make([]*log.Entry, len(batch))
	for i, w := range batch {
		entries[i] = w.entry
	}
	var results []fsm.Result
	err := ws.r.guarded(deferred.With(ws.r.ctx, terms), func(ctx context.Context) (err error) {
		results, err = ws.r.messageLog.Propose(ctx, entries...)
		return err
	})
	if err != nil && ws.r.ctx.Err() != nil {
		return nil // the router is stopping, so do not retry; if a session continues on another node, that node repeats the write
	}
	var woken *Actor
	for i, w := range batch {
		if woken != w.c.Actor {
			woken.runHere(nil)
			woken = nil
		}
		res := fsm.Result{Err: err}
		switch {
		case err == nil:
			res = results[i]
		case w.undecided(err), w.joins && len(left) > 0 && left[len(left)-1] == batch[i-1]:
			left = append(left, w)
			continue
		case w.input != 0 && fault.Is(err, fault.Unavailable):
			res.Err = unwritten{err}
		case w.c.Actor.service != nil && fault.Is(err, fault.Unavailable): // only the code crosses an RPC to the sender's actor, which may postpone the message
			res.Err = &fault.Error{Code: fault.NoQuorum, Op: "router.write", Text: fault.Public(err), Err: err}
		}
		if w.end(res) {
			woken = w.c.Actor
		}
	}
	woken.runHere(nil)
	return left
}

// undecided reports whether a failed log write must be retried to learn its outcome. After a timeout, for example, the
// entry may have been committed despite the error. Such a write is retried if a client's stanza caused it, the error is
// retryable, and the user's actor is still on this node.
func (w *write) undecided(err error) bool {
	if !w.inDoubt && fault.Is(err, fault.Timeout) {
		w.setInDoubt()
	}
	if !w.inDoubt || w.input == 0 || !fault.CodeOf(err).Retryable() {
		return false
	}
	w.c.Actor.mu.Lock()
	defer w.c.Actor.mu.Unlock()
	return !w.c.Actor.dead // if the actor has moved, the user's next home node proposes the entry instead
}

// setInDoubt marks the write's outcome as unknown: the entry may be committed already, or may commit later.
func (w *write) setInDoubt() {
	w.inDoubt = true
	if w.input != 0 {
		w.c.Actor.startInDoubtTimeout(w.c.Session, w.input)
	}
}

// startInDoubtTimeout starts a timer when it is unknown whether the log write for a client's stanza was committed. The
// client's later stanzas are blocked until the outcome is known.
//
// If this node is partitioned when the timer expires, it disconnects the client, because another node may know the
// outcome. Otherwise the client stays connected, since reconnecting would lead to the same home node. The timer does
// not restart if this node rejoins the cluster and is partitioned again.
func (a *Actor) startInDoubtTimeout(at *Attached, input uint64) {
	timeout := inDoubtTimeout
	if at.session != nil {
		timeout -= time.Since(at.session.InDoubtSince(input))
	}
	a.scheduleInDoubtCheck(at, input, timeout)
}

// scheduleInDoubtCheck sets a timer for a client stanza that may or may not have been committed to the log. If this
// node is isolated from the cluster when the timer fires, the client is disconnected. The timer repeats until the
// write's result is known.
func (a *Actor) scheduleInDoubtCheck(at *Attached, input uint64, after time.Duration) {
	time.AfterFunc(after, func() {
		a.post(event{call: func(a *Actor) {
			if at.Gone() || at.current != input || a.r.ctx.Err() != nil {
				return
			}
			a.disconnectInDoubt(at)
			a.scheduleInDoubtCheck(at, input, inDoubtTimeout)
		}})
	})
}

func (a *Actor) disconnectInDoubt(at *Attached) {
	if a.ReadOnly() && !a.r.recovering.Load() && at != nil && at.session != nil {
		at.session.Disconnect()
		at.session.InDoubtSince(0) // restart the timeout
	}
}

// end queues the write's completion callback in the actor that requested the write. If end returns true, the caller
// must run that actor.
func (w *write) end(res fsm.Result) (start bool) {
	done := func(c *Ctx, _ error) {
		if at := c.Session; at != nil && w.input != 0 { // during the callback, restore the sequence number of the stanza that caused this write; the actor may be at a later stanza
			last := at.current
			at.current = w.input
			defer func() { at.current = last }()
		}
		w.done(c, res)
	}
	return w.c.forceEnqueue(w.c.completion(true, w.from, done, nil))
}

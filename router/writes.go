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
)

// Bounds of writing.
const (
	writeOverlap = 10 * time.Millisecond  // after which a record starts although another is in flight, as over a WAN; meanwhile entries gather
	writesAtOnce = 4                      // records in flight
	writeSlow    = 50 * time.Millisecond  // after which another one is begun all the same: nobody waits for the patience of others
	writeMost    = 64                     // entries of one record
	writePause   = 100 * time.Millisecond // before what is in doubt is written again

	doubtPatience = 10 * time.Second // of a client whose input is in doubt, with a node that is cut off
)

// write is an entry that an actor has to write to the message log.
type write struct {
	c     *Ctx
	from  jid.JID
	entry *log.Entry
	done  func(c *Ctx, res fsm.Result)
	input uint64 // of the session, so that a second one is known for a repeat; 0: it comes from no input
	doubt bool   // it may stand in the log, or come to stand there, whatever a proposal says
	joins bool   // it goes into the record of the one before it (Actor.Together)
}

// writes gathers what actors have to write to the message log into records, usually one in flight at a time, and
// brings them the outcomes. What may have been written is written again until
// the log says what came of it: no sender is told that a message failed which
// is delivered later.
type writes struct {
	r *Router

	mu       sync.Mutex
	waiting  []*write
	inFlight int         // records
	started  time.Time   // of the latest record
	timer    *time.Timer // starts the next record if none ends before; nil: never needed yet
	due      time.Time   // of timer; zero: it is stopped
}

// add has entries written, in one record and in this order; it never blocks. Each session has one record under way at a
// time, so that sessions bound what waits.
func (ws *writes) add(all ...*write) {
	for i, w := range all {
		w.joins = i > 0
	}
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.waiting = append(ws.waiting, all...)
	ws.startDue()
}

// delay returns how long after the latest record the next one starts, unless one in flight ends before.
func (ws *writes) delay() time.Duration {
	switch {
	case ws.inFlight >= writesAtOnce:
		return writeSlow
	case ws.inFlight == 0 || len(ws.waiting) >= writeMost:
		return 0
	}
	return writeOverlap
}

// startDue starts the records that are due, and sets the timer for the next one. The caller holds mu.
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

// setTimer has startDue run at a time; zero stops the timer. The caller holds mu.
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

// ended notes that a record is no longer in flight.
func (ws *writes) ended() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.inFlight--
	ws.startDue()
}

// stop is called when the router's context has ended. No record starts after it.
func (ws *writes) stop() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.setTimer(time.Time{})
}

// nextRecord removes what one record may hold. The caller holds mu.
func (ws *writes) nextRecord() []*write {
	n := min(len(ws.waiting), writeMost)
	for whole := n; n < len(ws.waiting) && ws.waiting[n].joins; n-- {
		if n == 1 { // more belongs together than a record holds
			n = whole
			break
		}
	}
	batch := slices.Clone(ws.waiting[:n])
	ws.waiting = slices.Delete(ws.waiting, 0, n)
	return batch
}

// record is one that is being written.
type record struct {
	ws    *writes
	batch []*write
}

func (rec *record) run() {
	defer rec.ws.r.wg.Done()
	left := rec.ws.try(rec.batch)
	rec.ws.ended()
	if len(left) > 0 {
		rec.ws.r.wg.Go(func() { rec.ws.insist(left) }) // it may take long, and workers are few
	}
}

// insist writes what is in doubt again, until nothing is.
func (ws *writes) insist(left []*write) {
	for len(left) > 0 && ws.pause() {
		left = ws.try(left)
	}
}

func (ws *writes) pause() bool {
	t := time.NewTimer(writePause)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ws.r.ctx.Done():
		return false
	}
}

// try proposes a record and returns what is in doubt after it.
func (ws *writes) try(batch []*write) (left []*write) {
	entries := make([]*log.Entry, len(batch))
	for i, w := range batch {
		entries[i] = w.entry
	}
	var results []fsm.Result
	err := ws.r.guarded(ws.r.ctx, func(ctx context.Context) (err error) {
		results, err = ws.r.messageLog.Propose(ctx, entries...)
		return err
	})
	if err != nil && ws.r.ctx.Err() != nil {
		return nil // the process ends; whose session goes on elsewhere proposes there again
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
		}
		if w.end(res) {
			woken = w.c.Actor
		}
	}
	woken.runHere(nil)
	return left
}

// undecided reports whether an entry whose proposal failed is to be proposed
// again: it may have been written, and its actor is still responsible for it.
func (w *write) undecided(err error) bool {
	if !w.doubt && fault.Is(err, fault.Timeout) {
		w.doubted()
	}
	if !w.doubt || w.input == 0 || !fault.CodeOf(err).Retryable() {
		return false
	}
	w.c.Actor.mu.Lock()
	defer w.c.Actor.mu.Unlock()
	return !w.c.Actor.dead // else the next home proposes it
}

// doubted notes that an entry may stand in the log, or come to stand there.
func (w *write) doubted() {
	w.doubt = true
	if w.input != 0 {
		w.c.Actor.limitDoubt(w.c.Session, w.input)
	}
}

// limitDoubt disconnects the client of an input that stays in doubt while this node is cut off: all that it sends
// waits behind that input, and other nodes may know the outcome. On a node that is not cut off nothing is gained
// by that: wherever the client went, the same home would be asked. A node that is cut off, comes back and is cut off
// again has the same clients waiting: their patience does not begin anew.
func (a *Actor) limitDoubt(at *Attached, input uint64) {
	patience := doubtPatience
	if at.session != nil {
		patience -= time.Since(at.session.Doubted(input))
	}
	a.lookAtDoubt(at, input, patience)
}

// lookAtDoubt does what limitDoubt says after a while, and then again and again until the input is settled.
func (a *Actor) lookAtDoubt(at *Attached, input uint64, after time.Duration) {
	time.AfterFunc(after, func() {
		a.post(event{call: func(a *Actor) {
			if at.gone || at.current != input || a.r.ctx.Err() != nil {
				return
			}
			a.disconnectInDoubt(at)
			a.lookAtDoubt(at, input, doubtPatience)
		}})
	})
}

func (a *Actor) disconnectInDoubt(at *Attached) {
	if a.ReadOnly() && at != nil && at.session != nil {
		at.session.Disconnect()
		at.session.Doubted(0) // its patience begins anew
	}
}

// InDoubt reports that an RPC for the session's input has timed out with an unknown outcome. On an isolated node
// it disconnects the client, which can then resume on a node that knows the outcome.
func (c *Ctx) InDoubt() { c.disconnectInDoubt(c.Session) }

// end brings the outcome to the actor. start: the caller sees to it that the actor runs.
func (w *write) end(res fsm.Result) (start bool) {
	done := func(c *Ctx, _ error) {
		if at := c.Session; at != nil && w.input != 0 { // others may have been written with it
			last := at.current
			at.current = w.input
			defer func() { at.current = last }()
		}
		w.done(c, res)
	}
	return w.c.Actor.insist(event{call: func(a *Actor) { a.finished(w.c, w.from, done, nil) }})
}

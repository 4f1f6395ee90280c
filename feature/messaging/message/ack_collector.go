package message

import (
	"context"
	"sync"
	"time"

	"muster/feature/messaging/message/state"
	"muster/log"
	"muster/log/deferred"
	"muster/router"
)

// Bounds of the collector.
const (
	collectSoon = 2 * time.Millisecond // what a client waits for gathers so long; the rest until that long before a tick
	collectMost = 4096                 // messages, or ended sessions, of one record
	recordsMost = 1024                 // session records of one log record
	recordBytes = 2 << 20              // after which no further session record is added
	collectMax  = 1 << 16              // messages that wait; beyond it some are given up, and will be offered again
	collectTry  = 10 * time.Second     // for one record to be written
	collectRest = time.Second          // before the next try
)

// collector gathers what clients have confirmed, the state of sessions and
// which have ended into few records. What is lost with the process is offered
// again, with the same ids.
type collector struct {
	propose proposeFunc

	mu      sync.Mutex
	now     gathered
	timer   *time.Timer // nil: nothing is to be written
	due     time.Time
	writing bool
	hurry   chan struct{} // closed to flush the deferred write that is under way; nil without one
	waiters []*waiter
	stopped bool
}

// gathered is what is to be written.
type gathered struct {
	queues   map[queue][]uint64
	arrivals []queue // in order of arrival
	numbers  int
	steps    map[uint64]state.Step
	told     map[uint64][]func() // by session: to be called when its step is written
	sessions map[uint64]*router.Recorded
	order    []uint64 // of sessions
	ended    []state.Ended
	urgent   bool // a client waits for it; otherwise it is written at the next tick
	barrier  bool // write a record even if there is nothing else
	partial  bool // of a batch: it left out a step, which waits for its session's record
}

// queue is where messages are that a session's client has.
type queue struct {
	owner           string
	session, claims uint64
}

func newGathered() gathered {
	return gathered{queues: map[queue][]uint64{}, steps: map[uint64]state.Step{}, told: map[uint64][]func(){}, sessions: map[uint64]*router.Recorded{}}
}

func (g *gathered) empty() bool {
	return len(g.arrivals) == 0 && len(g.steps) == 0 && len(g.order) == 0 && len(g.ended) == 0 && !g.barrier
}

func newCollector(propose proposeFunc) *collector {
	return &collector{propose: propose, now: newGathered()}
}

// gather lets fn add something that is to be written.
func (t *collector) gather(urgent bool, fn func(g *gathered)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped {
		return
	}

	fn(&t.now)
	if urgent {
		t.urge()
	}
	t.schedule(t.wait())
}

// urge makes the next write urgent, and the one under way, which it has to wait for. The caller holds mu.
func (t *collector) urge() {
	t.now.urgent = true
	if t.hurry != nil {
		close(t.hurry)
		t.hurry = nil
	}
}

// wait returns how long the gathering goes on. The caller holds mu.
func (t *collector) wait() time.Duration {
	if t.now.urgent {
		return collectSoon
	}
	return time.Until(deferred.Tick(time.Now().Add(collectSoon))) - collectSoon
}

// schedule has what is gathered written. The caller holds mu.
func (t *collector) schedule(after time.Duration) {
	due := time.Now().Add(after)
	switch {
	case t.writing: // it schedules the next write when it is done
	case t.timer == nil:
		t.timer, t.due = time.AfterFunc(after, t.write), due
	case due.Before(t.due):
		t.timer.Reset(after)
		t.due = due
	}
}

// add notes that messages wait no longer.
func (t *collector) add(taken router.Acknowledged) {
	t.gather(false, func(g *gathered) {
		if g.numbers+len(taken.Numbers) > collectMax && len(g.arrivals) > 0 {
			g.numbers -= len(g.queues[g.arrivals[0]])
			delete(g.queues, g.arrivals[0])
			g.arrivals = g.arrivals[1:]
		}
		g.addTaken(queue{taken.User.String(), taken.Session, taken.Claims}, taken.Numbers)
	})
}

// addTaken adds messages that wait no longer.
func (g *gathered) addTaken(in queue, numbers []uint64) {
	if _, known := g.queues[in]; !known {
		g.arrivals = append(g.arrivals, in)
	}
	g.queues[in] = append(g.queues[in], numbers...)
	g.numbers += len(numbers)
}

// confirm has it written how far a session's input is handled, and calls done then.
func (t *collector) confirm(s state.Step, urgent bool, done func()) {
	t.gather(urgent, func(g *gathered) {
		g.steps[s.Session] = sum(g.steps[s.Session], s)
		g.told[s.Session] = append(g.told[s.Session], done)
	})
}

// record has a session's state written in place of its earlier one, and where it begins if s has a cursor. Only the
// state that is written gets encoded.
func (t *collector) record(s *router.Recorded) {
	t.gather(s.Urgent, func(g *gathered) {
		if g.sessions[s.ID] == nil {
			g.order = append(g.order, s.ID)
		}
		g.sessions[s.ID] = s
		if s.Offered != 0 {
			g.steps[s.ID] = sum(g.steps[s.ID], state.Step{Session: s.ID, Claims: s.Claims, Cursor: s.Offered})
		}
	})
}

// sum is two steps of a session, one after the other, as one: input is numbered anew with each claim. Either may be none yet.
func sum(first, then state.Step) state.Step {
	cursor := max(first.Cursor, then.Cursor)
	first.Cursor, then.Cursor = cursor, cursor
	switch {
	case then.Session == 0 || first.Claims > then.Claims:
		return first
	case first.Claims == then.Claims:
		then.Confirmed = max(first.Confirmed, then.Confirmed)
		if !then.Told {
			then.Told, then.Refusals = first.Told, first.Refusals
		}
	}
	return then
}

// forget notes that a session has ended.
func (t *collector) forget(session, claims uint64) {
	t.gather(false, func(g *gathered) {
		if len(g.ended) < collectMax {
			g.ended = append(g.ended, state.Ended{Session: session, Claims: claims})
		}
	})
}

// write writes until nothing is left that is due.
func (t *collector) write() {
	for t.writeOnce(collectTry) {
	}
}

// writeOnce writes one record; false: nothing more is due, or the log does not take it now.
func (t *collector) writeOnce(most time.Duration) bool {
	t.mu.Lock()
	if t.writing || t.now.empty() {
		t.timer = nil
		t.mu.Unlock()
		return false
	}
	t.writing = true
	batch := t.now.part()
	t.beginWrite(&batch)
	t.now.urgent = !t.now.empty() // the rest of a large batch follows at once
	var terms deferred.Terms
	if !batch.urgent {
		t.hurry = make(chan struct{})
		terms = deferred.Terms{Tick: t.due.Add(collectSoon), Flush: t.hurry}
	}
	t.mu.Unlock()

	ctx, cancel := context.WithTimeout(deferred.With(context.Background(), terms), most)
	defer cancel()
	_, err := t.propose(ctx, batch.entries()...)
	if err == nil {
		for _, waiting := range batch.told {
			for _, done := range waiting {
				done()
			}
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.writing, t.hurry = false, nil
	if err == nil {
		t.endWrite()
		if t.now.urgent || t.now.empty() {
			return true
		}
		t.timer = nil
		t.schedule(t.wait())
		return false
	}
	t.now.putBack(&batch)
	t.restartWaiters()
	if t.timer = nil; !t.stopped {
		t.schedule(t.retryAfter())
	}
	return false
}

// part removes what one record may hold. A session's step and end never overtake its state: the log ignores the step
// of a session that is not on record, and a state after the end would put the session back on record.
func (g *gathered) part() gathered {
	out := *g
	*g = newGathered()
	taken := 0
	for i, in := range out.arrivals {
		if taken += len(out.queues[in]); taken > collectMost && i > 0 {
			for _, later := range out.arrivals[i:] {
				g.addTaken(later, out.queues[later])
			}
			out.arrivals = out.arrivals[:i]
			break
		}
	}
	if most := out.recordsThatFit(); len(out.order) > most {
		for _, id := range out.order[most:] {
			g.sessions[id] = out.sessions[id]
			if step, ok := out.steps[id]; ok {
				g.steps[id], g.told[id], out.partial = step, out.told[id], true
				delete(out.steps, id)
				delete(out.told, id)
			}
		}
		g.order, out.order = out.order[most:], out.order[:most:most]
	}
	ended := out.ended
	out.ended = nil
	for _, e := range ended {
		if len(out.ended) < collectMost && g.sessions[e.Session] == nil {
			out.ended = append(out.ended, e)
		} else {
			g.ended = append(g.ended, e)
		}
	}
	return out
}

// recordsThatFit returns how many of the session records go into the next log record.
func (g *gathered) recordsThatFit() (n int) {
	for size := 0; n < min(len(g.order), recordsMost) && size < recordBytes; n++ {
		size += entrySize(g.sessions[g.order[n]])
	}
	return n
}

// entries is what is gathered as a record: states of sessions first, since steps are only of sessions on record.
func (g *gathered) entries() (out []*log.Entry) {
	for _, id := range g.order {
		out = append(out, sessionEntry(g.sessions[id]))
	}
	if len(g.arrivals) > 0 || len(g.steps) > 0 || g.barrier {
		taken := make([]state.Taken, 0, len(g.arrivals))
		for _, in := range g.arrivals {
			taken = append(taken, state.Taken{Owner: in.owner, Session: in.session, Claims: in.claims, Numbers: g.queues[in]})
		}
		steps := make([]state.Step, 0, len(g.steps))
		for _, s := range g.steps {
			steps = append(steps, s)
		}
		out = append(out, state.TakenEntry(taken, steps))
	}
	if len(g.ended) > 0 {
		out = append(out, state.ForgetEntry(g.ended...))
	}
	return out
}

// putBack takes in again what could not be written; what came since is newer.
func (g *gathered) putBack(old *gathered) {
	for _, in := range old.arrivals {
		g.addTaken(in, old.queues[in])
	}
	for id, step := range old.steps {
		g.steps[id] = sum(step, g.steps[id])
	}
	for id, waiting := range old.told {
		g.told[id] = append(waiting, g.told[id]...)
	}
	for _, id := range old.order {
		if g.sessions[id] == nil {
			g.sessions[id] = old.sessions[id]
			g.order = append(g.order, id)
		}
	}
	g.ended = append(old.ended, g.ended...)
	g.urgent = g.urgent || old.urgent
}

// stop writes what is left, as far as the time allows.
func (t *collector) stop(ctx context.Context) {
	until := time.Now().Add(flushTime)
	if end, ok := ctx.Deadline(); ok && end.Before(until) {
		until = end
	}
	for time.Now().Before(until) {
		t.mu.Lock()
		idle := t.now.empty() && !t.writing
		t.urge()
		t.mu.Unlock()
		if idle || !t.writeOnce(time.Until(until)) && idle {
			break
		}
		time.Sleep(time.Millisecond) // a write that is under way
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
}

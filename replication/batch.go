package replication

import (
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/process/pause"
	"muster/log/deferred"
)

// tickLag is how long after a tick the leader appends deferred proposals, so that the followers' arrive in time. It holds
// a follower's for at most twice that, whatever their clocks show.
const tickLag = 5 * time.Millisecond

// flushNow is queued when a deferred proposal has become urgent. It ends the wait of the batch that is being gathered.
var flushNow = new(proposal)

// dueAt returns until when a local proposal of a tick may wait. It is zero for an urgent one.
func (g *Group) dueAt(tick time.Time) time.Time {
	if tick.IsZero() || g.raft.State() != raft.Leader {
		return tick
	}
	return tick.Add(tickLag)
}

// forwardedDue returns until when the leader holds a follower's deferred proposals.
func forwardedDue(now time.Time) time.Time {
	own, latest := deferred.Tick(now.Add(-tickLag)).Add(tickLag), now.Add(2*tickLag)
	if own.Before(latest) {
		return own
	}
	return latest
}

func (g *Group) flush() {
	select {
	case g.queue <- flushNow:
	default: // a full queue fills the batch
	}
}

// dispatch batches queued proposals into records and sends them. On an idle node an urgent proposal is sent at once.
// Under load, proposals accumulate while other records are in flight and during the pacer's delay.
func (g *Group) dispatch() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		var first *proposal
		select {
		case first = <-g.queue:
		case <-g.ctx.Done():
			return
		}
		if first == flushNow { // nothing waits
			continue
		}

		for g.trans.transferring.Load() && pause.For(g.ctx, transferPoll) == nil { // wait out a leadership transfer, which needs to acquire all of g.slots
		}
		select {
		case g.slots <- struct{}{}:
		case <-g.ctx.Done():
			return
		}
		if batch, urgent := g.gather(first, timer); len(batch) > 0 {
			g.send(batch, urgent)
		} else {
			<-g.slots
		}
	}
}

// begin marks a proposal as in flight. It returns false if the proposer has withdrawn it.
func (p *proposal) begin() bool { return p.stage.CompareAndSwap(queued, inFlight) }

// gather builds a batch from the given proposal, the queued ones and those that arrive within the batch delay, up to
// the batch limits. While all of them are deferred, it waits until the first is due.
func (g *Group) gather(first *proposal, timer *time.Timer) (batch []*proposal, urgent bool) {
	limit := g.cfg.Batch()
	until := time.Now().Add(max(limit.Delay, g.paceDelay()))
	var due time.Time
	entries, size := 0, 0
	for p := first; p != nil; p = g.next(timer, max(time.Until(until), time.Until(due))) {
		if p != flushNow && !p.begin() {
			continue
		}
		if len(batch) == 0 || p.due.Before(due) {
			due = p.due
		}
		if p == flushNow {
			continue
		}

		batch, entries, size = append(batch, p), entries+len(p.entries), size+p.size
		if entries >= limit.Entries || size >= limit.Bytes {
			break
		}
	}

	if len(batch) > 0 {
		g.pacer.started(time.Now(), entries, limit)
	}
	return batch, due.IsZero()
}

// next returns the next queued proposal, or nil if none comes in time.
func (g *Group) next(timer *time.Timer, wait time.Duration) *proposal {
	select {
	case p := <-g.queue:
		return p
	default:
		if wait <= 0 {
			return nil
		}
	}

	timer.Reset(wait)
	defer timer.Stop()
	select {
	case p := <-g.queue:
		return p
	case <-timer.C:
	case <-g.ctx.Done():
	}
	return nil
}

package replication

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/fault"
	"muster/internal/process/pause"
)

// OnLeadership registers fn to be called when this node becomes the leader (after applying all entries of earlier
// leaders) and when it loses leadership. Calls are sequential, from one goroutine. Register before serving traffic.
func (g *Group) OnLeadership(fn func(isLeader bool)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leadership = append(g.leadership, fn)
}

// watchLeadership keeps g.ready and g.verified in sync with Raft's state, and adapts the timeouts to the role and
// the disk.
func (g *Group) watchLeadership() {
	for {
		select {
		case <-g.raft.LeaderCh():
			g.setReady(false)
		case <-pause.Tick(g.cfg.Timing.VerifyInterval):
		case <-g.ctx.Done():
			g.setReady(false)
			return
		}
		if err := g.adjustTimeouts(); err != nil {
			g.cfg.Logger.Warn("patience_not_set", "log", g.cfg.Name, "err", err)
		}
		g.stayFollower()
		g.refreshLeadership()
	}
}

// refreshLeadership verifies leadership with a quorum and marks a new leader as ready.
func (g *Group) refreshLeadership() {
	if g.raft.State() != raft.Leader {
		g.setReady(false)
		return
	}
	if g.verify(g.cfg.Timing.NoQuorum) != nil || g.ready.Load() { // a failure shows up as a growing LeaderContact
		return
	}
	// Once the barrier record is applied, all entries of earlier leaders are applied too.
	if g.commitBarrier(g.ctx) == nil && g.raft.State() == raft.Leader {
		g.setReady(true)
	}
}

// commitBarrier appends an empty record on the leader and waits for it. Once it is committed, so are all earlier
// records.
func (g *Group) commitBarrier(ctx context.Context) error {
	const op = "replication.mark"
	f := g.raft.Apply(emptyRecord, enqueueTimeout)
	if err := g.awaitFuture(g.remaining(ctx, g.cfg.Timing.NoQuorum), f); err != nil {
		return &fault.Error{Code: leaderCode(err), Op: op, Err: err}
	}
	if out, ok := f.Response().(applied); ok {
		return out.err
	}
	return fault.New(fault.Internal, op, "", "")
}

func (g *Group) setReady(is bool) {
	if g.ready.Swap(is) == is {
		return
	}
	g.cfg.Logger.Info("leadership_changed", "log", g.cfg.Name, "node", g.cfg.NodeID, "leader", is, "term", g.raft.CurrentTerm())
	g.mu.Lock()
	fns := g.leadership
	g.mu.Unlock()
	for _, fn := range fns {
		fn(is)
	}
}

// watchLeaderChanges cancels and replaces g.leaderCtx whenever the leader changes or is lost, which aborts requests to
// the old leader.
func (g *Group) watchLeaderChanges() {
	seen := make(chan raft.Observation, 16)
	o := raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	g.raft.RegisterObserver(o)
	defer g.raft.DeregisterObserver(o)
	for {
		select {
		case <-seen:
			g.mu.Lock()
			g.leaderEnd()
			g.leaderCtx, g.leaderEnd = context.WithCancel(g.ctx)
			g.mu.Unlock()
		case <-g.ctx.Done():
			return
		}
	}
}

// untilLeaderChanges returns a context that is canceled when the leader changes or the timeout expires.
func (g *Group) untilLeaderChanges(most time.Duration) (context.Context, context.CancelFunc) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return context.WithTimeout(g.leaderCtx, most)
}

// leaderChanged returns a channel that is closed when the leader changes or is lost.
func (g *Group) leaderChanged() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.leaderCtx.Done()
}

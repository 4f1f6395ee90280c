package replication

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/fault"
)

// The Raft library's LeadershipTransfer (v1.7.3) is not used. It rejects all writes until its goroutine ends, and that
// goroutine can block for good on a follower that is unreachable, even across terms (hashicorp/raft issue 696). It also
// picks its target without regard to whether that responds.

const (
	transferPoll   = 2 * time.Millisecond // polling interval for the target's progress and this node's role during a transfer
	transferWrites = 6                    // a slow disk extends the transfer timeout by this many write durations, half of them for pending records
)

// TransferLeadership transfers leadership to the most suitable voter, if this node leads.
func (g *Group) TransferLeadership(ctx context.Context) error { return g.TransferLeadershipTo(ctx, 0) }

// TransferLeadershipTo transfers leadership to the given voter, if this node leads. The group itself has no preferred
// leader; the caller (monitor.Topology) decides which node should lead.
func (g *Group) TransferLeadershipTo(ctx context.Context, node uint32) error {
	if g.raft.State() != raft.Leader {
		return nil
	}
	return g.transfer(g.remaining(ctx, g.cfg.Timing.NoQuorum+transferWrites*g.SlowDisk()), node)
}

// campaignWait limits Campaign's wait for a busy main loop, since another node may be elected meanwhile.
const campaignWait = 100 * time.Millisecond

// election records that this node has caused an election, in order to end a term.
type election struct {
	term uint64
	at   time.Time
}

// mayRun reports whether the election was to end that term, and has not timed out. The receiver may be nil.
func (e *election) mayRun(term uint64, timeout time.Duration) bool {
	return e != nil && e.term == term && time.Since(e.at) < timeout
}

// Campaign starts an election immediately, without a pre-vote, if this node is still in the given term and does not lead
// it. It reports whether it did. Call it on a voter that knows that the leader is down. An unnecessary election does
// not endanger Raft's safety; it only deposes the current leader.
func (g *Group) Campaign(term uint64) bool {
	role := g.raft.State()
	if role == raft.Leader || g.raft.CurrentTerm() != term {
		return false
	}
	if g.trans.handover.Load().mayRun(term, g.cfg.Timing.Election) {
		return false // this node stepped down for that candidate, whose vote request is on its way
	}
	if role == raft.Candidate && !g.offer(&raft.AppendEntriesRequest{RPCHeader: g.trans.header(""), Term: term}) { // only a follower obeys at once
		return false
	}

	g.trans.campaign.Store(&election{term, time.Now()})
	return g.offer(&raft.TimeoutNowRequest{RPCHeader: g.trans.header(g.trans.localID())})
}

// offer passes a request to the library's main loop unless that is busy for campaignWait.
func (g *Group) offer(request any) bool {
	busy := time.NewTimer(campaignWait)
	defer busy.Stop()
	select {
	case g.trans.inbox <- oneWayRPC(request):
		return true
	case <-busy.C:
		return false
	}
}

func (g *Group) isWitness(node uint32) bool {
	return g.cfg.Members != nil && slices.ContainsFunc(g.cfg.Members(), func(m Member) bool { return m.ID == node && m.Witness })
}

// transfer transfers leadership to the given voter, or to the most suitable one if the ID is 0. It returns nil once
// this node is no longer the leader. Meanwhile proposals wait in the queue, so that none fails and the target can catch
// up.
func (g *Group) transfer(most time.Duration, to uint32) error {
	failed := func(text string) error { return fault.New(fault.Unavailable, "replication.transfer", g.cfg.Name, text) }
	term := g.raft.CurrentTerm()
	if !g.trans.leads(term) {
		return errNotLeader
	}
	if !g.trans.transferring.CompareAndSwap(false, true) {
		return failed("another leadership transfer is in progress")
	}
	defer g.trans.transferring.Store(false)
	ctx, cancel := context.WithTimeout(g.ctx, most)
	defer cancel()
	responding := func() bool { return len(g.transferTargets(to)) > 0 }
	// A newly elected leader may not have a response from every voter yet.
	if !responding() && (to == 0 || !pollUntil(ctx, g.cfg.Timing.Heartbeat, responding)) {
		return failed("leadership cannot be transferred: no eligible voter is responding")
	}
	defer g.holdProposals(most / 2)()
	for _, node := range g.transferTargets(to) {
		if g.transferOnce(ctx, term, node) {
			return nil
		}
	}
	return failed("leadership cannot be transferred: no voter took over in time; this node remains the leader")
}

// transferTargets returns the responding voters that could take over leadership, those with the longest log first and
// witness nodes last. A nonzero argument restricts the result to that node.
func (g *Group) transferTargets(only uint32) []uint32 {
	voters, _ := g.servers()
	t := g.trans
	last := map[uint32]uint64{}
	t.mu.Lock()
	voters = slices.DeleteFunc(voters, func(v uint32) bool {
		ackedAt, ok := t.lastAck[v]
		last[v] = t.accepted[v].stored()
		return v == g.cfg.NodeID || only != 0 && v != only || !ok || time.Since(t.opened)-ackedAt > g.cfg.Timing.Heartbeat
	})
	t.mu.Unlock()
	slices.SortStableFunc(voters, func(a, b uint32) int { return cmp.Compare(last[b], last[a]) })
	witnesses := slices.DeleteFunc(slices.Clone(voters), func(v uint32) bool { return !g.isWitness(v) })
	return append(slices.DeleteFunc(voters, g.isWitness), witnesses...)
}

// holdProposals keeps new proposals queued until the returned function is called. It waits up to the given timeout for
// the proposals in flight to finish.
func (g *Group) holdProposals(most time.Duration) (release func()) {
	ctx, cancel := context.WithTimeout(g.ctx, most)
	defer cancel()
	g.flush() // a batch of deferred proposals holds a slot

	held := 0
	for held < cap(g.slots) && ctx.Err() == nil {
		select {
		case g.slots <- struct{}{}:
			held++
		case <-ctx.Done():
		}
	}
	return func() {
		for range held {
			<-g.slots
		}
	}
}

// transferOnce waits until a voter has the whole log and asks it to start an election. It reports whether this node has
// stopped being the leader of the given term.
func (g *Group) transferOnce(ctx context.Context, term uint64, node uint32) bool {
	t, id := g.trans, serverID(node)
	ended := func() bool { return !t.leads(term) }
	if !pollUntil(ctx, g.cfg.Timing.Election, func() bool { return ended() || t.hasWholeLog(node, term) }) || ended() {
		return ended()
	}
	t.handover.Store(&election{term, time.Now()})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // send in the background, because the RPC timeout is longer than the election timeout
		req := raft.TimeoutNowRequest{RPCHeader: t.header(t.localID())}
		if t.TimeoutNow(id, raft.ServerAddress(id), &req, &raft.TimeoutNowResponse{}) != nil {
			cancel()
		}
	}()
	return pollUntil(ctx, g.cfg.Timing.Election, ended)
}

// hasWholeLog reports whether a follower has accepted every record that this node has begun to store.
func (t *trackingTransport) hasWholeLog(node uint32, term uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	end := t.accepted[node]
	return end.term == term && end.stored() >= t.appended
}

// pollUntil polls the condition (done) and reports whether it became true before the timeout (most) expired.
func pollUntil(ctx context.Context, most time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	tick := time.NewTicker(transferPoll)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return done()
		}
	}
	return true
}

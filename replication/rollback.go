package replication

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/replication/pki"
)

const watermarkSaveInterval = 10 * time.Second // interval for saving the highest committed position seen on each node

// saveWatermarksLoop saves the watermarks (the highest committed position seen on each node) periodically and when the
// group closes. On the leader it also makes all nodes sample their table digests, so that callers of Health can detect
// diverged tables.
func (g *Group) saveWatermarksLoop() {
	for {
		select {
		case <-pause.Tick(watermarkSaveInterval):
		case <-g.ctx.Done():
		}
		if err := g.watermarks.save(g.cfg.FS, g.cfg.Dir); err != nil && g.ctx.Err() == nil {
			g.cfg.Logger.Warn("marks_not_kept", "log", g.cfg.Name, "err", err)
		}
		if g.ctx.Err() != nil {
			return
		}
		if g.IsLeader() && g.digests.age() >= compareInterval {
			_ = g.commitBarrier(g.ctx) // a failure is retried at the next tick
		}
	}
}

// end returns the term and index of this node's last record.
func (g *Group) end() logEnd {
	stats := g.raft.Stats()
	end := endIn(stats, "last_log")
	if snapshot := endIn(stats, "last_snapshot"); snapshot.Index > end.Index {
		return snapshot
	}
	return end
}

// endIn parses a term and an index from the Raft library's statistics. The name is "last_log" or "last_snapshot". The
// result is zero if the log is empty or there is no snapshot.
func endIn(stats map[string]string, name string) logEnd {
	term, _ := strconv.ParseUint(stats[name+"_term"], 10, 64)
	index, _ := strconv.ParseUint(stats[name+"_index"], 10, 64)
	return logEnd{term, index}
}

// checkRollback detects whether a node has lost committed records. It compares the node's status with the highest
// committed position seen on it (mark), which must have been read before the status was requested.
func (g *Group) checkRollback(h *NodeHealth, mark logEnd) {
	s := h.Status
	g.watermarks.mergeRollbacks(h.Rollbacks)
	switch {
	case s.LastLog >= mark.Index:
		g.watermarks.setCaughtUp(h.Node)
		g.watermarks.advance(h.Node, logEnd{s.LastTerm, s.Commit})
		if s.Role != roles[raft.Leader] || !g.IsLeader() || h.Node == g.cfg.NodeID || slices.Contains(slices.Concat(s.Voters, s.NonVoters), g.cfg.NodeID) {
			return
		}
		// Both nodes act as leaders, and the peer's Raft configuration does not list this node. The peer's log has
		// therefore diverged, which is reported as a rollback below.
	case h.Node == g.Leader() && s.Role == roles[raft.Leader] && g.hasLeaderContact():
		g.cfg.Logger.Error("records_lost", "log", g.cfg.Name, "from", s.LastLog+1, "to", mark.Index, "leader", h.Node)
		g.watermarks.acceptLoss(s.end())
		return
	}
	g.reportRollback(Rollback{Node: h.Node, Had: mark.Index, Has: s.LastLog, Since: time.Now()})
}

// reportRollback records that a node has lost committed records. If this node leads, it notifies the affected node
// directly. The other nodes learn of the rollback through health checks.
func (g *Group) reportRollback(p Rollback) {
	if g.watermarks.recordRollback(p) {
		g.cfg.Logger.Error("node_put_back", "log", g.cfg.Name, "peer", p.Node, "had", p.Had, "has", p.Has)
	} else if p.Has >= p.Had || time.Since(g.watermarks.since(p.Node)) < peerCheckTimeout {
		return // the rolled-back node was notified a moment ago
	}
	if p.Node == g.cfg.NodeID || g.raft.State() != raft.Leader {
		return
	}
	word := rollbackNotice{Rollback: p}
	if g.cfg.Peers != nil {
		word.Peers = g.cfg.Peers()
	}
	ctx, cancel := context.WithTimeout(g.ctx, peerCheckTimeout)
	defer cancel()
	if _, err := g.Call(ctx, p.Node, rollbackRPC, word); err != nil {
		g.cfg.Logger.Info("put_back_not_told", "log", g.cfg.Name, "peer", p.Node, "err", err)
	}
}

// rollbackNotice is the leader's notification to a rolled-back node.
type rollbackNotice struct {
	Rollback
	Peers []pki.Peer
}

// serveRollback handles the leader's notification that this node has lost committed records. If the local log is a
// prefix of the leader's, this node catches up as after any downtime.
//
// If the local Raft configuration dates from before the leader joined, this node may have led alone and written
// conflicting records. The local log is then discarded and copied from the other nodes.
func (g *Group) serveRollback(_ context.Context, from uint32, word rollbackNotice) (rpc.None, error) {
	word.Since = time.Now()
	g.abstainIfBehind(word.Had)
	if g.watermarks.recordRollback(word.Rollback) {
		g.cfg.Logger.Error("node_put_back", "log", g.cfg.Name, "peer", word.Node, "had", word.Had, "has", word.Has, "leader", from)
	}
	if voters, _ := g.servers(); len(voters) > 0 && !g.Lists(from) && !g.emptied.Load() { // an emptied node has not led
		go g.beginResync("its log is an older copy, from before node "+strconv.Itoa(int(from))+" was a member", word.Peers)
	}
	return rpc.None{}, nil
}

// serveWatermark replies with the highest committed log position that this node has seen on the calling node.
func (g *Group) serveWatermark(_ context.Context, from uint32, _ rpc.None) (logEnd, error) {
	return g.watermarks.get(from), nil
}

// rollbackGuard is a transport that keeps nodes that lost committed records out of elections, without affecting intact
// nodes. It uses each node's watermark, the highest committed position seen on that node.
//
// A candidate does not request the vote of a node whose watermark is ahead of the candidate's log, since that node
// would refuse if it had not lost data. A node also does not campaign while its log is behind its own watermark.
type rollbackGuard struct {
	voteTransport
	g *Group
}

// RequestVote implements raft.Transport.
func (t rollbackGuard) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !t.g.mayRequestVote(nodeOf(id), args.Term, logEnd{args.LastLogTerm, args.LastLogIndex}) {
		return errLogBehind
	}
	return t.voteTransport.RequestVote(id, target, args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t rollbackGuard) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !t.g.mayRequestVote(nodeOf(id), noTerm, logEnd{args.LastLogTerm, args.LastLogIndex}) {
		return errLogBehind
	}
	return t.voteTransport.RequestPreVote(id, target, args, resp)
}

// AppendEntries implements raft.Transport and tracks the highest committed position stored on each follower. A follower
// that accepts a request has all committed records up to the request's end. One that rejects it reports its last index,
// which may reveal a rollback.
func (t rollbackGuard) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	node, mark := nodeOf(id), t.g.watermarks.get(nodeOf(id))
	err := t.voteTransport.AppendEntries(id, target, req, resp)
	if err != nil {
		return err
	}
	if !resp.Success {
		if resp.LastLog < mark.Index {
			go t.g.reportRollback(Rollback{Node: node, Had: mark.Index, Has: resp.LastLog, Since: time.Now()})
		}
		return nil
	}
	t.g.markAccepted(node, req)
	return nil
}

// markAccepted advances the watermark of a follower that has accepted a request.
func (g *Group) markAccepted(node uint32, req *raft.AppendEntriesRequest) {
	if p := positionOf(req); min(p.last, p.commit) > 0 {
		g.watermarks.advance(node, logEnd{p.lastTerm, min(p.last, p.commit)})
	}
}

var errLogBehind = fault.New(fault.Stale, "replication.vote", "", "this node does not stand for Raft leader, because its log may lack committed records; it resynchronizes automatically")

// mayRequestVote reports whether this node may request the given node's vote in a term. The end of the local log (mine)
// must not be behind a committed position seen on either node, and this node must not abstain, unless no voter has more.
func (g *Group) mayRequestVote(node uint32, term uint64, mine logEnd) bool {
	if g.trans.raft.Load() == nil || g.emptied.Load() || !g.watermarksFetched() {
		return false
	}
	g.watermarks.mu.Lock()
	needs := g.watermarks.own
	if of := g.watermarks.byNode[node]; needs.isBehind(of) {
		needs = of
	}
	g.watermarks.mu.Unlock()
	behind := mine.isBehind(needs)
	if (behind || g.Abstains()) && !g.isMostAdvanced(g.cfg.NodeID, term, mine) {
		return false
	}
	if behind { // as when all VMs were reverted together
		g.cfg.Logger.Error("records_lost", "log", g.cfg.Name, "from", mine.Index+1, "reason", "all nodes were rolled back to older copies of their data")
		g.watermarks.acceptLoss(mine)
	}
	return true
}

// watermarksFetched reports whether all other voters have sent the highest committed position that they have seen on
// this node, or the watermarkWait timeout has expired.
func (g *Group) watermarksFetched() bool {
	if time.Since(g.started) > watermarkWait {
		return true
	}
	voters, _ := g.servers()
	g.watermarks.mu.Lock()
	defer g.watermarks.mu.Unlock()
	return !slices.ContainsFunc(voters, func(v uint32) bool { return v != g.cfg.NodeID && !g.watermarks.replied[v] })
}

// fetchWatermarks asks every other member for the highest committed position that it has seen on this node. It retries
// until each has replied once.
func (g *Group) fetchWatermarks() {
	tick := time.NewTicker(watermarkWait / 10)
	defer tick.Stop()
	for {
		var left atomic.Bool
		g.forEachMember(func(_ int, m Member) {
			if m.ID != g.cfg.NodeID && !g.fetchWatermark(m.ID) {
				left.Store(true)
			}
		})
		if !left.Load() {
			return
		}
		select {
		case <-tick.C:
			tick.Reset(min(time.Since(g.started)/10+watermarkWait/10, watermarkSaveInterval))
		case <-g.ctx.Done():
			return
		}
	}
}

// fetchWatermark asks a peer for the highest committed position that it has seen on this node. It returns true if the
// peer replied, now or earlier. An older release that lacks the RPC counts as having replied.
func (g *Group) fetchWatermark(node uint32) bool {
	g.watermarks.mu.Lock()
	asked := g.watermarks.replied[node]
	g.watermarks.mu.Unlock()
	if asked {
		return true
	}
	ctx, cancel := context.WithTimeout(g.ctx, peerCheckTimeout)
	defer cancel()
	had, err := g.Call(ctx, node, watermarkRPC, rpc.None{})
	g.abstainIfBehind(had.Index)
	g.watermarks.mu.Lock()
	defer g.watermarks.mu.Unlock()
	if g.watermarks.own.isBehind(had) {
		g.watermarks.own = had
	}
	g.watermarks.replied[node] = err == nil || fault.Is(err, fault.NotSupported)
	return g.watermarks.replied[node]
}

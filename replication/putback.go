package replication

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/fault"
	"muster/replication/pki"
)

const marksStep = 10 * time.Second // between writes of the marks

// keepMarks writes the marks now and then, and when the group closes. The leader
// also has the nodes' tables compared: whoever polls Health sees what differs.
func (g *Group) keepMarks() {
	tick := time.NewTicker(marksStep)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-g.ctx.Done():
		}
		if err := g.marks.save(g.cfg.FS, g.cfg.Dir); err != nil && g.ctx.Err() == nil {
			g.cfg.Logger.Warn("marks_not_kept", "log", g.cfg.Name, "err", err)
		}
		if g.ctx.Err() != nil {
			return
		}
		if g.IsLeader() && g.digests.age() >= compareStep {
			_ = g.mark(g.ctx) // it is tried again
		}
	}
}

// end is where this node's log ends.
func (g *Group) end() logEnd {
	return logEnd{endIn(g.raft.Stats(), "last_log").Term, g.raft.LastIndex()}
}

// endIn reads the end of the log or of the latest snapshot from the library's statistics. It is zero if that is empty.
func endIn(stats map[string]string, name string) logEnd {
	term, _ := strconv.ParseUint(stats[name+"_term"], 10, 64)
	index, _ := strconv.ParseUint(stats[name+"_index"], 10, 64)
	return logEnd{term, index}
}

// judge compares a node's answer with its mark from before the question.
func (g *Group) judge(h *NodeHealth, mark logEnd) {
	s := h.Status
	g.marks.hear(h.PutBack)
	switch {
	case s.LastLog >= mark.Index:
		g.marks.level(h.Node)
		g.marks.note(h.Node, logEnd{s.LastTerm, s.Commit})
		if s.Role != roles[raft.Leader] || !g.IsLeader() || h.Node == g.cfg.NodeID || slices.Contains(slices.Concat(s.Voters, s.NonVoters), g.cfg.NodeID) {
			return
		}
		// it leads a log of its own, of which this node knows nothing
	case h.Node == g.Leader() && s.Role == roles[raft.Leader] && g.leaderHeard():
		g.cfg.Logger.Error("records_lost", "log", g.cfg.Name, "from", s.LastLog+1, "to", mark.Index, "leader", h.Node)
		g.marks.truth(logEnd{s.LastTerm, s.LastLog})
		return
	}
	g.foundBehind(PutBack{Node: h.Node, Had: mark.Index, Has: s.LastLog, Since: time.Now()})
}

// foundBehind notes a node whose log ends before its mark; a leader tells the node itself, and Health all others.
func (g *Group) foundBehind(p PutBack) {
	if g.marks.found(p) {
		g.cfg.Logger.Error("node_put_back", "log", g.cfg.Name, "peer", p.Node, "had", p.Had, "has", p.Has)
	} else if p.Has >= p.Had || time.Since(g.marks.since(p.Node)) < lookTime {
		return // told a moment ago
	}
	if p.Node == g.cfg.NodeID || g.raft.State() != raft.Leader {
		return
	}
	word := putBackWord{PutBack: p}
	if g.cfg.Peers != nil {
		word.Peers = g.cfg.Peers()
	}
	b, err := json.Marshal(word)
	if err != nil {
		return // numbers and addresses only
	}
	ctx, cancel := context.WithTimeout(g.ctx, lookTime)
	defer cancel()
	if _, err := g.Call(ctx, p.Node, "put-back", b); err != nil && !fault.Is(err, fault.NotSupported) { // an older release does not know the word
		g.cfg.Logger.Info("put_back_not_told", "log", g.cfg.Name, "peer", p.Node, "err", err)
	}
}

// putBackWord is what a leader tells a node that came back with an older copy of its data.
type putBackWord struct {
	PutBack
	Peers []pki.Peer
}

// servePutBack hears from a leader that this node's data is an older copy. A log
// that the leader's follows from is filled up as after any absence. One whose
// configuration is from before the leader was a member is none of this cluster's any
// more: this node may have led it alone, and it goes.
func (g *Group) servePutBack(_ context.Context, from uint32, request []byte) ([]byte, error) {
	var word putBackWord
	if err := json.Unmarshal(request, &word); err != nil {
		return nil, fault.Wrap(err, fault.BadRequest, "replication.putback", "")
	}
	word.Since = time.Now()
	if g.marks.found(word.PutBack) {
		g.cfg.Logger.Error("node_put_back", "log", g.cfg.Name, "peer", word.Node, "had", word.Had, "has", word.Has, "leader", from)
	}
	if voters, _ := g.servers(); len(voters) > 0 && !g.Lists(from) {
		go g.beginAnew("its log is an older copy, from before node "+strconv.Itoa(int(from))+" was a member", word.Peers)
	}
	return nil, nil
}

// serveKnown answers what this node knows of how far the asking one's log had come.
func (g *Group) serveKnown(_ context.Context, from uint32, _ []byte) ([]byte, error) {
	return json.Marshal(g.marks.get(from))
}

// soundVotes keeps nodes that were put back out of elections, which asks nothing of
// nodes that were not: a vote is not asked of a node whose log had come further than the candidate's, since
// it would refuse it if it remembered; and a node does not stand while its own log is behind what it had.
type soundVotes struct {
	voteTransport
	g *Group
}

// RequestVote implements raft.Transport.
func (t soundVotes) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !t.g.mayAsk(nodeOf(id), logEnd{args.LastLogTerm, args.LastLogIndex}) {
		return errNoSay
	}
	return t.voteTransport.RequestVote(id, target, args, resp)
}

// RequestPreVote implements raft.WithPreVote.
func (t soundVotes) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !t.g.mayAsk(nodeOf(id), logEnd{args.LastLogTerm, args.LastLogIndex}) {
		return errNoSay
	}
	return t.voteTransport.RequestPreVote(id, target, args, resp)
}

// AppendEntries implements raft.Transport: a follower that took a request has all
// that was committed up to its end, and one that refuses says where its log ends.
func (t soundVotes) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	node, mark := nodeOf(id), t.g.marks.get(nodeOf(id))
	err := t.voteTransport.AppendEntries(id, target, req, resp)
	if err != nil {
		return err
	}
	if !resp.Success {
		if resp.LastLog < mark.Index {
			go t.g.foundBehind(PutBack{Node: node, Had: mark.Index, Has: resp.LastLog, Since: time.Now()})
		}
		return nil
	}
	end := logEnd{req.PrevLogTerm, req.PrevLogEntry}
	if n := len(req.Entries); n > 0 {
		end = logEnd{req.Entries[n-1].Term, req.Entries[n-1].Index}
	}
	if end.Index = min(end.Index, req.LeaderCommitIndex); end.Index > 0 {
		t.g.marks.note(node, end)
	}
	return nil
}

var errNoSay = fault.New(fault.Stale, "replication.vote", "", "this node, or the one to be asked, has an older copy of the log than it had")

// mayAsk reports whether this node, whose log ends at mine, may ask a node for its vote.
func (g *Group) mayAsk(node uint32, mine logEnd) bool {
	if g.trans.raft.Load() == nil || !g.learned() {
		return false
	}
	g.marks.mu.Lock()
	needs := g.marks.own
	if of := g.marks.of[node]; needs.lacks(of) {
		needs = of
	}
	g.marks.mu.Unlock()
	return !mine.lacks(needs) || g.nobodyHas(mine)
}

// learnTime is how long after its start a node waits with elections for those that do not say what they know of it.
const learnTime = 1500 * time.Millisecond

// learned reports whether this node may know by now what the others know of it.
func (g *Group) learned() bool {
	if time.Since(g.opened) > learnTime {
		return true
	}
	voters, _ := g.servers()
	g.marks.mu.Lock()
	defer g.marks.mu.Unlock()
	return !slices.ContainsFunc(voters, func(v uint32) bool { return v != g.cfg.NodeID && !g.marks.asked[v] })
}

// learn asks all others how far they know this node's log had come, until each has answered once.
func (g *Group) learn() {
	tick := time.NewTicker(learnTime / 10)
	defer tick.Stop()
	for {
		var left atomic.Bool
		g.each(func(_ int, m Member) {
			if m.ID != g.cfg.NodeID && !g.learnFrom(m.ID) {
				left.Store(true)
			}
		})
		if !left.Load() {
			return
		}
		select {
		case <-tick.C:
			tick.Reset(min(time.Since(g.opened)/10+learnTime/10, marksStep))
		case <-g.ctx.Done():
			return
		}
	}
}

// learnFrom asks one node, unless it has answered. Older releases do not know the question.
func (g *Group) learnFrom(node uint32) bool {
	g.marks.mu.Lock()
	asked := g.marks.asked[node]
	g.marks.mu.Unlock()
	if asked {
		return true
	}
	ctx, cancel := context.WithTimeout(g.ctx, lookTime)
	defer cancel()
	answer, err := g.Call(ctx, node, "known", nil)
	var had logEnd
	if err == nil {
		err = json.Unmarshal(answer, &had)
	}
	g.marks.mu.Lock()
	defer g.marks.mu.Unlock()
	if g.marks.own.lacks(had) {
		g.marks.own = had
	}
	g.marks.asked[node] = err == nil || fault.Is(err, fault.NotSupported)
	return g.marks.asked[node]
}

// nobodyHas reports whether all voters answer and none has more than this node.
// Then what they had, all of them were put back from, for example with a whole
// cluster whose machines were reverted together: it is lost, and the best log there is goes on.
func (g *Group) nobodyHas(mine logEnd) bool {
	voters, _ := g.servers()
	for _, v := range voters {
		if v == g.cfg.NodeID {
			continue
		}
		ctx, cancel := context.WithTimeout(g.ctx, lookTime)
		answer, err := g.Call(ctx, v, "status", nil)
		cancel()
		var h NodeHealth
		if err != nil || json.Unmarshal(answer, &h) != nil || mine.lacks(logEnd{h.Status.LastTerm, h.Status.LastLog}) {
			return false
		}
	}
	g.cfg.Logger.Error("records_lost", "log", g.cfg.Name, "from", mine.Index+1, "reason", "every node came back with an older copy")
	g.marks.truth(mine)
	return true
}

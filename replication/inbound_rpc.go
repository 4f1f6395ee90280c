package replication

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// The Raft library (v1.7.3) handles heartbeats on the connection's goroutine, so that a follower with a slow disk still
// answers them. That handler changes term and role while the main loop uses them: a deposed leader can append records
// under its successor's term, and a term can decrease (hashicorp/raft issue 695). The transport therefore passes every
// RPC to the main loop, and itself answers the heartbeats that change no term.

// Consumer implements raft.Transport.
func (t *trackingTransport) Consumer() <-chan raft.RPC { return t.inbox }

// SetHeartbeatHandler implements raft.Transport. It routes heartbeats to t.receiveHeartbeat instead of the Raft
// library's handler. That handler is saved only for use by endLogWith.
func (t *trackingTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.mu.Lock()
	t.direct = handle
	t.mu.Unlock()
	t.NetworkTransport.SetHeartbeatHandler(t.receiveHeartbeat)
}

// deliver passes an RPC to the Raft library's main loop. It returns when the loop has begun to handle it, or the group
// closes.
func (t *trackingTransport) deliver(rpc raft.RPC) {
	select {
	case t.inbox <- rpc:
	case <-t.closing:
	}
}

// oneWayRPC returns an RPC whose response is discarded.
func oneWayRPC(command any) raft.RPC {
	return raft.RPC{Command: command, RespChan: make(chan raft.RPCResponse, 1)}
}

// receiveHeartbeat answers a heartbeat of the current term without waiting for the Raft library's main loop, and queues
// a copy for that loop.
func (t *trackingTransport) receiveHeartbeat(rpc raft.RPC) {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	r := t.raft.Load()
	t.noteLeader(rpc)
	if !ok || r == nil || r.State() == raft.Shutdown || req.Term != r.CurrentTerm() {
		t.deliver(rpc)
		return
	}
	select {
	case t.ackedHeartbeats <- req:
	default: // drop the copy: the previous heartbeat is still queued for Raft's main loop
	}
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: t.header(t.localID()), Term: req.Term, LastLog: r.LastIndex(), Success: true}, nil)
}

// noteLeader records the arrival of a current leader's request. The library's LastContact does not serve: a busy main
// loop has not seen the request yet, and a vote or a step-down also counts there.
func (t *trackingTransport) noteLeader(rpc raft.RPC) {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if r := t.raft.Load(); ok && r != nil && req.Term >= r.CurrentTerm() {
		t.leaderHeard.Store(int64(time.Since(t.opened)))
	}
}

// receive passes incoming RPCs to the main loop until the group closes.
func (g *Group) receive() {
	t, delayed := g.trans, make(chan raft.RPC)
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if t.noteLeader(rpc); !g.delayReplay(rpc, delayed) && !g.intercept(rpc) {
				t.deliver(rpc)
			}
		case rpc := <-delayed:
			if !g.intercept(rpc) {
				t.deliver(rpc)
			}
		case req := <-t.ackedHeartbeats:
			t.deliver(oneWayRPC(req))
		case <-t.closing:
			return
		}
	}
}

var (
	errNotFromLeader = errors.New("leadership transfer rejected: the sender is no longer the leader")
	errCampaigning   = errors.New("pre-vote rejected: this node is a candidate in that term")
)

// intercept adjusts or answers an RPC that the Raft library would mishandle, and reports whether it answered.
func (g *Group) intercept(rpc raft.RPC) bool {
	switch req := rpc.Command.(type) {
	case *raft.TimeoutNowRequest: // this request has no term, so a delayed one would depose a later leader
		if leader := g.Leader(); leader != 0 && leader != nodeOf(string(req.ID)) {
			rpc.Respond(&raft.TimeoutNowResponse{}, errNotFromLeader)
			return true
		}
	case *raft.RequestPreVoteRequest:
		if g.trans.campaign.Load().mayRun(req.Term-1, g.cfg.Timing.Election) { // the library would grant it, and split the vote
			rpc.Respond(nil, errCampaigning)
			return true
		}
		return g.screenVote(rpc, req.RPCHeader, noTerm, logEnd{req.LastLogTerm, req.LastLogIndex})
	case *raft.RequestVoteRequest:
		return g.screenVote(rpc, req.RPCHeader, req.Term, logEnd{req.LastLogTerm, req.LastLogIndex})
	case *raft.AppendEntriesRequest:
		g.skipCompacted(req)
	case *raft.InstallSnapshotRequest:
		return g.confirmRedundant(rpc, req)
	}
	return false
}

package replication

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/fault"
)

// The group elects whichever voter Raft picks. Its owner decides where leadership belongs (monitor.Topology) and moves it with these calls.

// Position is the part of Status that is cheap enough for every heartbeat.
type Position struct {
	Leader    uint32 // 0: none known
	Term      uint64
	LastTerm  uint64
	LastIndex uint64
	Applied   uint64
	Room      Room
}

// Position returns where this node stands in the log.
func (g *Group) Position() Position {
	end := g.end()
	room, _ := g.cfg.room()
	return Position{Leader: g.Leader(), Term: g.raft.CurrentTerm(), LastTerm: end.Term, LastIndex: end.Index,
		Applied: g.Applied(), Room: room}
}

// Releasing reports whether this node is giving up its vote before its removal (Release).
func (g *Group) Releasing() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Now().Before(g.leaving[g.cfg.NodeID])
}

// TransferLeadership has the most advanced voter take over, if this node leads.
func (g *Group) TransferLeadership(ctx context.Context) error {
	return g.transfer(ctx, g.raft.LeadershipTransfer)
}

// TransferLeadershipTo has a voter take over, if this node leads. Proposals wait meanwhile, so the voter should be caught up.
func (g *Group) TransferLeadershipTo(ctx context.Context, node uint32) error {
	id := serverID(node)
	return g.transfer(ctx, func() raft.Future { return g.raft.LeadershipTransferToServer(id, raft.ServerAddress(id)) })
}

func (g *Group) transfer(ctx context.Context, start func() raft.Future) error {
	if g.raft.State() != raft.Leader {
		return nil
	}
	return fault.Wrap(g.within(g.remaining(ctx, g.cfg.Timing.NoQuorum), start()), fault.Unavailable, "replication.transfer", g.cfg.Name)
}

// Campaign starts an election now, without pre-vote, if this node is still a follower in that term. It is for a voter
// that knows that the leader is down. Raft is safe whenever an election starts; a needless one only deposes the leader.
func (g *Group) Campaign(term uint64) error {
	if g.raft.State() != raft.Follower || g.raft.CurrentTerm() != term {
		return nil
	}
	// The library has no call for this but the request of a leadership transfer, which the node sends to itself.
	id := serverID(g.cfg.NodeID)
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: g.trans.EncodePeer(id, raft.ServerAddress(id))}
	err := g.trans.NetworkTransport.TimeoutNow(id, raft.ServerAddress(id), &raft.TimeoutNowRequest{RPCHeader: header}, &raft.TimeoutNowResponse{})
	return fault.Wrap(err, fault.Unavailable, "replication.campaign", g.cfg.Name)
}

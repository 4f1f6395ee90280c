package replication

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/rpc"
)

// catchUpTransport brings a follower that is far behind up to date (DESIGN.md, "Catching up").
type catchUpTransport struct{ rollbackGuard }

const (
	catchUpPoll = time.Second // interval at which the leader checks a snapshot transfer's progress

	replayRecords = 4096     // maximum records per AppendEntries request, for a follower that lags by at least half that many
	maxBacklog    = 16 << 20 // bytes of committed but unapplied records above which a follower delays further requests
	backlogPoll   = 5 * time.Millisecond
)

// followerState tells the leader where a lagging follower's log ends, and which snapshot the follower is receiving. It
// is the reply to catchUpRPC.
type followerState struct {
	Term     uint64    `json:"term"`
	Last     logEnd    `json:"last"`
	Snapshot logEnd    `json:"snapshot"`
	Staged   *snapMeta `json:"staged,omitempty"` // metadata of the snapshot being received, without the file list
	Source   uint32    `json:"source,omitempty"`
	Complete bool      `json:"complete,omitempty"`
	Stalled  bool      `json:"stalled,omitempty"` // true if the snapshot transfer from node Source is stuck, so that starting a new one is better than waiting
}

// serveCatchUp tells the leader where this follower's log ends and which snapshot the follower is receiving. If a
// snapshot is being installed, the reply waits until the installation ends.
func (g *Group) serveCatchUp(context.Context, uint32, rpc.None) (followerState, error) {
	s := g.staging.state() // read first: installing a snapshot clears this state before it changes the positions read below
	s.Last, s.Snapshot = g.settledEnds()
	s.Term = g.raft.CurrentTerm()
	return s, nil
}

func (g *Group) followerState(node uint32) (followerState, error) {
	ctx, cancel := context.WithTimeout(g.ctx, g.cfg.Timing.RPC)
	defer cancel()
	return g.rpc.call(ctx, node, catchUpRPC, rpc.None{})
}

// continuesFrom reports whether this node can replicate to a follower whose log ends at the given record. That record
// must be in this node's log, or be the last one of its latest snapshot.
func (g *Group) continuesFrom(end logEnd) bool {
	if snap := g.snaps.latest(); snap != nil && snap.end() == end {
		return true
	}
	return g.stores(end)
}

// stores reports whether this node's log has a record with the given index and term.
func (g *Group) stores(end logEnd) bool {
	var l raft.Log
	return end.Index > 0 && g.log.GetLog(end.Index, &l) == nil && l.Term == end.Term
}

// InstallSnapshot implements raft.Transport. It reports success once the follower's log matches this node's log up to
// req.LastLogIndex. It need not send the snapshot that the Raft library chose: an earlier snapshot plus the records
// after it gives the same result.
func (t catchUpTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	g, node := t.g, nodeOf(id)
	<-t.running
	s, err := g.followerState(node)
	if stream, ok := data.(io.Closer); ok {
		_ = stream.Close() // the snapshot that the Raft library opened is not read here; closing it allows its deletion
	}
	for ; err == nil; s, err = g.followerState(node) {
		usable := s.Staged != nil && g.continuesFrom(s.Staged.end())
		switch {
		case !t.leads(req.Term) || !g.Lists(node):
			return errTermEnded
		case s.Term > req.Term:
			resp.Term = s.Term
			return nil
		case g.continuesFrom(s.Last):
			return t.sendLog(id, s.Last, req, resp)
		case g.continuesFrom(s.Snapshot):
			return t.sendLog(id, s.Snapshot, req, resp)
		case usable && s.Complete:
			if err := t.installStaged(id, s.Staged, *req, resp); err != nil || !resp.Success {
				return err
			}
			return t.sendLog(id, s.Staged.end(), req, resp)
		case usable && s.Source != g.cfg.NodeID && !s.Stalled: // a former leader is still sending its snapshot to the follower
			g.retention.holdForTransfer(node, s.Staged.Index)
			err = g.awaitSending(&sending{})
		default:
			err = g.awaitSending(g.startSending(node))
		}
		if err != nil {
			return err
		}
	}
	t.awaitHeartbeat(id, req.Term)
	return err
}

// installStaged asks the follower to install the snapshot m, whose files the follower has already received. The
// InstallSnapshot request names the snapshot but carries no files.
func (t catchUpTransport) installStaged(id raft.ServerID, m *snapMeta, req raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse) error {
	t.g.stopSending(nodeOf(id))
	t.g.retention.holdForTransfer(nodeOf(id), m.Index)
	ref := encodeSnapRef(m.ID)
	req.LastLogIndex, req.LastLogTerm, req.Size = m.Index, m.Term, int64(len(ref))
	req.Configuration, req.ConfigurationIndex = raft.EncodeConfiguration(m.Configuration), m.ConfigurationIndex
	return t.rollbackGuard.InstallSnapshot(id, raft.ServerAddress(id), &req, resp, bytes.NewReader(ref))
}

var errNewerSnapshot = errors.New("the follower is past this snapshot; replication continues from the latest one")

// sendLog sends log records in place of the snapshot that the Raft library wants to send. It starts after the record
// prev and continues at least to snap.LastLogIndex. It fills in resp from the follower's last response.
func (t catchUpTransport) sendLog(id raft.ServerID, prev logEnd, snap *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse) error {
	g, node, end := t.g, nodeOf(id), snap.LastLogIndex
	g.stopSending(node)
	if prev.Index > end { // the follower's log extends past the snapshot; the Raft library will resend the records after the snapshot
		if g.snaps.covered() > end {
			return errNewerSnapshot
		}
		end = g.raft.LastIndex() // send a record of the current term: the follower needs one to accept the resent records (see skipCompacted)
	}
	for {
		g.retention.holdForTransfer(node, prev.Index)
		req := &raft.AppendEntriesRequest{RPCHeader: snap.RPCHeader, Term: snap.Term, PrevLogEntry: prev.Index, PrevLogTerm: prev.Term,
			LeaderCommitIndex: g.raft.CommitIndex()}
		if err := t.fill(node, req, end); err != nil {
			return err
		}
		var answer raft.AppendEntriesResponse
		if err := t.rollbackGuard.AppendEntries(id, raft.ServerAddress(id), req, &answer); err != nil {
			return err
		}
		sent := positionOf(req)
		if prev = (logEnd{sent.lastTerm, sent.last}); !answer.Success || prev.Index >= end {
			resp.Term, resp.Success = answer.Term, answer.Success && prev.Index >= snap.LastLogIndex
			return nil
		}
		if !t.leads(snap.Term) || !g.Lists(node) {
			return errTermEnded
		}
	}
}

// AppendEntries implements raft.Transport. If the follower is far behind, it adds more committed records to the
// request. The Raft library sends at most maxAppend records per round trip. With small records on a WAN link, the
// follower would barely gain on the leader.
func (t catchUpTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if len(req.Entries) == maxAppend && req.LeaderCommitIndex >= req.PrevLogEntry+replayRecords/2 {
		if err := t.fill(nodeOf(id), req, req.LeaderCommitIndex); err != nil {
			return err
		}
	}
	return t.rollbackGuard.AppendEntries(id, target, req, resp)
}

// fill appends the next log records to req. It stops after the given end index, at replayRecords records, or at the
// follower's request size limit.
func (t catchUpTransport) fill(node uint32, req *raft.AppendEntriesRequest, end uint64) error {
	room := t.appendBytes(node)
	for _, l := range req.Entries {
		room -= len(l.Data) + recordCost
	}
	for next := positionOf(req).last + 1; next <= end && room > 0 && len(req.Entries) < replayRecords; next++ {
		l := new(raft.Log)
		if err := t.g.log.GetLog(next, l); err != nil {
			return err
		}
		req.Entries, room = append(req.Entries, l), room-len(l.Data)-recordCost
	}
	return nil
}

// delayReplay slows down a follower that receives committed records faster than it applies them. Otherwise the Raft
// library would queue hundreds of megabytes in memory.
//
// It reports whether it delayed the AppendEntries request. A delayed request is sent to the resume channel once the
// backlog has shrunk, and always well before the RPC times out.
func (g *Group) delayReplay(rpc raft.RPC, resume chan<- raft.RPC) bool {
	backlogged := func() bool {
		return g.log.sizes.between(g.Applied(), g.raft.CommitIndex()) > maxBacklog && g.cfg.Machine.Halted() == nil
	}
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || len(req.Entries) == 0 || req.LeaderCommitIndex < positionOf(req).last || !backlogged() {
		return false
	}
	g.done.Go(func() {
		for began := time.Now(); g.ctx.Err() == nil && backlogged() && time.Since(began) < g.cfg.Timing.RPC/4; {
			time.Sleep(backlogPoll)
		}
		select {
		case resume <- rpc:
		case <-g.ctx.Done():
		}
	})
	return true
}

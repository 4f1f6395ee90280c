package replication

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/storage/smallfile"
)

// Raft relies on a voter to remember what it has acknowledged. A node whose log is empty or was rolled back therefore
// abstains from elections, like a new member, until it has caught up (DESIGN.md, 19).

// abstainFile marks a log as incomplete, so that a restart in the middle of catching up does not return the vote. It
// holds a JSON boolean: whether the log was empty when the abstention began.
const abstainFile = "incomplete"

var errAbstains = fault.New(fault.Unavailable, "replication.vote", "", "this node has lost its Raft log and does not vote until it has caught up")

// Abstains reports whether this node may lack records that it has acknowledged, and so does not count toward electing a leader.
func (g *Group) Abstains() bool { return g.abstaining.Load() }

func (g *Group) abstainPath() string { return g.cfg.FS.PathJoin(g.cfg.Dir, abstainFile) }

// openAbstention runs before Raft starts.
func (g *Group) openAbstention(empty bool) error {
	if !empty {
		err := smallfile.ReadJSON(g.cfg.FS, g.abstainPath(), &empty)
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		empty = empty || err != nil
	}
	g.emptied.Store(empty)
	g.abstain()
	return fault.Wrap(g.saveAbstention(), fault.Internal, "replication.open", g.cfg.Dir)
}

func (g *Group) saveAbstention() error {
	return smallfile.WriteDurable(g.cfg.FS, g.abstainPath(), strconv.AppendBool(nil, g.emptied.Load()))
}

// markComplete ends the abstention of the log in dir for later starts.
func markComplete(fs vfs.FS, dir string) error {
	if err := fs.Remove(fs.PathJoin(dir, abstainFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return smallfile.SyncDir(fs, dir)
}

// abstainIfBehind abstains if the log ends before a committed index that another node has seen on this one.
func (g *Group) abstainIfBehind(had uint64) {
	if g.raft.LastIndex() < had {
		g.abstain()
	}
}

func (g *Group) abstain() {
	if g.abstaining.CompareAndSwap(false, true) {
		g.abstained <- struct{}{} // regainVote empties it before it ends the abstention
	}
}

// regainVote ends each abstention once this node has applied a record that was appended after it began.
func (g *Group) regainVote() {
	for {
		select {
		case <-g.abstained:
		case <-g.ctx.Done():
			return
		}
		if err := g.saveAbstention(); err != nil {
			g.cfg.Logger.Warn("abstention_not_saved", "log", g.cfg.Name, "err", err)
		}
		var barrier applied
		for barrier.index == 0 {
			if barrier, _ = g.propose(g.ctx, nil); barrier.index == 0 && pause.For(g.ctx, maxBackoff) != nil {
				return
			}
		}
		if g.WaitIndex(g.ctx, barrier.index) != nil {
			return
		}
		_ = markComplete(g.cfg.FS, g.cfg.Dir) // otherwise the next start abstains again
		g.emptied.Store(false)
		g.abstaining.Store(false)
		g.cfg.Logger.Info("log_complete", "log", g.cfg.Name, "index", barrier.index)
	}
}

// candidacyGuard is a stable store that keeps an emptied node from voting for itself. The part of the log that it has
// may end in an old configuration, and the first one has a single voter, which is elected without any request.
type candidacyGuard struct {
	raft.StableStore
	g *Group
}

// Set implements raft.StableStore.
func (s candidacyGuard) Set(key, val []byte) error {
	if s.g.emptied.Load() && bytes.Equal(key, keyVoteCandidate) && nodeOf(string(val)) == s.g.cfg.NodeID {
		return errAbstains
	}
	return s.StableStore.Set(key, val)
}

// noTerm is the term of a pre-vote for isMostAdvanced. A pre-vote raises no term, so a rival in that term would block it forever.
const noTerm = math.MaxUint64

// screenVote takes over a vote or pre-vote request unless this node's log is known to be complete, and reports whether
// it did. It passes the request to the library if the candidate's log is the most advanced of all members'.
func (g *Group) screenVote(rpc raft.RPC, from raft.RPCHeader, term uint64, end logEnd) bool {
	if g.watermarksFetched() && !g.Abstains() {
		return false
	}
	g.done.Go(func() {
		pollUntil(g.ctx, watermarkWait, g.watermarksFetched)
		if !g.Abstains() || g.isMostAdvanced(nodeOf(string(from.Addr)), term, end) { // from.ID may be another voter's; see voteTransport
			g.trans.deliver(rpc)
		} else {
			rpc.Respond(nil, errAbstains)
		}
	})
	return true
}

// isMostAdvanced reports whether all members answer, none has a log beyond end, and none can win the term. Electing the
// candidate then loses no record that still exists. Non-voters count, because it may have missed their promotion.
func (g *Group) isMostAdvanced(candidate uint32, term uint64, end logEnd) bool {
	status := func(node uint32) (Status, error) {
		ctx, cancel := context.WithTimeout(g.ctx, peerCheckTimeout)
		defer cancel()
		reply, err := g.Call(ctx, node, statusRPC, nil)
		return reply.Status, err
	}
	own, err := status(candidate)
	members := slices.Concat(own.Voters, own.NonVoters, g.lastKnownMembers())
	slices.Sort(members)
	return err == nil && !slices.ContainsFunc(slices.Compact(members), func(node uint32) bool {
		if node == candidate {
			return false
		}
		s, err := status(node)
		return err != nil || end.isBehind(s.end()) || s.Term >= term && s.Role != roles[raft.Follower]
	})
}

// lastKnownMembers does not use the node table of an emptied control log, which is empty or from any earlier time.
func (g *Group) lastKnownMembers() []uint32 {
	ids := []uint32{g.cfg.NodeID}
	if cmp.Or(g.cfg.Control, g).emptied.Load() && len(g.cfg.FormerMembers) > 0 {
		for _, p := range g.cfg.FormerMembers {
			ids = append(ids, p.ID)
		}
		return ids
	}
	for _, m := range g.members() {
		ids = append(ids, m.ID)
	}
	return ids
}

func (s Status) end() logEnd { return logEnd{s.LastTerm, s.LastLog} }

// stayFollower keeps an emptied node without a leader from starting elections. If its part of the log lists it as the
// only voter, each one would raise the term before candidacyGuard ends it.
func (g *Group) stayFollower() {
	if g.emptied.Load() && g.LeaderContact() > g.cfg.Timing.Heartbeat/3 {
		g.offer(&raft.AppendEntriesRequest{RPCHeader: g.trans.header(""), Term: g.raft.CurrentTerm()})
	}
}

// watermarkWait is how long a starting node waits for the other voters to report what they have seen on it, before it
// takes part in elections. It ends before the first election timeout.
const watermarkWait = 900 * time.Millisecond

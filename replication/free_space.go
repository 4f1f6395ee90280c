package replication

import (
	"bytes"
	"fmt"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/fault"
)

// freeSpace returns the disk's free space level and, unless that is SpaceOK, the reason.
func (cfg *Config) freeSpace() (FreeSpace, string) {
	if cfg.FreeSpace == nil {
		return SpaceOK, ""
	}
	return cfg.FreeSpace()
}

// checkFreeSpace rejects a write if this node's disk is full. Other nodes may have space, but a proposal returns only
// after it is applied locally.
func (g *Group) checkFreeSpace(op string) error {
	if space, why := g.cfg.freeSpace(); space == SpaceExhausted {
		return fault.New(fault.Unavailable, op, "", "this node is rejecting new messages and changes: "+why)
	}
	return nil
}

// errSpaceExhausted looks like a full disk to Raft. On a follower it makes the leader retry later; a leader steps down.
var errSpaceExhausted = fmt.Errorf("writes are suspended to preserve the disk reserve: %w", syscall.ENOSPC)

// admit rejects records when disk space is exhausted. It still accepts Raft's internal records and empty ones: they are
// small and rare, and without them a cluster with only full disks could not elect a leader.
func (g *guardedLog) admit(logs []*raft.Log) error {
	if space, _ := g.currentFreeSpace(); space != SpaceExhausted {
		return nil
	}
	for _, l := range logs {
		if l.Type == raft.LogCommand && !bytes.Equal(l.Data, emptyRecord) {
			return errSpaceExhausted
		}
	}
	return nil
}

// timeoutFactor multiplies the Raft timeouts of a node with a slow disk, so that another node campaigns first.
const timeoutFactor = 2

// electionWrites is the election timeout of a node with a slow disk, as a multiple of the duration of one disk write.
// An election takes several writes: candidate and voter each store a term and a vote.
const electionWrites = 8

// maxPatience limits Config.Patience, because a failed election is repeated only after its timeout.
const maxPatience = 4

// quietTicks is a leader's heartbeat timeout, in units of Timing.VerifyInterval. A leader's library uses that timeout only
// to send a heartbeat after a random 10 to 20 % of it, so the heartbeat of the next verification comes first.
const quietTicks = 11

// allFollowersAnswer reports whether every other member has answered one of this node's last two heartbeats.
func (g *Group) allFollowersAnswer() bool {
	voters, others := g.servers()
	all, since := append(voters, others...), time.Since(g.opened)-2*g.cfg.Timing.VerifyInterval
	return g.trans.countAcked(g.cfg.NodeID, all, since) == len(all)
}

// adjustTimeouts extends or restores the Raft heartbeat and election timeouts. They are extended for a slow disk or a CPU
// shortage, and while a sole voter checks with its peers at startup that its log was not rolled back. A leader's are
// extended only to align its heartbeats (DESIGN.md, "Timeouts").
func (g *Group) adjustTimeouts() error {
	g.reloading.Lock()
	defer g.reloading.Unlock()
	rc, t := g.raft.ReloadableConfig(), g.cfg.Timing
	heartbeat, election := t.Heartbeat, t.Election
	if g.raft.State() == raft.Leader && g.allFollowersAnswer() {
		heartbeat = max(heartbeat, quietTicks*t.VerifyInterval)
		election = max(election, heartbeat)
	}
	if write := g.SlowDisk(); write > 0 && g.raft.State() != raft.Leader {
		heartbeat, election = timeoutFactor*t.Heartbeat, max(timeoutFactor*t.Election, electionWrites*write.Round(SlowWrite))
	}
	if g.cfg.Patience != nil && g.raft.State() != raft.Leader {
		factor := time.Duration(min(g.cfg.Patience(), maxPatience))
		heartbeat, election = max(heartbeat, factor*t.Heartbeat), max(election, factor*t.Election)
	}
	if g.awaitingWatermarks.Load() {
		heartbeat, election = max(heartbeat, soleVoterWait), max(election, soleVoterWait)
	}
	if rc.HeartbeatTimeout == heartbeat && rc.ElectionTimeout == election {
		return nil
	}
	rc.HeartbeatTimeout, rc.ElectionTimeout = heartbeat, election
	return g.raft.ReloadConfig(rc)
}

// lowSpaceReason returns why and since when disk space is low, for Status. It tracks the time itself, because
// Config.FreeSpace reports none.
func (g *Group) lowSpaceReason() (why string, since time.Time) {
	space, why := g.cfg.freeSpace()
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case space == SpaceOK:
		g.lowSpaceSince = time.Time{}
		return "", g.lowSpaceSince
	case g.lowSpaceSince.IsZero():
		g.lowSpaceSince = time.Now()
	}
	return why, g.lowSpaceSince
}

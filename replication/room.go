package replication

import (
	"bytes"
	"fmt"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/fault"
)

// room is what the disk has room for, and why not for everything.
func (cfg *Config) room() (Room, string) {
	if cfg.Room == nil {
		return RoomForAll, ""
	}
	return cfg.Room()
}

// mayWrite refuses what this node has no room to keep. The others may have it,
// but a proposal's outcome is told when it is applied here.
func (g *Group) mayWrite(op string) error {
	if room, why := g.cfg.room(); room == NoRoom {
		return fault.New(fault.Unavailable, op, "", "this server takes nothing new now: "+why)
	}
	return nil
}

// errNoRoom is a full disk as far as Raft can tell: a follower's leader tries again later, a leader steps down.
var errNoRoom = fmt.Errorf("the disk is kept from running full: %w", syscall.ENOSPC)

// admit refuses records that there is no room for. Those of Raft itself are
// small and few, and without them nobody could lead a cluster whose disks are all full.
func (g *guardedLog) admit(logs []*raft.Log) error {
	if room, _ := g.roomNow(); room != NoRoom {
		return nil
	}
	for _, l := range logs {
		if l.Type == raft.LogCommand && !bytes.Equal(l.Data, emptyRecord) {
			return errNoRoom
		}
	}
	return nil
}

// patience multiplies the timeouts of a node whose heartbeats are delayed: by its own writes to a slow disk, or by overload.
// It does not keep the node from leading: until its timeout it rejects the others' pre-votes.
const patience = 4

// electionWrites is the election timeout of a node with a slow disk, in writes: candidate and voter each store a term and a vote.
const electionWrites = 8

// setPatience has the Raft library wait as long as the node's disk and load require, and as a sole voter does that has to ask the others first.
func (g *Group) setPatience() error {
	g.reloading.Lock()
	defer g.reloading.Unlock()
	rc, t := g.raft.ReloadableConfig(), g.cfg.Timing
	heartbeat, election := t.Heartbeat, t.Election
	// A leader keeps the normal timeouts, because the library derives its heartbeat interval from them.
	if write := g.SlowDisk(); (write > 0 || g.trans.overload.active()) && g.raft.State() != raft.Leader {
		heartbeat, election = patience*t.Heartbeat, max(patience*t.Election, electionWrites*write.Round(SlowWrite))
	}
	if g.asking.Load() {
		heartbeat, election = max(heartbeat, aloneWait), max(election, aloneWait)
	}
	if rc.HeartbeatTimeout == heartbeat && rc.ElectionTimeout == election {
		return nil
	}
	rc.HeartbeatTimeout, rc.ElectionTimeout = heartbeat, election
	return g.raft.ReloadConfig(rc)
}

// lacks is what Status says of a lack of room; since is kept here, as the caller of Room keeps none.
func (g *Group) lacks() (why string, since time.Time) {
	room, why := g.cfg.room()
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case room == RoomForAll:
		g.narrow = time.Time{}
		return "", g.narrow
	case g.narrow.IsZero():
		g.narrow = time.Now()
	}
	return why, g.narrow
}

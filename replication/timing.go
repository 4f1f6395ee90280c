package replication

import (
	"math"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/process/pause"
)

// defaultTiming holds the defaults documented on Timing.
var defaultTiming = Timing{
	Heartbeat: time.Second, Election: time.Second, Lease: time.Second,
	Commit: 2 * time.Second, RPC: 5 * time.Second,
	NoQuorum: 4500 * time.Millisecond, Propose: 15 * time.Second,
	StallWarn: 3 * time.Second, StallSilent: 5 * time.Second, StallExit: 15 * time.Minute,
	Reconcile: 2 * pause.Grid, DeadVoter: 5 * time.Minute, VerifyInterval: pause.Grid,
	SnapshotInterval: 2 * time.Minute, SnapshotThreshold: 8192, TrailingLogs: 10240,
}

func (t *Timing) setDefaults() {
	d := defaultTiming
	for _, f := range []struct{ have, want *time.Duration }{
		{&t.Heartbeat, &d.Heartbeat}, {&t.Election, &d.Election}, {&t.Lease, &d.Lease}, {&t.Commit, &d.Commit},
		{&t.RPC, &d.RPC}, {&t.NoQuorum, &d.NoQuorum}, {&t.Propose, &d.Propose}, {&t.StallWarn, &d.StallWarn},
		{&t.StallSilent, &d.StallSilent}, {&t.StallExit, &d.StallExit}, {&t.Reconcile, &d.Reconcile}, {&t.DeadVoter, &d.DeadVoter},
		{&t.VerifyInterval, &d.VerifyInterval}, {&t.SnapshotInterval, &d.SnapshotInterval},
	} {
		if *f.have == 0 {
			*f.have = *f.want
		}
	}
	if t.SnapshotThreshold == 0 {
		t.SnapshotThreshold = d.SnapshotThreshold
	}
	if t.TrailingLogs == 0 {
		t.TrailingLogs = d.TrailingLogs
	}
}

// Batch and cache sizes for the Raft library.
const (
	maxAppend = 128 // maximum records per applied batch and per AppendEntries request, before limitAppend trims it by size
	logCache  = 128 // number of recent records cached in memory to serve followers without disk reads; each may be a megabyte
)

func (cfg *Config) raftConfig() *raft.Config {
	t := cfg.Timing
	rc := raft.DefaultConfig()
	rc.LocalID = serverID(cfg.NodeID)
	rc.HeartbeatTimeout, rc.ElectionTimeout, rc.LeaderLeaseTimeout = t.Heartbeat, t.Election, t.Lease
	rc.CommitTimeout = t.Commit
	rc.MaxAppendEntries = maxAppend
	rc.BatchApplyCh = true
	rc.ShutdownOnRemove = false
	rc.TrailingLogs = math.MaxUint64 // disable the Raft library's log compaction; Group.compact deletes old records instead
	rc.SnapshotInterval, rc.SnapshotThreshold = t.SnapshotInterval, t.SnapshotThreshold
	rc.NoSnapshotRestoreOnStart = true
	rc.NoLegacyTelemetry = true
	rc.Logger = raftLogger(cfg.Logger, cfg.Name)
	return rc
}

package replication

import (
	"bytes"
	"fmt"
	"math/rand"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"muster/fsm"
	"muster/internal/storage/smallfile"
	"muster/log"
)

// catchUpRig is a message log of three nodes with a short trailing log and adjustable limits.
type catchUpRig struct {
	*testCluster
	limits atomic.Pointer[Limits]
	bulk   atomic.Int64 // bytes of large writes to node 4
	keys   int
}

func newCatchUpRig(t *testing.T, limits Limits) *catchUpRig {
	r := &catchUpRig{}
	r.limits.Store(&limits)
	r.testCluster = newClusterWith(t, MessageLog, 3, Timing{SnapshotInterval: time.Hour, TrailingLogs: 2}, func(cfg *Config) {
		cfg.Limits = func() Limits { return *r.limits.Load() }
		cfg.NewMachine = func(s fsm.Store) (*fsm.Machine, error) { return fsm.New(s, log.Control, kvModule()) }
	})
	r.net.setWrap(func(c net.Conn, _, to string) net.Conn {
		if to != "n4" {
			return c
		}
		return bulkCounter{c, &r.bulk}
	})
	r.lead(1)
	return r
}

type bulkCounter struct {
	net.Conn
	bytes *atomic.Int64
}

func (c bulkCounter) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if n >= 4096 {
		c.bytes.Add(int64(n))
	}
	return n, err
}

func (r *catchUpRig) change(edit func(*Limits)) {
	limits := *r.limits.Load()
	edit(&limits)
	r.limits.Store(&limits)
}

// write commits ten incompressible records of a size. The first three nodes then poll the others and take a snapshot.
func (r *catchUpRig) write(size int) {
	r.t.Helper()
	for range 10 {
		value := make([]byte, size)
		_, _ = rand.New(rand.NewSource(int64(r.keys))).Read(value)
		r.keys++
		r.leader().must(fmt.Sprint("k", r.keys), string(value))
	}
	time.Sleep(200 * time.Millisecond)
	for id, n := range r.nodes {
		if id > 3 || !n.running {
			continue
		}
		n.Health(r.t.Context())
		if err := n.Snapshot(r.t.Context()); err != nil {
			r.t.Fatal(err)
		}
	}
}

// fillArchive writes a megabyte into an SSTable.
func (r *catchUpRig) fillArchive() {
	r.write(50_000) // stored twice: as a row and as the result
	if err := r.leader().store.Pebble().Flush(); err != nil {
		r.t.Fatal(err)
	}
	r.write(10)
}

func (r *catchUpRig) caughtUp(n *node, snapshots int) {
	r.t.Helper()
	r.until("a leader", time.Minute, func() bool { return r.leader() != nil })
	index := r.leader().must("last", "1")
	r.until("catching up", 3*time.Minute, func() bool { return n.Applied() >= index })
	r.equal(r.leader())
	if got := n.installedSnapshots(); len(got) != snapshots {
		r.t.Errorf("snapshots were installed at %v, want %d", got, snapshots)
	}
}

func TestTransferIsNotRepeated(t *testing.T) {
	const rate = 40_000
	for name, tc := range map[string]struct {
		disturb func(r *catchUpRig, late *node)
		most    int64 // bytes sent, for an archive of 1,000,000
	}{
		"compaction": {func(*catchUpRig, *node) {}, 1_050_000},
		"broken link": {func(r *catchUpRig, late *node) {
			r.isolate(late.id, true)
			r.write(10)
			time.Sleep(15 * time.Second)
			r.isolate(late.id, false)
		}, 1_100_000},
		"power loss at the receiver": {func(r *catchUpRig, late *node) { late.crash(); r.write(10); late.start() }, 1_350_000},
		"another leader":             {func(r *catchUpRig, _ *node) { r.write(10); r.lead(2) }, 1_050_000},
		"sender lost":                {func(r *catchUpRig, _ *node) { r.nodes[1].crash(); r.lead(2) }, 1_800_000},
		"log beyond its budget":      {func(r *catchUpRig, _ *node) { r.change(func(l *Limits) { l.LogBudget = 1 }) }, 1_050_000},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				r := newCatchUpRig(t, Limits{LogBudget: 1 << 20, Absence: time.Hour, TransferRate: rate})
				r.fillArchive()
				late := r.add(4)
				r.until("most of the transfer", time.Minute, func() bool { return late.Status().Copied > 600_000 })
				if s := late.Status(); s.CopyRate < rate*0.8 || s.CopyRate > rate*1.2 || !strings.Contains(s.Copying(), "at 0.04 MiB/s, 9s remaining") {
					t.Errorf("%d bytes per second: %s", s.CopyRate, s.Copying())
				}
				tc.disturb(r, late)
				r.write(10)
				r.write(10)
				r.caughtUp(late, 1)
				if sent := r.bulk.Load(); sent < 990_000 || sent > tc.most {
					t.Errorf("%d bytes were sent", sent)
				}
				if _, err := late.fs.Stat("data/" + stagingDir); err == nil || late.Status().Copying() != "" {
					t.Errorf("the transfer remains: %q", late.Status().Copying())
				}
				r.write(10)
				snapshots, _ := r.leader().fs.List("data/snapshots")
				if s := r.leader().Status(); (s.RetainedBytes == 0) != r.nodes[1].running || len(s.OverBudget) != 0 || len(snapshots) != 1 {
					t.Errorf("the leader keeps %v: %+v", snapshots, s)
				}
			})
		})
	}
}

func TestTransferChecksFreeSpaceFirst(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newCatchUpRig(t, Limits{Disk: &SpareSpace{ForSnapshot: 900_000}})
		r.fillArchive()
		late := r.add(4)
		r.until("the refusal", time.Minute, func() bool { return strings.Contains(late.Status().Copying(), "needs 1 MiB more free disk space") })
		if sent := r.bulk.Load(); sent > 0 {
			t.Errorf("%d bytes were sent", sent)
		}
		r.change(func(l *Limits) { l.Disk = &SpareSpace{ForSnapshot: 2 << 20} })
		r.caughtUp(late, 1)
	})
}

func TestLongInstallation(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newCatchUpRig(t, Limits{LogBudget: 1 << 20})
		r.fillArchive()
		adjust := r.adjust
		r.adjust = func(cfg *Config) {
			adjust(cfg)
			cfg.Machine.OnReload(func() { time.Sleep(40 * time.Second) })
		}
		late := r.add(4)
		r.caughtUp(late, 1)
		if sent, exits := r.bulk.Load(), late.recorded(&late.exits); sent > 1_050_000 || len(exits) > 0 {
			t.Errorf("%d bytes were sent; exits: %q", sent, exits)
		}
	})
}

func TestSimilarFileIsCompared(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newCatchUpRig(t, Limits{})
		r.fillArchive()
		r.net.split("n1", "n4", true)
		late := r.add(4)
		_ = late.fs.MkdirAll(late.staging.path(snapStateDir), 0o700)
		for _, f := range r.leader().snaps.latest().Files {
			if err := smallfile.WriteAtomic(late.fs, late.staging.path(snapStateDir, f.Name), make([]byte, f.Size)); err != nil {
				t.Fatal(err)
			}
		}
		r.net.split("n1", "n4", false)
		r.caughtUp(late, 1)
		r.until("the verification", time.Minute, func() bool { _, err := late.fs.Stat(late.unverifiedPath()); return err != nil })
	})
}

func TestDamagedSnapshotIsFoundInTheBackground(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newCatchUpRig(t, Limits{})
		r.write(10)
		if err := r.leader().store.Apply([]fsm.Op{{Key: []byte("test.kv\x00k1"), Value: []byte("wrong")}}); err != nil {
			t.Fatal(err)
		}
		r.write(10)
		late := r.add(4)
		damaged := func() bool { s := late.Status(); return s.Damaged && strings.Contains(s.Reason, "damaged") }
		r.until("the finding", time.Minute, damaged)
		late.crash()
		late.start()
		r.until("the finding after a restart", time.Minute, damaged)
	})
}

// countingLog counts a log store's reads and appends.
type countingLog struct {
	raft.LogStore
	reads, appends atomic.Int64
}

func (c *countingLog) wrap(s raft.LogStore) raft.LogStore { c.LogStore = s; return c }

func (c *countingLog) GetLog(index uint64, l *raft.Log) error {
	c.reads.Add(1)
	return c.LogStore.GetLog(index, l)
}

func (c *countingLog) StoreLogs(logs []*raft.Log) error {
	c.appends.Add(1)
	return c.LogStore.StoreLogs(logs)
}

func TestLongLogIsReplayedInLargeRequests(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newCatchUpRig(t, Limits{})
		late, counter := r.nodes[3], &countingLog{}
		late.stop()
		for range replayRecords + 6*maxAppend {
			r.nodes[1].raft.Apply(emptyRecord, 0)
		}
		r.nodes[1].must("a", "1")
		late.wrapLog = counter.wrap
		late.start()
		r.caughtUp(late, 0)
		if n := counter.appends.Load(); n >= replayRecords/maxAppend {
			t.Errorf("it took %d requests", n)
		}
	})
}

func TestReplayWaitsForTheStateMachine(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var blocked atomic.Bool
		defer blocked.Store(false)
		c := newClusterWith(t, MessageLog, 3, Timing{}, func(cfg *Config) {
			cfg.Machine.OnApply(func(uint64, []fsm.Change) {
				for cfg.NodeID == 3 && blocked.Load() {
					time.Sleep(time.Millisecond)
				}
			})
		})
		lead, slow := c.lead(1), c.nodes[3]
		blocked.Store(true)
		lead.must("a", "1")
		index := lead.must("a", "2")
		c.until("the commit", time.Minute, func() bool { return slow.Commit() == index })
		slow.log.sizes.add(index, maxBacklog)
		resume := make(chan raft.RPC, 1)
		delayed := func(commit uint64) bool {
			return slow.delayReplay(oneWayRPC(&raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: index + 1}}, LeaderCommitIndex: commit}), resume)
		}
		if delayed(index) || !delayed(index+1) {
			t.Fatal("exactly the committed record must be delayed")
		}
		if time.Sleep(500 * time.Millisecond); len(resume) > 0 {
			t.Error("the request did not wait")
		}
		blocked.Store(false)
		c.until("the request", 100*time.Millisecond, func() bool { return len(resume) > 0 })
	})
}

func FuzzTransferMessages(f *testing.F) {
	f.Add([]byte(`{"id":"1","files":[{"name":"a.sst","size":3}],"from":{"file":0,"offset":2},"similar":[0]}`))
	f.Fuzz(func(t *testing.T, doc []byte) {
		var stream bytes.Buffer
		_ = writeFrame(&stream, fmt.Appendf(nil, "%08x\n%s", voteSum(nil, doc), doc))
		_ = writeFrame(&stream, doc)
		m, err := readOffer(&stream)
		if err != nil {
			return
		}
		if reply, err := readReply(&stream); err == nil && reply.From.within(m.Files) {
			for _, file := range m.Files[reply.From.File:] {
				if strings.Contains(file.Name, "/") || file.Size < 0 {
					t.Errorf("accepted %+v", file)
				}
			}
		}
	})
}

package replication

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/storage/smallfile"
)

// TestRolledBackNodesCannotVote checks that a candidate requests no vote while its log is behind the voter's watermark
// or its own, until all voters have responded and none has the missing records.
func TestRolledBackNodesCannotVote(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		defer c.stop()
		lead := c.settle(3)
		lead.must("a", "1")
		g := c.follower().Group
		time.Sleep(2 * watermarkWait)
		mine, other := g.end(), lead.id
		if !g.mayRequestVote(other, 99, mine) {
			t.Fatal("a sound node is not asked for its vote")
		}
		c.isolate(lead.id, true) // the unreachable leader might have the missing records
		g.watermarks.advance(other, logEnd{mine.Term, mine.Index + 5})
		if g.mayRequestVote(other, 99, mine) {
			t.Error("a node is asked that had come further than the candidate")
		}
		if !g.mayRequestVote(other, 99, logEnd{mine.Term, mine.Index + 5}) {
			t.Error("a node is not asked by a candidate that has all it had")
		}
		c.isolate(lead.id, false)
		c.until("the best log there is goes on", time.Minute, func() bool { return g.mayRequestVote(other, 99, g.end()) })
	})
}

// TestCommittedRecordsAreNotTruncated checks that a follower refuses to truncate committed records for a leader that
// lacks them, and starts a resync instead.
func TestCommittedRecordsAreNotTruncated(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		defer c.stop()
		lead := c.settle(3)
		index := lead.must("a", "1")
		f := c.follower().Group
		c.until("the follower has it", time.Minute, func() bool { return f.Applied() >= index })
		notified := make(chan string, 1)
		f.cfg.Restart = func(reason string) { notified <- reason }
		last, _ := f.log.LastIndex()
		if err := (truncationGuard{f.log, f}).DeleteRange(index, last); err == nil {
			t.Error("a committed record was cut")
		}
		t.Log(<-notified)
	})
}

func TestPrepareResync(t *testing.T) {
	fs := vfs.NewMem()
	const dir = "/data/control"
	if err := fs.MkdirAll(dir+"/state", 0o700); err != nil {
		t.Fatal(err)
	}
	if a, _, err := PrepareResync(fs, dir); a != nil || err != nil {
		t.Fatalf("an unmarked log: %v, %v", a, err)
	}
	if err := smallfile.WriteAtomic(fs, dir+"/state/x", []byte("x")); err != nil {
		t.Fatal(err)
	}
	if err := MarkForResync(fs, dir, Resync{Log: ControlLog, Reason: "why"}); err != nil {
		t.Fatal(err)
	}
	for range 2 { // as after a crash before done
		a, done, err := PrepareResync(fs, dir)
		if err != nil || a == nil || a.Reason != "why" {
			t.Fatalf("%+v, %v", a, err)
		}
		if names, _ := fs.List(dir); len(names) != 1 {
			t.Errorf("left: %v", names)
		}
		if _, err := fs.Stat(dir + asideSuffix + "/state/x"); err != nil {
			t.Errorf("what the log held is gone: %v", err)
		}
		defer done()
	}
}

func TestWatermarks(t *testing.T) {
	fs := vfs.NewMem()
	m := openWatermarks(fs, "")
	m.advance(2, logEnd{3, 40})
	m.advance(2, logEnd{4, 30}) // neither term nor index decreases
	if err := m.save(fs, ""); err != nil {
		t.Fatal(err)
	}
	if got := openWatermarks(fs, "").get(2); got != (logEnd{4, 40}) {
		t.Errorf("read back: %+v", got)
	}
	if !m.recordRollback(Rollback{Node: 2, Had: 40, Has: 10, Since: time.Now()}) || m.recordRollback(Rollback{Node: 2, Had: 40, Has: 0}) {
		t.Error("a node is new only once")
	}
	if p := m.rollbacks[2]; p.Has != 10 {
		t.Errorf("kept: %+v", p)
	}
	m.acceptLoss(logEnd{4, 20})
	if m.get(2) != (logEnd{4, 20}) || m.lost == nil || m.lost.Had != 40 {
		t.Errorf("after the loss: %+v, %+v", m.get(2), m.lost)
	}
}

package replication

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestScrubKeepsRetainedRecords(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newClusterWith(t, MessageLog, 3, Timing{}, func(cfg *Config) {
			cfg.Limits = func() Limits { return Limits{LogBudget: 1 << 20} }
		})
		lead := c.settle(3)
		old := lead.must("a", "1")
		lead.must("b", "2")
		firstAfterScrub := func() uint64 {
			if err := lead.Scrub(t.Context(), old); err != nil {
				t.Fatal(err)
			}
			return lead.Status().FirstLog
		}

		lead.RetainFrom("backup", old)
		if first := firstAfterScrub(); first > old {
			t.Errorf("the log starts at %d, after the retained record %d", first, old)
		}
		lead.RetainFrom("backup", 0)
		if first := firstAfterScrub(); first != old+1 {
			t.Errorf("the log starts at %d, want %d", first, old+1)
		}

		lead.must("c", "3")
		c.until("a follower has the next record", time.Minute, func() bool { return c.follower().get("c") == "3" })
	})
}

func TestRewriteLosesNoRecordOrVote(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Error(err)
		}
	}
	path := filepath.Join(t.TempDir(), logFile)
	check(os.WriteFile(path+".new", []byte("left by a crash"), 0o600))
	logs, err := openBoltLog(path)
	check(err)
	check(logs.SetUint64(keyTerm, 7))

	const records = 20
	var writers sync.WaitGroup
	for i := range uint64(records) {
		writers.Go(func() { check(logs.StoreLog(&raft.Log{Index: i + 1})) })
		check(logs.rewrite())
	}
	writers.Wait()
	check(logs.Close())

	reopened, err := openBolt(path)
	check(err)
	defer reopened.Close()
	for i := range uint64(records) {
		check(reopened.GetLog(i+1, new(raft.Log)))
	}
	if term, err := reopened.GetUint64(keyTerm); term != 7 {
		t.Errorf("the term is %d: %v", term, err)
	}
}

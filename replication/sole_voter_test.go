package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// copyOf copies a node's data as a VM snapshot would.
func copyOf(t *testing.T, n *node) (*vfs.MemFS, *raft.InmemStore) {
	t.Helper()
	logs := raft.NewInmemStore()
	first, _ := n.logs.FirstIndex()
	last, _ := n.logs.LastIndex()
	for i := first; i <= last; i++ {
		var l raft.Log
		if err := n.logs.GetLog(i, &l); err != nil {
			t.Fatal(err)
		}
		if err := logs.StoreLog(&l); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"} {
		if v, err := n.logs.Get([]byte(key)); err == nil {
			_ = logs.Set([]byte(key), v) // cannot fail in memory
		}
	}
	return n.fs.CrashClone(vfs.CrashCloneCfg{}), logs
}

// TestOldCopyOfASoleVoter restarts all nodes, the first one rolled back to when it was the only voter. That node must
// not elect itself and continue from the old log.
func TestOldCopyOfASoleVoter(t *testing.T) {
	bubble(t, func(t *testing.T) {
		notified := make(chan string, 3)
		c := newClusterWith(t, ControlLog, 1, Timing{}, func(cfg *Config) {
			id := cfg.NodeID
			cfg.Restart = func(reason string) { notified <- fmt.Sprint("node ", id, ": ", reason) }
		})
		founder := c.nodes[1]
		founder.must("early", "1")
		fs, logs := copyOf(t, founder)
		c.add(2)
		c.add(3)
		lead := c.settle(3)
		lead.must("late", "2")
		c.until("everybody has it", time.Minute, func() bool {
			return c.nodes[2].get("late") == "2" && c.nodes[3].get("late") == "2"
		})
		for _, id := range []uint32{2, 3} { // production nodes poll Health continuously
			c.nodes[id].Health(t.Context())
		}
		for _, n := range c.nodes {
			n.stop()
		}
		founder.fs, founder.logs = fs, logs
		for _, n := range c.nodes {
			n.start()
		}
		select {
		case reason := <-notified:
			if !strings.HasPrefix(reason, "node 1: its log was rolled back to a time when") {
				t.Fatal(reason)
			}
		case <-time.After(time.Minute):
			t.Fatal("the founder goes on with its old copy")
		}
		founder.stop()
		c.until("the others go on", time.Minute, func() bool { return c.leader() != nil })
		if got := c.leader().get("late"); got != "2" {
			t.Errorf("what was confirmed is lost: %q", got)
		}
	})
}

// TestSoleVoterStartsWithoutTheOthers checks that a sole voter leads after a few seconds even if the other members are
// unreachable.
func TestSoleVoterStartsWithoutTheOthers(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 1, Timing{})
		founder := c.nodes[1]
		founder.must("a", "1")
		c.mu.Lock()
		c.members = append(c.members, Member{ID: 2, Name: "n2"}) // joined but never started
		c.mu.Unlock()
		founder.stop()
		founder.start()
		c.until("the founder leads", 4*soleVoterWait, func() bool { return founder.IsLeader() && founder.get("a") == "1" })
	})
}

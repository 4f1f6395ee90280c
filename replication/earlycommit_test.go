package replication

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestCommittedOnAccept(t *testing.T) {
	servers := func(voters string, others ...raft.ServerID) (out []raft.Server) {
		for _, id := range voters {
			out = append(out, raft.Server{ID: raft.ServerID(id), Suffrage: raft.Voter})
		}
		for _, id := range others {
			out = append(out, raft.Server{ID: id, Suffrage: raft.Nonvoter})
		}
		return out
	}
	old, current := &raft.Log{Index: 7, Term: 2}, &raft.Log{Index: 8, Term: 3}
	for _, tc := range []struct {
		name    string
		servers []raft.Server
		records []*raft.Log
		want    uint64
	}{
		{"two voters", servers("12"), []*raft.Log{current}, 8},
		{"three voters", servers("123"), []*raft.Log{old, current}, 8},
		{"three voters and a non-voter", servers("123", "4"), []*raft.Log{current}, 8},
		{"a sole voter", servers("1", "2"), []*raft.Log{current}, 8},
		{"four voters", servers("1234"), []*raft.Log{current}, 0},
		{"five voters", servers("12345"), []*raft.Log{current}, 0},
		{"the follower has no vote", servers("134", "2"), []*raft.Log{current}, 0},
		{"the leader has no vote", servers("234", "1"), []*raft.Log{current}, 0},
		{"an earlier term", servers("123"), []*raft.Log{old}, 0},
		{"a configuration", servers("123"), []*raft.Log{{Index: 7, Term: 3, Type: raft.LogConfiguration}, current}, 0},
	} {
		req := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("1")}, Term: 3, Entries: tc.records}
		if got := committedOnAccept(req, "2", tc.servers); got != tc.want {
			t.Errorf("%s: %d, want %d", tc.name, got, tc.want)
		}
	}
}

// TestFollowersApplyOnArrival: with three voters, no virtual time passes until every node has applied a record.
func TestFollowersApplyOnArrival(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		c.settle(3)
		time.Sleep(3 * time.Second) // replication is idle
		start := time.Now()
		c.follower().must("a", "1")
		synctest.Wait()
		for id, n := range c.nodes {
			if n.get("a") != "1" {
				t.Errorf("node %d has not applied the record", id)
			}
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("the proposal waited %v", took)
		}
	})
}

// TestMinorityAppliesNothing: with five voters, the leader and one follower do not commit a record.
func TestMinorityAppliesNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 5, Timing{})
		lead, reached := c.settle(5), c.follower()
		for id := range c.nodes {
			if id != lead.id && id != reached.id {
				c.isolate(id, true)
			}
		}
		before := reached.raft.LastIndex()
		if _, err := lead.Propose(t.Context(), put("a", "1")); err == nil {
			t.Error("two of five voters committed a record")
		}
		if reached.raft.LastIndex() == before || reached.get("a") != "" {
			t.Errorf("the follower's log went from %d to %d, and it has applied %q", before, reached.raft.LastIndex(), reached.get("a"))
		}
	})
}

// storeHook calls a function after each append.
type storeHook struct {
	raft.LogStore
	stored func()
}

func (h storeHook) StoreLogs(logs []*raft.Log) error {
	defer h.stored()
	return h.LogStore.StoreLogs(logs)
}

// TestReadIndexCoversEarlyCommits: a follower has applied a record, and the leader has not received its answer yet.
func TestReadIndexCoversEarlyCommits(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var held atomic.Uint32
		arrived, proceed := make(chan struct{}), make(chan struct{})
		c := newClusterWith(t, ControlLog, 3, Timing{}, func(cfg *Config) {
			id := cfg.NodeID
			cfg.LogStore = storeHook{cfg.LogStore, func() {
				if held.CompareAndSwap(id, 0) {
					close(arrived)
					<-proceed
				}
			}}
		})
		lead, follower := c.settle(3), c.follower()
		c.isolate(6-lead.id-follower.id, true)
		held.Store(follower.id)
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { lead.must("a", "1") })
		<-arrived
		c.net.silence(func() {
			close(proceed)
			synctest.Wait()
			applied := follower.Applied()
			if follower.get("a") != "1" || lead.Commit() >= applied {
				t.Errorf("the follower has applied %d, the leader has committed %d", applied, lead.Commit())
			}
			wg.Go(func() {
				if index, err := lead.ReadIndex(t.Context()); err != nil || index < applied {
					t.Errorf("ReadIndex: %d, %v; the follower had applied %d", index, err, applied)
				}
			})
			synctest.Wait()
		})
	})
}

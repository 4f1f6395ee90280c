package replication

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"muster/replication/pki"
)

// wipe stops the node and discards its log and its state.
func (n *node) wipe() {
	n.stop()
	n.fs, n.logs = vfs.NewCrashableMem(), raft.NewInmemStore()
}

// outdatedThird commits a record on nodes 1 and 2 only, and stops all nodes.
func outdatedThird(t *testing.T) *testCluster {
	c := newCluster(t, 3, Timing{})
	c.makeLeader(1).must("a", "old")
	time.Sleep(time.Second)
	c.nodes[3].stop()
	c.nodes[1].must("a", "acknowledged")
	c.stop()
	return c
}

func (c *testCluster) expectNoLeader() {
	c.t.Helper()
	for range 600 {
		if time.Sleep(100 * time.Millisecond); c.leader() != nil {
			c.t.Fatalf("node %d was elected", c.leader().id)
		}
	}
}

func (c *testCluster) expectEverywhere(key, value string) {
	c.t.Helper()
	c.until("all nodes have the record and vote", time.Minute, func() bool {
		for _, n := range c.nodes {
			if n.get(key) != value || n.Abstains() {
				return false
			}
		}
		return true
	})
}

func TestEmptiedNodeDoesNotElectAnOutdatedOne(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := outdatedThird(t)
		c.nodes[2].wipe()
		c.nodes[2].start()
		c.nodes[3].start()
		c.expectNoLeader()
		c.nodes[1].start()
		c.expectEverywhere("a", "acknowledged")
		c.nodes[1].stop()
		c.nodes[2].must("b", "its vote counts again")
	})
}

// TestAbstentionSurvivesACrash gives the emptied node the beginning of the log, so that only the marker tells that it is incomplete.
func TestAbstentionSurvivesACrash(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := outdatedThird(t)
		n := c.nodes[2]
		n.wipe()
		n.start()
		n.crash()
		last, _ := c.nodes[3].logs.LastIndex()
		term, _ := c.nodes[3].logs.Get(keyTerm)
		_ = n.logs.Set(keyTerm, term)
		for i := uint64(1); i <= last; i++ {
			var l raft.Log
			if c.nodes[3].logs.GetLog(i, &l) != nil || n.logs.StoreLog(&l) != nil {
				t.Fatal("cannot copy record", i)
			}
		}
		n.start()
		c.nodes[3].start()
		c.expectNoLeader()
		c.nodes[1].start()
		c.expectEverywhere("a", "acknowledged")
	})
}

func TestLastCopyIsElectedWhenAllAnswer(t *testing.T) {
	for _, size := range []int{2, 3} {
		bubble(t, func(t *testing.T) {
			c := newCluster(t, size, Timing{})
			c.nodes[1].must("a", "1")
			c.stop()
			for id, n := range c.nodes {
				if id != 1 {
					n.wipe()
				}
				n.start()
			}
			c.expectEverywhere("a", "1")
		})
	}
}

func TestRolledBackNodeAbstains(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		lead, n := c.makeLeader(1), c.nodes[2]
		time.Sleep(time.Second)
		n.stop()
		fs, last := n.fs.CrashClone(vfs.CrashCloneCfg{}), lead.raft.LastIndex()
		n.start()
		c.nodes[3].stop()
		lead.must("a", "acknowledged")
		lead.must("b", "announces the commit")
		time.Sleep(time.Second)
		n.stop()
		if n.fs = fs; n.logs.DeleteRange(last+1, last+100) != nil {
			t.Fatal("cannot truncate the log")
		}
		c.until("the leader steps down", time.Minute, func() bool { return !lead.IsLeader() })
		n.start()
		c.until("it learns of the rollback", time.Second, n.Abstains)
		lead.stop()
		c.nodes[3].start()
		c.expectNoLeader()
		lead.start()
		c.expectEverywhere("a", "acknowledged")
	})
}

// afterStore calls a function after each write to the log.
type afterStore struct {
	raft.LogStore
	then func()
}

func (l afterStore) StoreLogs(r []*raft.Log) error { defer l.then(); return l.LogStore.StoreLogs(r) }

// TestEmptiedFounderDoesNotElectItself interrupts the copy while the log lists the node as the only voter.
func TestEmptiedFounderDoesNotElectItself(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 1, Timing{})
		n := c.nodes[1]
		for i := range 3 * maxAppend {
			n.must("k", fmt.Sprint(i))
		}
		c.add(2)
		c.add(3)
		c.makeLeader(2).must("a", "acknowledged")
		time.Sleep(time.Second)
		n.wipe()
		isolate := sync.OnceFunc(func() { c.isolate(1, true) })
		n.wrapLog = func(l raft.LogStore) raft.LogStore { return afterStore{l, isolate} }
		for range 2 {
			n.stop()
			n.start()
			time.Sleep(10 * time.Second)
			if s := n.Status(); !slices.Equal(s.Voters, []uint32{1}) || s.Role != "follower" || !s.Abstains || s.Term > c.nodes[2].raft.CurrentTerm() {
				t.Fatalf("%+v", s)
			}
		}
		c.isolate(1, false)
		c.expectEverywhere("a", "acknowledged")
		for id, n := range c.nodes {
			if exits := n.recorded(&n.exits); len(exits) > 0 {
				t.Errorf("node %d: %q", id, exits)
			}
		}
	})
}

func TestAbstainerWaitsForANodeThatMayHaveBeenPromoted(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 2, Timing{})
		lead := c.makeLeader(1)
		c.add(3)
		c.until("a non-voter", time.Minute, func() bool { return c.nodes[2].Lists(3) })
		time.Sleep(50 * time.Millisecond)
		c.nodes[2].stop()
		lead.applyChange(change{promote, 3})
		lead.must("a", "acknowledged")
		c.stop()
		lead.wipe()
		lead.start()
		c.nodes[2].start()
		c.expectNoLeader()
		c.nodes[3].start()
		c.expectEverywhere("a", "acknowledged")
	})
}

func TestOutdatedCandidateDoesNotBlockTheLastCopy(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 5, Timing{})
		lead, outdated := c.makeLeader(1), c.nodes[2]
		time.Sleep(time.Second)
		outdated.stop()
		lead.must("a", "acknowledged")
		c.stop()
		outdated.start()
		outdated.Campaign(outdated.raft.CurrentTerm())
		time.Sleep(5 * time.Second)
		for _, id := range []uint32{3, 4, 5} {
			c.nodes[id].wipe()
			c.nodes[id].start()
		}
		lead.start()
		c.expectEverywhere("a", "acknowledged")
	})
}

// TestCampaignAfterTheTimeout starts the election on a node whose pre-vote has just failed.
func TestCampaignAfterTheTimeout(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		lead, n := c.makeLeader(1), c.nodes[2]
		time.Sleep(time.Second)
		n.Position()
		lead.stop()
		c.isolate(2, true)
		c.until("a candidate", time.Minute, func() bool { return n.raft.State() == raft.Candidate })
		time.Sleep(10 * time.Millisecond)
		c.isolate(2, false)
		if p := n.Position(); p.LostLeader != 1 || !n.Campaign(p.Term) {
			t.Fatalf("%+v", p)
		}
		c.until("the election", 100*time.Millisecond, n.IsLeader)
	})
}

// TestNoCampaignAgainstAHandover: a leader may step down before the candidate's vote request has raised its term.
func TestNoCampaignAgainstAHandover(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		lead := c.makeLeader(1)
		time.Sleep(time.Second)
		if err := lead.TransferLeadershipTo(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		c.until("the election", time.Second, c.nodes[2].IsLeader)
		term := lead.raft.CurrentTerm()
		lead.trans.handover.Store(&election{term, lead.trans.handover.Load().at}) // as if its term had not risen
		if lead.Campaign(term) {
			t.Error("it campaigned against the target of its transfer")
		}
		if time.Sleep(lead.cfg.Timing.Election); !lead.Campaign(term) {
			t.Error("it does not campaign after an election timeout either")
		}
	})
}

func TestIntactVoters(t *testing.T) {
	of := func(voters int, all ...Status) []Status {
		for i := range all {
			if all[i].Node != 0 {
				all[i].Voters, all[i].LastTerm, all[i].LastLog = []uint32{1, 2, 3, 4, 5}[:voters], all[i].Term, 9
			}
		}
		return all
	}
	up := func(node uint32) Status { return Status{Node: node, Term: 4} }
	for _, tt := range []struct {
		name   string
		others []Status
		intact []uint32
		enough bool
	}{
		{"both others of three", of(3, up(2), up(3)), []uint32{2, 3}, true},
		{"one is down", of(3, up(2), Status{}), []uint32{2}, false},
		{"one is itself being refilled", of(3, up(2), Status{Node: 3, Term: 4, Abstains: true}), []uint32{2}, false},
		{"one is in an old term", of(3, up(2), Status{Node: 3, Term: 3}), []uint32{2}, false},
		{"a non-voter does not count", of(3, up(2), Status{}, up(4)), []uint32{2}, false},
		{"three of five", of(5, up(2), up(3), up(4), Status{}), []uint32{2, 3, 4}, true},
		{"two of five", of(5, up(2), up(3), Status{}, Status{}), []uint32{2, 3}, false},
		{"two of four", of(4, up(2), up(3), Status{}), []uint32{2, 3}, false},
		{"the missing node may have been promoted", of(2, up(2), Status{}), []uint32{2}, false},
		{"the other of two", of(2, up(2)), []uint32{2}, true},
		{"the other of two knows of more voters", of(5, up(2)), []uint32{2}, false},
		{"nobody", of(2, Status{}), nil, false},
	} {
		if intact, enough := intactVoters(tt.others); !slices.Equal(intact, tt.intact) || enough != tt.enough {
			t.Errorf("%s: %v, %v", tt.name, intact, enough)
		}
	}
}

// TestEmptiedNodesWaitForMembersTheyKnew: only node 4 has the record, and the outdated node 3 has never heard of it.
func TestEmptiedNodesWaitForMembersTheyKnew(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{DeadVoter: 5 * time.Second})
		lead, old := c.makeLeader(1), c.table()
		lead.must("a", "old")
		time.Sleep(time.Second)
		c.nodes[3].stop()
		c.add(4)
		time.Sleep(20 * time.Second)
		lead.must("a", "acknowledged")
		time.Sleep(time.Second)
		c.stop()
		c.adjust = func(cfg *Config) {
			cfg.Members = func() []Member {
				if cfg.Machine.Applied() == 0 {
					return nil
				}
				return old
			}
			cfg.FormerMembers = []pki.Peer{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}
		}
		c.nodes[1].wipe()
		c.nodes[2].wipe()
		for id := uint32(1); id <= 3; id++ {
			c.nodes[id].start()
		}
		c.expectNoLeader()
		c.adjust = func(*Config) {}
		c.nodes[4].start()
		c.expectEverywhere("a", "acknowledged")
	})
}

// TestPartialNodeTableBlocksNoElection: the copy of the log ends where the node table lists a node that was removed later.
func TestPartialNodeTableBlocksNoElection(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 1, Timing{})
		for i := range 3 * maxAppend {
			c.nodes[1].must("k", fmt.Sprint(i))
		}
		c.add(2)
		c.makeLeader(1).must("a", "acknowledged")
		time.Sleep(time.Second)
		n := c.nodes[2]
		n.wipe()
		c.adjust = func(cfg *Config) {
			cfg.FormerMembers = []pki.Peer{{ID: 1}}
			cfg.Members = func() []Member { return append(c.table(), Member{ID: 9}) }
		}
		isolate := sync.OnceFunc(func() { c.isolate(2, true) })
		n.wrapLog = func(l raft.LogStore) raft.LogStore { return afterStore{l, isolate} }
		n.start()
		time.Sleep(15 * time.Second)
		c.isolate(2, false)
		c.expectEverywhere("a", "acknowledged")
	})
}

func TestRefillSeesACommitWithoutTheOtherNode(t *testing.T) {
	r := &Recovery{dir: t.TempDir()}
	if err := os.MkdirAll(LogDir(r.dir, ControlLog), 0o700); err != nil {
		t.Fatal(err)
	}
	err := withLog(r.dir, ControlLog, func(g *guardedLog, _, _ uint64) error {
		return g.StoreLogs([]*raft.Log{{Index: 1, Term: 2, Data: emptyRecord},
			{Index: 2, Term: 2, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(soleVoter(1))}})
	})
	if err != nil {
		t.Fatal(err)
	}
	for other, want := range map[logEnd]bool{{2, 1}: true, {1, 5}: true, {2, 2}: false} {
		if got := r.committedAlone(ControlLog, Status{Node: 2, LastTerm: other.Term, LastLog: other.Index}); got != want {
			t.Errorf("the other node's log ends at %v: %v", other, got)
		}
	}
}

package replication

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestVoteForAnUnknownVoter checks the election when the only quorum is a newly promoted node, which alone has the
// whole log, and a node that missed the promotion.
func TestVoteForAnUnknownVoter(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 2, Timing{})
		lead := c.settle(2)
		lagging := c.follower()
		lead.must("a", "1")
		third := c.add(3)
		c.until("the third node follows", 10*time.Second, func() bool {
			_, others := lead.Group.servers()
			return slices.Contains(others, 3) && third.get("a") == "1"
		})
		lead.must("a", "2") // commits the addition of the third node, which needs both voters
		c.isolate(lagging.id, true)
		if err := lead.raft.AddVoter(serverID(3), raft.ServerAddress(serverID(3)), 0, time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		lead.must("b", "2")
		if voters, _ := lagging.Group.servers(); slices.Contains(voters, 3) {
			t.Fatal("the lagging node knows of the promotion")
		}
		lead.crash()
		c.isolate(lagging.id, false)
		c.until("the promoted node leads", 10*time.Second, func() bool { return third.Group.IsLeader() })
		third.must("c", "3")
		c.until("the lagging node has all", 10*time.Second, func() bool { return lagging.get("b") == "2" && lagging.get("c") == "3" })
	})
}

// TestVoteOfAnUnknowingVoter checks that a second voter votes even if it missed its own promotion, which the library
// commits with the first voter alone.
func TestVoteOfAnUnknowingVoter(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 1, Timing{})
		lead := c.settle(1)
		second := c.add(2)
		c.until("the second node follows", 10*time.Second, func() bool {
			_, others := lead.Group.servers()
			return slices.Contains(others, 2)
		})
		c.isolate(2, true)
		_ = lead.raft.AddVoter(serverID(2), raft.ServerAddress(serverID(2)), 0, time.Second).Error()
		if voters, _ := lead.Group.servers(); !slices.Contains(voters, 2) {
			t.Fatal("the first node does not know of the promotion")
		}
		lead.crash()
		c.isolate(2, false)
		if voters, _ := second.Group.servers(); slices.Contains(voters, 2) {
			t.Fatal("the second node knows of the promotion")
		}
		lead.start()
		c.until("the first node leads again, at its first election", 2*time.Second, func() bool { return lead.Group.IsLeader() })
		lead.must("a", "1")
	})
}

// TestCandidateWithALeader: a leader begins to send a snapshot to a node that has become a candidate meanwhile, and dies.
func TestCandidateWithALeader(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		lead := c.settle(3)
		lagging := c.follower()
		next := c.nodes[6-lead.id-lagging.id]
		c.isolate(lagging.id, true)
		lead.must("a", "1")
		c.until("the cut-off node is a candidate", 5*time.Second, func() bool { return lagging.raft.State() == raft.Candidate })
		c.until("the other one has the change", 5*time.Second, func() bool { return next.get("a") == "1" })
		from := serverID(lead.id)
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from), Addr: []byte(from)}
		configuration := raft.EncodeConfiguration(lead.raft.GetConfiguration().Configuration())
		lead.crash()
		synctest.Wait()
		c.isolate(lagging.id, false)
		to := serverID(lagging.id)
		var transfer sync.WaitGroup
		transfer.Go(func() { // times out, because the announced byte is never sent
			_ = next.trans.InstallSnapshot(to, raft.ServerAddress(to), &raft.InstallSnapshotRequest{
				RPCHeader: header, SnapshotVersion: raft.SnapshotVersionMax, Term: lagging.raft.CurrentTerm(), Configuration: configuration, ConfigurationIndex: 1, LastLogIndex: 1000, Size: 1,
			}, &raft.InstallSnapshotResponse{}, strings.NewReader(""))
		})
		// This state is stable only during the transfer, which blocks Raft's main loop and thus followKnownLeader.
		c.until("the Raft library has a candidate with a known leader", 2*time.Second, func() bool {
			addr, _ := lagging.raft.LeaderWithID()
			return addr == raft.ServerAddress(from) && lagging.raft.State() == raft.Candidate
		})
		transfer.Wait()
		c.until("the other node leads", 5*time.Second, func() bool { return next.Group.IsLeader() })
		next.must("b", "2")
	})
}

// TestLateRequestOfALeader checks that a vote request still pending after the election was won does not depose the new
// leader.
func TestLateRequestOfALeader(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		lead := c.settle(3)
		term := lead.raft.CurrentTerm()
		voteTransport{lead.trans, serverID(lead.id)}.followKnownLeader()
		lead.must("a", "1")
		if !lead.Group.IsLeader() || lead.raft.CurrentTerm() != term {
			t.Errorf("node %d follows in term %d, and led in term %d", lead.id, lead.raft.CurrentTerm(), term)
		}
	})
}

// fullAtKey is a vote store on a disk that is full when a key is written.
type fullAtKey struct {
	raft.StableStore
	key *atomic.Value
}

func (s fullAtKey) Set(key, val []byte) error {
	if s.key.Load() == string(key) {
		return errNoSpace
	}
	return s.StableStore.Set(key, val)
}

// TestInterruptedVote is hashicorp/raft issue 661: half of a vote must not grant it to an earlier candidate with an
// outdated log. A complete vote is remembered.
func TestInterruptedVote(t *testing.T) {
	for _, key := range [][]byte{keyVoteTerm, keyVoteCandidate} {
		bubble(t, func(t *testing.T) {
			var failing atomic.Value
			c := newClusterWith(t, ControlLog, 3, Timing{}, func(cfg *Config) { cfg.StableStore = fullAtKey{cfg.StableStore, &failing} })
			voter := c.nodes[3]
			c.isolate(voter.id, true)
			term := voter.raft.CurrentTerm()
			granted := func(candidate uint32, term, lastLogTerm uint64) bool {
				done := make(chan raft.RPCResponse, 1)
				voter.trans.deliver(raft.RPC{RespChan: done, Command: &raft.RequestVoteRequest{
					RPCHeader: voter.trans.header(serverID(candidate)), Term: term, LastLogTerm: lastLogTerm, LastLogIndex: 1000, LeadershipTransfer: true}})
				return (<-done).Response.(*raft.RequestVoteResponse).Granted
			}
			if !granted(1, term+1, term) || granted(2, term+1, term) {
				t.Fatal("the first candidate of a term must get the vote, and no other")
			}
			failing.Store(string(key))
			if granted(2, term+2, term) {
				t.Errorf("a vote was granted without storing %s", key)
			}
			failing.Store("")
			voter.crash()
			voter.start()
			if granted(1, term+2, 1) {
				t.Errorf("after a failed write of %s, a candidate with an outdated log got the vote", key)
			}
		})
	}
}

// TestCampaignRejectsPreVotesForItsTerm: a voter whose timer has expired must keep its vote for the candidate.
func TestCampaignRejectsPreVotesForItsTerm(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		lead, candidate := c.settle(3), c.follower()
		term := lead.raft.CurrentTerm()
		c.isolate(candidate.id, true)
		rejects := func(term uint64) bool {
			return candidate.intercept(oneWayRPC(&raft.RequestPreVoteRequest{Term: term}))
		}
		if rejects(term + 1) {
			t.Error("a follower rejects a pre-vote")
		}

		if !candidate.Campaign(term) {
			t.Fatal("no campaign")
		}
		if !rejects(term+1) || rejects(term+2) {
			t.Errorf("the candidate rejects a pre-vote for its term: %v; for the next: %v", rejects(term+1), rejects(term+2))
		}

		time.Sleep(candidate.cfg.Timing.Election)
		if rejects(term + 1) {
			t.Error("the rejection outlasts the election timeout")
		}
	})
}

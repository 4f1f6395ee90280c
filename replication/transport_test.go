package replication

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/process/pause"
)

// TestSilentFollowersVerifyNoLeader checks that a leader serves no read while the network is blocked, although its lease lasts.
func TestSilentFollowersVerifyNoLeader(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		lead := c.settle(3)
		for range 20 {
			time.Sleep(507 * time.Millisecond) // let replication go idle, at a different phase of the commit timeout each time
			c.net.silence(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				if index, err := lead.ReadIndex(ctx); err == nil {
					t.Errorf("a leader that hears nobody answers %d", index)
				}
			})
			lead = c.settle(3)
		}
	})
}

// TestIdleLogIsQuiet checks that an idle log sends few requests to its followers.
func TestIdleLogIsQuiet(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		lead := c.settle(3)
		time.Sleep(time.Second)
		follower := c.follower()
		requests, last, gap := 0, time.Duration(0), time.Duration(0)
		for range 10_000 { // ten seconds
			lead.trans.mu.Lock()
			if ackedAt := lead.trans.lastAck[follower.id]; ackedAt != last {
				requests, last = requests+1, ackedAt
			}
			lead.trans.mu.Unlock()
			gap = max(gap, follower.LeaderContact())
			time.Sleep(time.Millisecond)
		}
		interval := defaultTiming.VerifyInterval
		if most := 1 + int(10*time.Second/interval+10*time.Second/defaultTiming.Commit); requests > most || gap > interval {
			t.Errorf("a follower got %d requests in ten seconds, want %d at most; the longest gap was %v", requests, most, gap)
		}
		lead.must("a", "1")
		c.until("all have it", 100*time.Millisecond, func() bool {
			return c.nodes[1].get("a") == "1" && c.nodes[2].get("a") == "1" && c.nodes[3].get("a") == "1"
		})
	})
}

// TestRestartedFollowerLearnsTheCommit: the commit index is not stored, and an idle leader does not repeat it often.
func TestRestartedFollowerLearnsTheCommit(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newClusterOf(t, MessageLog, 3, Timing{})
		index := c.settle(3).must("a", "1")
		time.Sleep(time.Second)
		follower := c.follower()
		follower.crash()
		follower.start()
		c.until("it has applied the record", 550*time.Millisecond, func() bool { return follower.Commit() >= index && follower.get("a") == "1" })
	})
}

// TestCatchUpAfterLongOutage checks that a follower catches up as soon as it is reachable again after a long outage.
func TestCatchUpAfterLongOutage(t *testing.T) {
	for _, tc := range []struct {
		name   string
		cut    bool // partitioned; otherwise crashed
		timing Timing
	}{{"cut off", true, Timing{}}, {"down", false, Timing{}}, {"behind a snapshot", true, frequentSnapshots}} {
		t.Run(tc.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				c := newCluster(t, 3, tc.timing)
				lead := c.settle(3)
				away := c.follower()
				if tc.cut {
					c.isolate(away.id, true)
				} else {
					away.crash()
				}
				for i := range 60 {
					lead.must("a", strconv.Itoa(i))
					time.Sleep(time.Second)
				}
				if tc.cut {
					c.isolate(away.id, false)
				} else {
					away.start()
				}
				c.until("it has all", time.Second, func() bool { return away.get("a") == "59" })
			})
		})
	}
}

// TestFormerLeaderSendsNoRecords: a replication goroutine of an ended term reads a record of the next leader. A follower
// that is still in the old term would store it, and then refuse to start because its term is below that of its log.
func TestFormerLeaderSendsNoRecords(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		old, behind := c.settle(3), c.follower()
		time.Sleep(2 * time.Second)
		term, last := old.raft.CurrentTerm(), behind.raft.LastIndex()
		c.isolate(behind.id, true)
		c.lead(6-old.id-behind.id).must("a", "1")
		var record raft.Log
		if err := old.cached.GetLog(last+1, &record); err != nil || record.Term <= term {
			t.Fatalf("the record after the transfer: %+v, %v", record, err)
		}
		c.net.split(old.addr(), behind.addr(), false)
		id := serverID(behind.id)
		req := raft.AppendEntriesRequest{RPCHeader: old.trans.header(serverID(old.id)), Term: term, PrevLogEntry: last, PrevLogTerm: term, Entries: []*raft.Log{&record}}
		for range maxPool + 1 { // the pooled connections are broken
			_ = old.trans.AppendEntries(id, raft.ServerAddress(id), &req, &raft.AppendEntriesResponse{})
		}
		if behind.raft.LastIndex() != last {
			t.Errorf("a node in term %d stored a record of term %d", behind.raft.CurrentTerm(), record.Term)
		}
	})
}

// TestDelaysCauseNoElection delays all traffic again and again, as a lack of CPU does.
func TestDelaysCauseNoElection(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 5, Timing{})
		lead := c.settle(5)
		term := lead.raft.CurrentTerm()
		for range 20 {
			for _, delay := range []time.Duration{300, 500, 750} {
				c.net.silence(func() { time.Sleep(delay * time.Millisecond) })
				time.Sleep(317 * time.Millisecond) // out of step with the heartbeats
			}
			lead.must("k", "v")
		}
		if !lead.IsLeader() || lead.raft.CurrentTerm() != term {
			t.Errorf("the term rose from %d to %d", term, lead.raft.CurrentTerm())
		}
	})
}

// countedConn counts the writes to a connection that do not fall on a multiple of pause.Grid.
type countedConn struct {
	net.Conn
	offGrid *atomic.Int64
}

func (c countedConn) Write(b []byte) (int, error) {
	if now := time.Now(); !now.Equal(now.Truncate(pause.Grid)) {
		c.offGrid.Add(1)
	}
	return c.Conn.Write(b)
}

// TestIdleLeaderSendsOnTheGrid: heartbeats at other times would wake both nodes once more.
func TestIdleLeaderSendsOnTheGrid(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var offGrid atomic.Int64
		c := newCluster(t, 1, Timing{})
		c.net.setWrap(func(conn net.Conn, _, _ string) net.Conn { return countedConn{conn, &offGrid} })
		c.add(2)
		c.add(3)
		lead, follower := c.settle(3), c.follower()
		time.Sleep(time.Second)
		if offGrid.Swap(0) == 0 {
			t.Fatal("no write was counted")
		}

		for range 20 {
			time.Sleep(pause.NextTick(time.Second))
			lead.must("a", "1") // like a node's probes
			time.Sleep(pause.Grid - time.Millisecond)
			if gap := follower.LeaderContact(); gap > pause.Grid {
				t.Fatalf("no heartbeat for %v", gap)
			}
		}
		if n := offGrid.Load(); n > 8 { // before the first record, the commit timeout may expire once for each follower
			t.Errorf("%d writes between the ticks", n)
		}

		c.isolate(follower.id, true)
		time.Sleep(4 * pause.Grid)
		if got := lead.raft.ReloadableConfig().HeartbeatTimeout; got != defaultTiming.Heartbeat {
			t.Errorf("with a silent follower, the heartbeat timeout is %v", got)
		}
		c.isolate(follower.id, false)
		c.settle(3)
	})
}

// TestDeposedLeaderHasTheUsualTimeouts: its longer heartbeat timeout must not delay the next election.
func TestDeposedLeaderHasTheUsualTimeouts(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := newCluster(t, 3, Timing{})
		old := c.settle(3)
		time.Sleep(time.Second)
		if err := old.TransferLeadership(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if rc := old.raft.ReloadableConfig(); rc.HeartbeatTimeout != defaultTiming.Heartbeat || rc.ElectionTimeout != defaultTiming.Election {
			t.Errorf("its timeouts are %v and %v", rc.HeartbeatTimeout, rc.ElectionTimeout)
		}
	})
}

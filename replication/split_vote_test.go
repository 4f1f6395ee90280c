package replication

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestCrossingPreVotes: node 2 gets a pre-vote request while its own is in flight.
func TestCrossingPreVotes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const oneWay = 10 * time.Millisecond
		c := newCluster(t, 3, Timing{})
		c.settle(3)
		n := c.nodes[2]
		request := func(from uint32, term, index uint64) *raft.RequestPreVoteRequest {
			return &raft.RequestPreVoteRequest{RPCHeader: n.trans.header(serverID(from)), Term: term, LastLogTerm: 8, LastLogIndex: index}
		}
		for _, tc := range []struct {
			name   string
			other  *raft.RequestPreVoteRequest
			yields bool
		}{
			{"lower ID", request(1, 9, 50), true},
			{"higher ID", request(3, 9, 50), false},
			{"outdated log", request(1, 9, 49), false},
			{"earlier term", request(1, 8, 50), false},
		} {
			sent := time.Now()
			time.Sleep(oneWay)
			n.intercept(oneWayRPC(tc.other))
			time.Sleep(oneWay)
			n.trans.yieldToRival(request(2, 9, 50), time.Now()) // a later request has not crossed it
			if time.Since(sent) != 2*oneWay {
				t.Errorf("%s: a later request was delayed", tc.name)
			}
			n.trans.yieldToRival(request(2, 9, 50), sent)
			if took := time.Since(sent); took > 2*oneWay != tc.yields || took >= defaultTiming.Election {
				t.Errorf("%s: the pre-vote took %v", tc.name, took)
			}
		}
	})
}

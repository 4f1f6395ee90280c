package replication

import (
	"time"

	"github.com/hashicorp/raft"
)

// Two candidates whose pre-vote requests cross both win the pre-vote, vote for themselves, and wait for another
// election timeout. With an 80 ms round trip and two remaining voters, that is one round in five. The candidate with
// the higher node ID therefore pauses, so that the other's vote request arrives first.

// rival is a pre-vote request from a node with a lower ID.
type rival struct {
	arrival
	end logEnd
}

// recordRival remembers a pre-vote request if its sender wins a tie against this node.
func (t *trackingTransport) recordRival(req *raft.RequestPreVoteRequest) {
	if nodeOf(string(req.Addr)) < nodeOf(t.localID()) { // req.ID may be another voter's; see voteTransport
		t.rival.Store(&rival{arrival{time.Now(), req.Term}, logEnd{req.LastLogTerm, req.LastLogIndex}})
	}
}

// yieldToRival delays a granted pre-vote if its request crossed that of a rival for whom this node can vote. The delay
// ends half a timeout after the rival's request arrived, so a rival without a quorum cannot prevent an election.
func (t *trackingTransport) yieldToRival(req *raft.RequestPreVoteRequest, sent time.Time) {
	r := t.rival.Load()
	if r == nil || r.at.Before(sent) || r.term != req.Term || r.end.isBehind(logEnd{req.LastLogTerm, req.LastLogIndex}) {
		return
	}
	select {
	case <-time.After(time.Until(r.at.Add(t.interval * heartbeatsPerTimeout / 2))):
	case <-t.closing:
	}
}

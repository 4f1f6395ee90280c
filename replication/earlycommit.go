package replication

import (
	"slices"

	"github.com/hashicorp/raft"
)

// commitEarly raises a request's commit index to its last record if the leader and this follower are a quorum, as with
// two or three voters. The library syncs records on the leader before it sends them, and a follower syncs them before it
// reads the commit index. A follower that accepts the request has therefore committed them, and applies them at once
// instead of after the next request.
func (t *heardTransport) commitEarly(follower raft.ServerID, req *raft.AppendEntriesRequest) {
	r := t.raft.Load()
	if r == nil || len(req.Entries) == 0 {
		return
	}
	servers := r.GetConfiguration().Configuration().Servers
	if r.State() != raft.Leader || r.CurrentTerm() != req.Term { // the configuration may be that of a later leader
		return
	}
	if index := committedOnAccept(req, follower, servers); index > req.LeaderCommitIndex {
		t.mu.Lock()
		t.early = max(t.early, index)
		t.mu.Unlock()
		req.LeaderCommitIndex = index
	}
}

// committedOnAccept returns the index that is committed once the follower has accepted a request with records, or 0.
func committedOnAccept(req *raft.AppendEntriesRequest, follower raft.ServerID, servers []raft.Server) uint64 {
	voters, copies := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if s.ID == follower || s.ID == raft.ServerID(req.ID) {
			copies++
		}
	}
	last := req.Entries[len(req.Entries)-1]
	switch {
	case 2*copies <= voters:
		return 0
	case last.Term != req.Term: // records of earlier terms are not committed by counting copies (Raft, section 5.4.2)
		return 0
	case slices.ContainsFunc(req.Entries, isConfiguration): // the library may send one before it reports it in servers
		return 0
	}
	return last.Index
}

func isConfiguration(l *raft.Log) bool { return l.Type == raft.LogConfiguration }

// earlyIndex returns the highest index that a follower may have applied before this node knows it to be committed.
func (t *heardTransport) earlyIndex() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.early
}

package replication

import (
	"github.com/hashicorp/raft"
)

// position is a follower's log end and commit index after it has accepted a request.
type position struct {
	term, last, lastTerm, commit uint64

	inDoubt bool // a later request has failed
}

// stored returns the last record that the follower is known to have, or 0.
func (p position) stored() uint64 {
	if p.inDoubt {
		return 0
	}
	return p.last
}

func positionOf(req *raft.AppendEntriesRequest) position {
	p := position{term: req.Term, last: req.PrevLogEntry, lastTerm: req.PrevLogTerm, commit: req.LeaderCommitIndex}
	if n := len(req.Entries); n > 0 {
		p.last, p.lastTerm = req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	return p
}

// covers reports whether p has the same term and last record as o, and at least its commit index.
func (p position) covers(o position) bool {
	return p.term == o.term && p.last == o.last && p.lastTerm == o.lastTerm && p.commit >= o.commit
}

// reachesTerm reports whether index is at or after the first record that this node appended in the given term.
func (t *trackingTransport) reachesTerm(index, term uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.termStart.Term == term && index >= t.termStart.Index
}

// trackingLog notifies the transport of every append before the fsync.
type trackingLog struct {
	raft.LogStore
	trans *trackingTransport
}

// StoreLog implements raft.LogStore.
func (l trackingLog) StoreLog(record *raft.Log) error { return l.StoreLogs([]*raft.Log{record}) }

// StoreLogs implements raft.LogStore.
func (l trackingLog) StoreLogs(records []*raft.Log) error {
	t := l.trans
	t.mu.Lock()
	for _, r := range records {
		if r.Term > t.termStart.Term {
			t.termStart = logEnd{r.Term, r.Index}
		}
		t.appended = r.Index
	}
	t.appendFailed = false
	t.mu.Unlock()
	err := l.LogStore.StoreLogs(records)
	if err != nil {
		t.mu.Lock()
		t.appendFailed = true
		t.mu.Unlock()
	}
	return err
}

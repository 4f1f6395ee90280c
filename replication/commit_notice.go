package replication

import (
	"github.com/hashicorp/raft"
)

// The Raft library sends a new commit index with the next records, or after the commit timeout. On a quiet log, every
// change would wait for that timeout before a follower applies it. The transport therefore sends the request that the
// library would send then, a commit notice, as soon as the library's commit index advances (DESIGN.md, "Commit rule").

// noticeSuffix is appended to a follower's Raft address so that commit index updates get their own connection. This
// works because the Raft library pools connections by address.
const noticeSuffix = "/commit"

// announceCommit sends the current commit index, in an empty AppendEntries request, to each follower that has stored
// records without knowing that they are committed.
func (t *trackingTransport) announceCommit() {
	r := t.raft.Load()
	if r == nil || r.State() != raft.Leader {
		return
	}
	commit := r.CommitIndex()
	term := r.CurrentTerm() // read after the commit index, so that the index cannot come from a later term
	t.mu.Lock()
	defer t.mu.Unlock()
	// order: the followers are independent
	for node, a := range t.accepted {
		p := a
		p.commit, p.inDoubt = min(commit, p.last), false
		// Skip a follower that has more records coming: the request that sends them includes the commit index.
		if p.term == term && p.commit > a.commit && t.appended <= p.last && !t.announcing[node] {
			t.announcing[node] = true
			go t.sendNotice(node, p)
		}
	}
}

// sendNotice sends the commit index to one follower in an empty AppendEntries request. After a failure, the next
// successful heartbeat repeats it.
func (t *trackingTransport) sendNotice(node uint32, p position) {
	id := serverID(node)
	req := raft.AppendEntriesRequest{RPCHeader: t.header(t.localID()), Term: p.term, PrevLogEntry: p.last, PrevLogTerm: p.lastTerm, LeaderCommitIndex: p.commit}
	var resp raft.AppendEntriesResponse
	ok := t.NetworkTransport.AppendEntries(id, raft.ServerAddress(id)+noticeSuffix, &req, &resp) == nil && resp.Success
	t.mu.Lock()
	delete(t.announcing, node)
	if ok && p.covers(t.accepted[node]) {
		t.accepted[node] = p
	}
	t.mu.Unlock()
	if ok {
		t.noticed(node, &req)
		t.announceCommit() // the commit index may have advanced meanwhile
	}
}

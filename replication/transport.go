package replication

import (
	"errors"
	"io"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"muster/internal/fault"
)

// serverID converts a node ID to a Raft server ID, which also serves as the node's Raft address. Package mesh resolves
// it to a network address, so an address change needs no Raft configuration change.
func serverID(node uint32) raft.ServerID {
	return raft.ServerID(strconv.FormatUint(uint64(node), 10))
}

// nodeOf converts a Raft server ID or address to a node ID. It returns 0 if the input is not a number.
func nodeOf[S ~string](id S) uint32 {
	n, err := strconv.ParseUint(string(id), 10, 32)
	if err != nil {
		return 0
	}
	return uint32(n)
}

// trackingTransport is the Raft transport. It tracks when each follower last acknowledged a request from this node as
// the leader.
//
// It also receives RPCs (inbound_rpc.go) and announces commits without delay (commit_notice.go). DESIGN.md lists every
// change to the Raft library's RPCs.
//
// When a follower is unreachable, it blocks replication until a heartbeat succeeds; heartbeats are sent at least twice
// per heartbeat timeout. This avoids the library's backoff, which doubles up to ten seconds and cannot be interrupted.
type trackingTransport struct {
	*raft.NetworkTransport
	opened time.Time
	raft   *atomic.Pointer[raft.Raft] // nil until Raft has started

	running chan struct{}   // closed when Raft has started
	closing <-chan struct{} // closed when the group closes

	inbox           chan raft.RPC                   // unbuffered channel that passes incoming RPCs to the Raft library's main loop
	ackedHeartbeats chan *raft.AppendEntriesRequest // queues an already answered heartbeat for the Raft library's main loop
	leaderHeard     atomic.Int64                    // when a leader's request last arrived, in nanoseconds since t.opened

	noticed func(node uint32, req *raft.AppendEntriesRequest) // called when a follower has accepted a commit notice

	transferring atomic.Bool              // true while a leadership transfer is in progress
	handover     atomic.Pointer[election] // the latest election that this node asked another to start
	campaign     atomic.Pointer[election] // the latest one that Group.Campaign started

	mu           sync.Mutex
	lastAck      map[uint32]time.Duration // send time of each follower's last acknowledged request, relative to t.opened
	beats        map[uint32]chan struct{} // one channel per follower, closed at the next successful heartbeat to it
	direct       func(raft.RPC)           // the Raft library's handler of AppendEntries, which bypasses its main loop
	appendLimit  map[uint32]int           // maximum bytes of records per request, by follower
	accepted     map[uint32]position      // by follower: after the last request, other than a heartbeat, that it accepted
	appended     uint64                   // index of the last record that was passed to the log
	appendFailed bool                     // the log rejected that record
	termStart    logEnd                   // first appended record of the latest term
	announcing   map[uint32]bool          // followers to which a commit index update is in flight
}

func newTrackingTransport(opened time.Time, closing <-chan struct{}, t *raft.NetworkTransport) *trackingTransport {
	return &trackingTransport{NetworkTransport: t, opened: opened, raft: &atomic.Pointer[raft.Raft]{}, running: make(chan struct{}), closing: closing,
		lastAck: map[uint32]time.Duration{}, beats: map[uint32]chan struct{}{}, accepted: map[uint32]position{}, appendLimit: map[uint32]int{},
		announcing: map[uint32]bool{}, inbox: make(chan raft.RPC), ackedHeartbeats: make(chan *raft.AppendEntriesRequest, 1)}
}

func (t *trackingTransport) localID() raft.ServerID { return raft.ServerID(t.LocalAddr()) }

// leads reports whether this node is the leader of a term.
func (t *trackingTransport) leads(term uint64) bool {
	r := t.raft.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
}

// header returns the header of an RPC from a node.
func (t *trackingTransport) header(from raft.ServerID) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from), Addr: t.EncodePeer(from, raft.ServerAddress(from))}
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0
}

// AppendEntries implements raft.Transport and records the outcome; heartbeats come here too.
func (t *trackingTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	node, heartbeat := nodeOf(id), isHeartbeat(req)
	if !heartbeat && t.outdated(req.Term) {
		return errTermEnded
	}
	sent, err := t.send(id, target, req, resp)
	failed := err != nil
	for range maxPool { // after a follower's restart, each pooled connection fails once
		if err == nil || !t.mayRepeat(id, req, sent, err) {
			break
		}
		sent, err = t.send(id, target, req, resp)
	}
	if err == nil || !heartbeat {
		defer t.announceCommit() // the commit index may have advanced meanwhile, or a notice may have failed
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if beat := t.beats[node]; heartbeat && err == nil && beat != nil {
		close(beat)
		delete(t.beats, node)
	}
	switch p := t.accepted[node]; {
	case err != nil:
		p.inDoubt = true
		t.accepted[node] = p
		return err
	case !resp.Success:
		delete(t.accepted, node)
		return nil
	case !heartbeat:
		t.accepted[node] = positionOf(req)
	case p.inDoubt || failed: // it may have restarted, and the commit index is not stored
		p.commit, p.inDoubt = 0, true
		t.accepted[node] = p
	}
	t.lastAck[node] = max(t.lastAck[node], sent) // a heartbeat may have overtaken the request
	return nil
}

// mayRepeat reports whether to repeat a failed request. Records wait for a successful heartbeat. A heartbeat is repeated
// only if an open connection failed at once.
func (t *trackingTransport) mayRepeat(id raft.ServerID, req *raft.AppendEntriesRequest, sent time.Duration, err error) bool {
	if !isHeartbeat(req) {
		return t.awaitHeartbeat(id, req.Term)
	}
	_, notDialed := errors.AsType[*fault.Error](err)
	return !notDialed && time.Since(t.opened)-sent < heartbeatPoll
}

var errTermEnded = errors.New("the request was not sent: its term has ended")

// outdated reports whether the given term is no longer this node's current term. The Raft library's replication
// goroutines outlive their term, and can build a request from a log that the next leader is rewriting.
func (t *trackingTransport) outdated(term uint64) bool {
	r := t.raft.Load()
	return r != nil && r.CurrentTerm() != term
}

// InstallSnapshot implements raft.Transport.
func (t *trackingTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if t.outdated(req.Term) {
		return errTermEnded
	}
	return t.NetworkTransport.InstallSnapshot(id, target, req, resp, data)
}

// send sends an AppendEntries request once and returns the send time, relative to t.opened.
func (t *trackingTransport) send(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (sent time.Duration, err error) {
	node := nodeOf(id)
	size := t.limitAppend(node, req)
	sent = time.Since(t.opened)
	err = t.NetworkTransport.AppendEntries(id, target, req, resp)
	t.adaptAppendLimit(node, size, time.Since(t.opened)-sent, err)
	return sent, err
}

// heartbeatPoll is how often awaitHeartbeat rechecks leadership and membership.
const heartbeatPoll = 100 * time.Millisecond

// awaitHeartbeat waits for a successful heartbeat to a follower. It returns false if this node no longer leads in term,
// or the follower is no longer a member.
func (t *trackingTransport) awaitHeartbeat(id raft.ServerID, term uint64) bool {
	node := nodeOf(id)
	t.mu.Lock()
	beat := t.beats[node]
	if beat == nil {
		beat = make(chan struct{})
		t.beats[node] = beat
	}
	t.mu.Unlock()
	poll := time.NewTicker(heartbeatPoll)
	defer poll.Stop()
	for r := t.raft.Load(); r != nil && r.State() == raft.Leader && r.CurrentTerm() == term; {
		if !slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id }) {
			return false
		}
		select {
		case <-beat:
			return true
		case <-poll.C:
		}
	}
	return false
}

// quorumAcked reports whether a quorum of voters, including this node, acknowledged a request sent at or after the
// given time.
func (t *trackingTransport) quorumAcked(self uint32, voters []uint32, since time.Duration) bool {
	return 2*t.countAcked(self, voters, since) > len(voters)
}

// countAcked returns how many of the nodes acknowledged a request sent at or after the given time. This node always counts.
func (t *trackingTransport) countAcked(self uint32, nodes []uint32, since time.Duration) (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, v := range nodes {
		if at, ok := t.lastAck[v]; v == self || ok && at >= since {
			n++
		}
	}
	return n
}

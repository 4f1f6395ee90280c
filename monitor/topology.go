package monitor

import (
	"slices"
	"time"

	"muster/fsm/cluster"
	"muster/internal/network/heartbeat"
)

// LogID indexes the two Raft logs.
type LogID int

// The IDs of the two Raft logs.
const (
	ControlLog LogID = iota
	MessageLog
)

// Thresholds of NodeState.Lag.
const (
	CaughtUpLag = time.Second      // replication lag below which a node can take over leadership without delaying writes
	BehindLag   = 10 * time.Second // replication lag at which a node withdraws from service
)

// electableWrite is the longest that a write to a node's Raft log may take if an election is to rely on that node. A
// node with a slower disk may not cast its vote before the election times out.
const electableWrite = 150 * time.Millisecond

// NodeState is what a node reports about itself in its heartbeats.
type NodeState struct {
	Logs     [2]LogState   `json:"logs"`
	Lag      time.Duration `json:"lag,omitempty"`       // time since another node applied an entry that this one has not, in either log
	Behind   string        `json:"behind,omitempty"`    // why the node is too far behind in replication to serve clients; empty if it is not
	Excused  bool          `json:"excused,omitempty"`   // LagVerdict.Excused
	SlowDisk time.Duration `json:"slow_disk,omitempty"` // duration of a recent log write, if the disk is slow
	CPUDelay time.Duration `json:"cpu_delay,omitempty"` // ShortageMeter.Reported
	Stalled  bool          `json:"stalled,omitempty"`   // a write does not end, so the node has left a log's replication
	Clock    ClockVerdict  `json:"clock,omitzero"`
	Write    time.Duration `json:"write,omitempty"`    // duration of the node's latest log write; 0 if there was no recent write
	Pressure int           `json:"pressure,omitempty"` // disk pressure: 0 normally, higher as free space shrinks
	Leaving  bool          `json:"leaving,omitempty"`  // the node is shutting down or being removed
	Ready    bool          `json:"ready,omitempty"`
	Closed   bool          `json:"closed,omitempty"` // the node accepts no clients for a local reason: it is drained, or its disk or client service has failed
	Outage   string        `json:"outage,omitempty"` // why the node remains out of service after it was declared down
	Draining bool          `json:"draining,omitempty"`
	Clients  int           `json:"clients,omitempty"`  // number of clients that are connected or are being moved to another node
	Calls    int           `json:"calls,omitempty"`    // number of softphone calls, which end with the node
	Backlog  int           `json:"backlog,omitempty"`  // number of connections waiting in the login queue
	Refusing bool          `json:"refusing,omitempty"` // clients were turned away or kept waiting in the last seconds
	Busy     bool          `json:"busy,omitempty"`     // work is queued, so a fallback should slow down
}

// open reports whether the node could serve clients if all its links were up.
func (s NodeState) open() bool { return !s.Closed && s.Behind == "" }

// LogState is a node's position in one log.
type LogState struct {
	Leader    uint32 `json:"leader"`
	Term      uint64 `json:"term"`
	LastTerm  uint64 `json:"last_term"`
	LastIndex uint64 `json:"last_index"`
	Applied   uint64 `json:"applied"`
	Abstains  bool   `json:"abstains,omitempty"` // the node has lost its log, and does not vote until it has caught up

	LostLeader uint32 `json:"-"` // while Leader is 0: the leader that this term had, if known
}

// Report is a node's heartbeat.
type Report = heartbeat.Report[NodeState]

// Topology is one node's view of the cluster: the members, and the link and node states from their heartbeats. Its
// methods are pure functions. They decide which nodes stay in service (withdraw.go), which node should be the Raft
// leader (leadership.go, election.go) and which faults to report (faults.go).
type Topology struct {
	Self    uint32
	Nodes   []cluster.Node    // all cluster members, sorted by ID
	Voters  [2][]uint32       // node IDs of each Raft log's voters, indexed by LogID
	Reports map[uint32]Report // node ID → latest heartbeat, if recent; nodes of older releases send none
	Started []uint32          // IDs of nodes that started so recently that the heartbeat reports about them may be outdated
	Rollout string            // release to which a node was most recently upgraded or downgraded, as seen by this node; "" if none

	// Stranded returns how many users would have no node to serve them if only the given nodes were in service. It is
	// called only while a link is broken or a node is unfit.
	Stranded func(serving []uint32) int
}

func (t Topology) node(id uint32) (cluster.Node, bool) {
	i := slices.IndexFunc(t.Nodes, func(n cluster.Node) bool { return n.ID == id })
	if i < 0 {
		return cluster.Node{}, false
	}
	return t.Nodes[i], true
}

// ends returns the state of the link between nodes a and b as measured by each of them. A node that has not reported on
// the link is omitted.
func (t Topology) ends(a, b uint32) (links []heartbeat.Link) {
	for _, pair := range [2][2]uint32{{a, b}, {b, a}} {
		if l, ok := t.Reports[pair[0]].Links[pair[1]]; ok {
			links = append(links, l)
		}
	}
	return links
}

// linked reports whether nodes a and b exchanged heartbeats within the last second, according to their own reports.
// Earlier releases send no such reports, so a link on which neither node reports is assumed to work.
func (t Topology) linked(a, b uint32) bool {
	return !slices.ContainsFunc(t.ends(a, b), func(l heartbeat.Link) bool { return !l.Answers })
}

// broken reports whether the link between two nodes has been failing, in at least one direction, for too long to wait
// for it. During a brief interruption, or just after one of the nodes started, t.broken and t.linked can both be false.
func (t Topology) broken(a, b uint32) bool {
	return !slices.Contains(t.Started, a) && !slices.Contains(t.Started, b) && slices.ContainsFunc(t.ends(a, b), heartbeat.Link.Broken)
}

// lostBy returns the IDs of the nodes, including this one, that have lost contact with the given node. It returns nil
// if any node still has contact.
func (t Topology) lostBy(id uint32) (observers []uint32) {
	own := t.Reports[t.Self].Links
	if !own[id].Lost() {
		return nil
	}
	for _, n := range t.Nodes {
		l, reported := t.Reports[n.ID].Links[id]
		switch {
		case !reported || own[n.ID].Lost(): // skip a node that reports nothing about this link, or that is itself unreachable, which makes its report stale
		case l.Lost():
			observers = append(observers, n.ID)
		default:
			return nil
		}
	}
	return observers
}

// isQuorum reports whether member(id) is true for a majority of the log's voters.
func (t Topology) isQuorum(log LogID, member func(uint32) bool) bool {
	count := 0
	for _, v := range t.Voters[log] {
		if member(v) {
			count++
		}
	}
	return 2*count > len(t.Voters[log])
}

// Leaderless reports whether all running nodes agree that the given Raft log has no leader. It returns false if a
// running node sends no heartbeat reports, because that node might know of a leader.
func (t Topology) Leaderless(log LogID) bool {
	return !slices.ContainsFunc(t.Nodes, func(n cluster.Node) bool {
		r, reports := t.Reports[n.ID]
		return r.State.Logs[log].Leader != 0 || !reports && t.running(n.ID)
	})
}

// QuorumElsewhere reports whether the other nodes might have a quorum in the control log without this node. It counts
// the voters that report a leader. It also counts the voters from which there is no heartbeat report, because they
// might have one.
func (t Topology) QuorumElsewhere() bool {
	return t.isQuorum(ControlLog, func(id uint32) bool {
		r, reports := t.Reports[id]
		return id != t.Self && (!reports || r.State.Logs[ControlLog].Leader != 0)
	})
}

// ReachesQuorum reports whether this node has heartbeats from a majority of the message log's voters.
func (t Topology) ReachesQuorum() bool { return t.isQuorum(MessageLog, t.running) }

// ReadyElsewhere reports whether another node is ready.
func (t Topology) ReadyElsewhere() bool {
	for id, r := range t.Reports {
		if id != t.Self && r.State.Ready {
			return true
		}
	}
	return false
}

// LedElsewhere reports whether another node is ready for clients and says that the control log has a leader other than
// this node. Being ready does not prove that: a node stays ready for health.ready_delay after it loses the leader. And a
// leader that is slow to confirm its lease misses nothing, since only it can commit. Only reports younger than maxAge
// count, because patience keeps those from before a stall of the whole cluster.
func (t Topology) LedElsewhere(maxAge time.Duration) bool {
	for id, r := range t.Reports {
		leader, recent := r.State.Logs[ControlLog].Leader, r.Age < maxAge
		if id != t.Self && recent && r.State.Ready && leader != 0 && leader != t.Self {
			return true
		}
	}
	return false
}

// FasterElsewhere reports whether a node with a healthy disk is ready.
func (t Topology) FasterElsewhere() bool {
	for id, r := range t.Reports {
		if id != t.Self && r.State.Ready && r.State.SlowDisk == 0 {
			return true
		}
	}
	return false
}

package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"
)

// ReadyFacts is the input for deciding whether load balancers should send clients to a node.
type ReadyFacts struct {
	Node          string
	Now           time.Time
	Stopping      bool            // the process is being stopped
	Draining      bool            // the node's clients are being moved to other nodes
	Removed       bool            // the node was removed from the cluster
	Disk          string          // why the node rejects messages for lack of free space; "" if it accepts them
	Clock         string          // why the node rejects messages for its clock; "" if it accepts them
	Services      []ServiceStatus // status of each service, in start order
	ClientService string          // the service that accepts clients; the node is not ready without it, even if it was stopped on purpose
	Delay         time.Duration   // delay before a loss or recovery of quorum is reported (health.ready_delay)
	Logs          []Quorum        // quorum status of each Raft log, the control log first

	Unfit          string // the link, disk or replication problem that prevents serving clients; empty if there is none
	ReadyElsewhere bool   // another node is ready

	// A bad certificate makes the node not ready only if another node has a good one. Otherwise, sending clients
	// elsewhere would not help.
	Certificate     string // why clients refuse this node's certificate; "" if they do not
	BetterElsewhere bool   // another node's certificate is good
}

// Readiness computes the ready status that a node reports to load balancers. Definite conditions, such as a shutdown,
// take effect immediately. Loss and recovery of quorum are debounced, because an election or a lost packet interrupts
// contact briefly. Call Ready at least once a second.
type Readiness struct {
	mu   sync.Mutex
	lost string    // description of the quorum loss that is currently reported; empty if there is none
	last time.Time // start of the delay before the node is ready again: the last time that leader contact was bad; valid only after a quorum loss
}

// maxContactGap is the longest normal interval without contact with a leader.
const maxContactGap = 2 * time.Second

// Ready reports whether clients should be sent to the node. If not, it also returns a message with the cause, its start
// time and the remedy.
func (r *Readiness) Ready(f ReadyFacts) (bool, string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	why, steady := leaderContact(f)
	switch {
	case why != "":
		if r.last = f.Now; r.lost == "" {
			r.lost = why
		}
	case r.lost != "" && !steady:
		r.last = f.Now
	case r.lost != "" && (f.Now.Sub(r.last) >= f.Delay || !f.ReadyElsewhere):
		r.lost = ""
	}
	if reason := immediateReason(f); reason != "" {
		r.lost = "" // forget any quorum loss: the node will have just caught up once this problem ends, so it needs no recovery delay
		return false, reason
	}
	why = cmp.Or(why, f.Unfit, r.lost, f.NoCommit())
	if why == "" && slices.ContainsFunc(f.Services, func(s ServiceStatus) bool { return s.Reason == ReasonWitness }) {
		why = ReasonWitness // checked last, so a witness node reports this reason only if it has no real problem
	}
	return why == "", why
}

// immediateReason returns a reason that makes the node not ready at once, such as a shutdown or a full disk, or "" if
// there is none. Unlike a loss of quorum, these conditions do not flap, so they are reported without delay.
func immediateReason(f ReadyFacts) string {
	switch {
	case f.Stopping:
		return "this node is being stopped"
	case f.Removed:
		return "this node was removed from the cluster: empty its data directory, except for files/, and rejoin with a new join token"
	case f.Disk != "":
		return f.Disk
	case f.Clock != "":
		return f.Clock
	case f.Draining:
		return textDraining.Text()
	}
	for _, s := range f.Services {
		if s.State == Started || s.Impact == ImpactNone || s.Reason == ReasonWitness || s.Reason == ReasonCommanded && s.Name != f.ClientService {
			continue
		}
		why := s.Name + " is " + string(s.State)
		if !s.Since.IsZero() {
			why += " since " + formatTime(s.Since)
		}
		if s.Reason == ReasonCommanded {
			return why + " by order of an administrator: muster services start " + s.Name + " --node " + f.Node
		}
		if s.Reason != "" {
			why += ": " + s.Reason
		}
		return why
	}
	if f.Certificate != "" && f.BetterElsewhere {
		return f.Certificate
	}
	return ""
}

// leaderContact checks this node's contact with the leader of each Raft log. The first result is a not-ready message if
// a leader has been silent for longer than f.Delay, and "" otherwise. The second result is true if no leader has been
// silent for longer than maxContactGap.
func leaderContact(f ReadyFacts) (why string, steady bool) {
	steady = true
	for _, q := range f.Logs {
		steady = steady && q.SinceLeaderContact <= maxContactGap
		if q.SinceLeaderContact > f.Delay && why == "" {
			why = fmt.Sprintf("this node has had no quorum since %s: %s are rejected; see muster alarms", formatTime(f.Now.Add(-q.SinceLeaderContact)), q.affectedWrites())
		}
	}
	return why, steady
}

// NoCommit returns a not-ready message if a log's next record is overdue by more than f.Delay, and "" otherwise. With
// the default delay, that is five seconds after the last one. Heartbeats do not show this, because they need no disk.
func (f ReadyFacts) NoCommit() string {
	for _, q := range f.Logs {
		if q.SinceCommit > ProbeInterval+f.Delay {
			return q.noCommitText(f.Now)
		}
	}
	return ""
}

// formatTime formats t in UTC, because the reader may be in a different time zone than the server.
func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

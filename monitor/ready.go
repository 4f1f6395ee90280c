package monitor

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"
)

// ReadyFacts is what decides whether load balancers should send people to a node.
type ReadyFacts struct {
	Now      time.Time
	Stopping bool            // the process is being stopped
	Draining bool            // its clients are being moved to other nodes
	Removed  bool            // the node is no member any more
	Disk     string          // why it takes no messages for want of room; "" if it does
	Services []ServiceStatus // in start order
	Entrance string          // the service that people connect to: stopped on purpose, it serves nobody either
	Delay    time.Duration   // setting health.ready_delay
	Logs     []Quorum        // the control log first

	Unfit          string // why a link, the disk or replication keeps the node from serving; "" if none does
	ReadyElsewhere bool   // another node is ready

	// A node whose certificate is no worse than the others' stays ready: sending clients away would help nobody.
	Certificate     string // why clients refuse this node's certificate; "" if they do not
	BetterElsewhere bool   // another node's certificate is good
}

// Readiness is a node's word to load balancers. What is certain counts at once;
// contact with the majority comes and goes for moments (an election, a lost
// packet), and its loss and its return count only when they have lasted. It is
// to be asked at least once a second.
type Readiness struct {
	mu   sync.Mutex
	lost string    // what was told; "" for nothing
	last time.Time // when contact was last missing, while lost is told
}

// contactStep is how long a node may normally be without a word of a leader.
const contactStep = 2 * time.Second

// Ready reports whether people should be sent to the node; if not, why, since when and what to do.
func (r *Readiness) Ready(f ReadyFacts) (bool, string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	why, steady := contact(f)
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
	if reason := certain(f); reason != "" {
		r.lost = "" // when that is over the node has just caught up
		return false, reason
	}
	why = cmp.Or(why, f.Unfit, r.lost)
	if why == "" && slices.ContainsFunc(f.Services, func(s ServiceStatus) bool { return s.Reason == ReasonWitness }) {
		why = ReasonWitness // last, so that it also means that the witness is healthy
	}
	return why == "", why
}

// certain is what keeps people away and does not come and go by itself within moments.
func certain(f ReadyFacts) string {
	switch {
	case f.Stopping:
		return "this node is being stopped"
	case f.Removed:
		return "this node was removed from the cluster: empty its data directory, except for files/, and rejoin with a new join token"
	case f.Disk != "":
		return f.Disk
	case f.Draining:
		return textDraining.Text()
	}
	for _, s := range f.Services {
		if s.State == Started || s.Harm == HarmsNobody || s.Reason == ReasonWitness || s.Reason == ReasonCommanded && s.Name != f.Entrance {
			continue
		}
		why := s.Name + " is " + string(s.State)
		if !s.Since.IsZero() {
			why += " since " + clock(s.Since)
		}
		if s.Reason == ReasonCommanded {
			return why + " by order of an administrator: muster services start " + s.Name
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

// contact says whether a log's leader has not been heard for too long, and whether all are heard as they should.
func contact(f ReadyFacts) (why string, steady bool) {
	steady = true
	for _, q := range f.Logs {
		steady = steady && q.Unheard <= contactStep
		if q.Unheard > f.Delay && why == "" {
			why = fmt.Sprintf("this node has had no quorum since %s: %s are rejected; see muster alarms", clock(f.Now.Add(-q.Unheard)), q.stops())
		}
	}
	return why, steady
}

// clock renders a moment for people who may sit in another zone than the server.
func clock(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

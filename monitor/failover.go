package monitor

import (
	"fmt"
	"slices"
	"time"

	"muster/fsm/cluster"
)

// HAAction is a log entry that the leader should propose: either a node's failover because a critical service is down,
// or one step of its fallback.
type HAAction struct {
	Node     uint32
	Name     string
	Revision uint64 // cluster.Node.Revision at planning time; the action has no effect if the node's state has changed since
	Failover bool   // true for a failover, false for a fallback step
	Detail   string // failover only: which service is down, and why
	Away     int    // fallback step only: how many buckets of users (see cluster.Slots) still remain on the backup nodes afterwards
	Cause    cluster.Cause
}

// maxElapsed limits the size of a fallback step. Each step moves users in proportion to the time since the previous
// step, counting at most this much time. Otherwise a leader that had stalled would move all users at once.
const maxElapsed = 2 * time.Second

// busyFallbackRate limits a fallback while a node is busy, in users per second. Users that move faster than the nodes
// can attach them put the returning node behind in replication, and it fails over again. The rate is not 0, because the
// fallback may be what relieves the busy node.
const busyFallbackRate = 10

// Busy reports whether a node that is up has a backlog of work.
func (t Topology) Busy() bool {
	return slices.ContainsFunc(t.Nodes, func(n cluster.Node) bool { return n.Up && !n.Witness && t.Reports[n.ID].State.Busy })
}

// PlanHA returns the failovers and fallback steps that the leader should propose now. It is pure.
func PlanHA(f HAFacts) []HAAction {
	p := haPlanner{haView: viewOf(f)}
	for i := range f.Nodes {
		p.node(&f.Nodes[i])
	}
	return p.out
}

type haPlanner struct {
	haView
	out []HAAction
}

func (p *haPlanner) node(n *HANode) {
	f := n.Failover
	switch {
	case !n.HA || !n.Up:
	case f == nil:
		if p.failing(n) {
			p.failOver(n)
		}
	case n.isHealthy() && p.backupsFail(n):
		p.step(n, 0, cluster.BackupService)
	case f.Fallback != cluster.NoCause && p.failing(n):
		if len(p.availableBackups(n)) > 0 {
			p.add(HAAction{Failover: true, Detail: n.ServiceFailure, Cause: cluster.ServiceDown}, n)
		}
	case f.Fallback != cluster.NoCause:
		if n.ServiceFailure == "" && !n.Behind {
			p.pace(n, f.Fallback)
		}
	case f.Cause != cluster.OnRequest && p.AutoFallback && n.isHealthy() && !p.Now.Before(p.fallbackTime(n)):
		p.pace(n, cluster.Automatic)
	}
}

// failing reports whether a critical service has been down for so long that the node fails over.
func (p *haPlanner) failing(n *HANode) bool {
	return n.ServiceFailure != "" && p.Now.Sub(n.UnhealthySince) >= p.ServiceDelay
}

// isHealthy reports whether the node is caught up, and has recently reported that all its critical services are running.
func (n *HANode) isHealthy() bool {
	return n.ServiceFailure == "" && !n.Behind && !n.HealthySince.IsZero()
}

// Steady reports whether every node is up, healthy and serves its own users, so that each can take more.
func (f HAFacts) Steady() bool {
	return !slices.ContainsFunc(f.Nodes, func(n HANode) bool { return !n.Up || n.Failover != nil || !n.isHealthy() })
}

// failOver plans to move the users of node n to their backup nodes.
//
// A healthy backup node cannot take them while its own users are failed over to n. If no other backup node is
// available, failOver first plans to return that backup node's users to it. This way, no user depends on two nodes at
// once.
func (p *haPlanner) failOver(n *HANode) {
	if len(p.availableBackups(n)) > 0 {
		p.add(HAAction{Failover: true, Detail: n.ServiceFailure, Cause: cluster.ServiceDown}, n)
		return
	}
	for _, id := range n.BackupNodes {
		b := p.byID[id]
		if b != nil && b.Up && b.isHealthy() && b.Failover != nil && b.Failover.Cause != cluster.OnRequest && slices.Contains(b.BackupNodes, n.ID) {
			p.step(b, 0, cluster.BackupService)
		}
	}
}

// backupsFail reports whether a critical service is down on every backup that serves users of a node.
func (p *haPlanner) backupsFail(n *HANode) bool {
	fail := false
	for _, id := range n.BackupNodes {
		b := p.byID[id]
		if b == nil || !b.Up || slices.Contains(n.Failover.Back, id) {
			continue
		}
		if !p.failing(b) {
			return false
		}
		fail = true
	}
	return fail
}

// pace plans the next step of returning failed-over users to node n. The step moves as many users as ha.fallback_rate
// allows for the time since the previous step, or since a node was last busy. Users move in whole buckets (see
// cluster.Slots), and the first step always moves at least one bucket.
func (p *haPlanner) pace(n *HANode, cause cluster.Cause) {
	away := n.Failover.Away
	if n.Users == 0 {
		p.step(n, 0, cause)
		return
	}
	last, stepped := p.LastStep[n.ID]
	slots := 1
	if stepped && n.Failover.Fallback != cluster.NoCause {
		elapsed := p.Now.Sub(last)
		calm := min(elapsed, p.Now.Sub(p.LastBusy))
		slots = max(n.slotsDue(p.FallbackRate, calm), n.slotsDue(min(p.FallbackRate, busyFallbackRate), elapsed))
	}
	if slots > 0 {
		p.step(n, max(away-slots, 0), cause)
	}
}

func (n *HANode) slotsDue(usersPerSecond int, elapsed time.Duration) int {
	rate := float64(usersPerSecond) * cluster.Slots / float64(n.Users)
	return int(min(rate*elapsed.Seconds(), max(rate*maxElapsed.Seconds(), 1)))
}

func (p *haPlanner) step(n *HANode, away int, cause cluster.Cause) {
	p.add(HAAction{Away: away, Cause: cause}, n)
}

// add appends an action for n, unless the plan already has one for that node.
func (p *haPlanner) add(o HAAction, n *HANode) {
	for _, have := range p.out {
		if have.Node == n.ID {
			return
		}
	}
	o.Node, o.Name, o.Revision = n.ID, n.Name, n.Revision
	p.out = append(p.out, o)
}

// CriticalDown describes the first critical service (ImpactCritical) that is not running and was not stopped on
// purpose. It returns "" if there is none.
func CriticalDown(report []ServiceStatus) string {
	for _, s := range report {
		if s.State == Started || s.Impact != ImpactCritical || s.Intended() {
			continue
		}
		if s.Reason == "" {
			return fmt.Sprintf("%s is %s", s.Name, s.State)
		}
		return fmt.Sprintf("%s is %s: %s", s.Name, s.State, s.Reason)
	}
	return ""
}

package monitor

import (
	"slices"
	"time"

	"muster/fsm/cluster"
)

// A node moves clients to other nodes by disconnecting them. Only a limited number of clients may be in transit, that
// is, disconnected but not yet resumed elsewhere. Clients thus move only as fast as the other nodes accept them. Moving
// pauses while any node has a long login queue.
const (
	DrainWindow     = 150 // maximum number of disconnected clients that have not yet resumed elsewhere, during a drain
	rebalanceWindow = 25  // maximum number of clients in transit during rebalancing; lower than DrainWindow because rebalancing is less urgent
	backlogLimit    = 50  // number of queued logins on any node at which draining and rebalancing pause
)

// A node that returns to service has too few clients. To rebalance, the other nodes disconnect some of theirs. They
// cannot control where these clients reconnect, so they stop if too few arrive at the returned node (the target node).
const (
	rebalanceSlack = 50          // a node counts as balanced if it is at most this many clients below the mean, or 5% of the mean if that is more
	probeMoves     = 100         // rebalancing disconnects this many clients, then waits to see whether they reconnect to the underloaded node
	probeGain      = 10          // rebalancing continues only if the underloaded node gains this many clients per batch of disconnects
	probeTimeout   = time.Minute // how long rebalancing waits for enough clients (probeGain) to reach the underloaded node before it gives up
)

// Backlog returns the longest login queue of any node.
func (t Topology) Backlog() (longest int) {
	for _, r := range t.Reports {
		longest = max(longest, r.State.Backlog)
	}
	return longest
}

// RefusesClients reports whether some node turns clients away, or none is ready for them.
func (t Topology) RefusesClients() bool {
	for _, r := range t.Reports {
		if r.State.Refusing {
			return true
		}
	}
	return !t.Reports[t.Self].State.Ready && !t.CanTakeClientsOf(t.Self)
}

// CanTakeClientsOf reports whether another node can accept the clients of the given node.
func (t Topology) CanTakeClientsOf(id uint32) bool {
	return slices.ContainsFunc(t.Nodes, func(n cluster.Node) bool { return n.ID != id && t.Reports[n.ID].State.Ready })
}

// AwaitsReadiness reports whether no other node can take this node's clients now, but one may soon, for example after an
// election.
func (t Topology) AwaitsReadiness() bool {
	return !t.CanTakeClientsOf(t.Self) && slices.ContainsFunc(cluster.Serving(t.Nodes), func(n cluster.Node) bool {
		r, reports := t.Reports[n.ID]
		return n.ID != t.Self && reports && !r.State.Closed && !r.State.Draining && !r.State.Leaving
	})
}

// DrainQuota returns how many more clients this node may disconnect now while it is draining (moving all its clients to
// other nodes). The argument is the number of clients that it has disconnected and that have not yet resumed elsewhere.
func (t Topology) DrainQuota(moving int) int { return t.quota(DrainWindow, moving) }

func (t Topology) quota(window, moving int) int {
	if !t.CanTakeClientsOf(t.Self) || t.Backlog() >= backlogLimit {
		return 0
	}
	return max(window-moving, 0)
}

// Rebalancer evens out client connections after another node returns to service. It decides when this node disconnects
// clients that it took over from other nodes, so that they can reconnect to the returned node. The zero value is ready
// for use.
type Rebalancer struct {
	away    map[uint32]bool      // IDs of nodes that were down, failed over or draining, and are not ready again yet
	targets map[uint32]*arrivals // nodes that are back in service and have too few clients, keyed by node ID
}

// arrivals tracks whether the clients disconnected for rebalancing reconnect to a target node.
type arrivals struct {
	clients int // baseline client count of the underloaded node, against which new arrivals are measured
	moved   int
	last    time.Time // when rebalancing last disconnected a client
}

// Step runs one round of evening out client connections between nodes. The moving argument is the number of clients
// that were disconnected and have not yet resumed elsewhere. If more clients should move now, Step calls the callback
// with the maximum number to disconnect. The callback returns how many it disconnected.
func (b *Rebalancer) Step(t Topology, moving int, now time.Time, move func(limit int) int) {
	steady := b.observe(t, now)
	if len(b.targets) == 0 || !steady {
		return
	}
	total, ready := 0, 0
	for _, r := range t.Reports {
		if r.State.Ready {
			total, ready = total+r.State.Clients, ready+1
		}
	}
	mean := total / ready
	slack := max(rebalanceSlack, mean/20)
	excess, effective := t.Reports[t.Self].State.Clients-moving-mean, false
	for id, p := range b.targets {
		r, reports := t.Reports[id]
		clients := r.State.Clients
		if clients >= p.clients+probeGain {
			p.clients, p.moved = clients, 0
		}
		switch {
		case !reports || !r.State.Ready: // the mean leaves that node out
			p.moved = 0 // those clients could not arrive
		case excess <= 0 || clients >= mean-slack || p.moved >= probeMoves && now.Sub(p.last) > probeTimeout:
			delete(b.targets, id)
		case p.moved < probeMoves:
			effective = true
		}
	}
	limit := min(excess, t.quota(rebalanceWindow, moving))
	if !effective || limit <= 0 {
		return
	}
	moved := move(limit)
	for _, p := range b.targets {
		p.moved, p.last = p.moved+moved, now
	}
	if moved < limit { // this node has run out of movable clients (those it took over from other nodes), so rebalancing ends
		clear(b.targets)
	}
}

// observe records which other nodes have left service or come back. It reports whether this node is ready and no node
// is draining.
func (b *Rebalancer) observe(t Topology, now time.Time) (steady bool) {
	if b.away == nil {
		b.away, b.targets = map[uint32]bool{}, map[uint32]*arrivals{}
	}
	steady = t.Reports[t.Self].State.Ready
	for _, n := range cluster.Serving(t.Nodes) {
		s := t.Reports[n.ID].State
		steady = steady && !s.Draining
		switch {
		case n.ID == t.Self:
		case !n.Up || n.Failover != nil || s.Draining:
			b.away[n.ID] = true
			delete(b.targets, n.ID)
		case b.away[n.ID] && s.Ready:
			delete(b.away, n.ID)
			b.targets[n.ID] = &arrivals{clients: s.Clients, last: now}
		}
	}
	return steady
}

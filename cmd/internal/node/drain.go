package node

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/cmd/internal/bootstrap"
	"muster/edges"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/network/heartbeat"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/monitor"
	"muster/monitor/health"
)

const (
	drainRPC     rpc.Member[bool, rpc.None] = "drain"
	drainTimeout                            = 3 * time.Second // for a node's answer
	// drainAlone is how long a drain outlasts the last other ready node. Then this node takes clients again.
	drainAlone = 2 * time.Second
	// stopAlone replaces drainAlone before a stop while Topology.AwaitsReadiness holds. Giving up would disconnect all
	// clients at once, when the other nodes are least able to take them.
	stopAlone = 30 * time.Second
	// backlogMemory spans the pauses of clients between their attempts to connect.
	backlogMemory = 5 * time.Second
)

// drain is this node's part in moving clients. It is not replicated, so a restart ends a drain.
type drain struct {
	mu     sync.Mutex // held while a drain begins or ends
	active atomic.Bool
	final  atomic.Bool // it precedes Stop

	clients, calls, backlog atomic.Int64              // monitor.NodeState.Clients, Calls and Backlog
	refusing, busy          atomic.Bool               // monitor.NodeState.Refusing and Busy
	backlogSeen, busySeen   atomic.Pointer[time.Time] // on any node
}

// setDrain begins or ends this node's drain.
func (n *Node) setDrain(on bool) error {
	n.drain.mu.Lock()
	defer n.drain.mu.Unlock()
	switch {
	case on == n.drain.active.Load():
		return nil
	case on && n.witness():
		return fault.New(fault.NotAllowed, "node.drain", n.identity.Name, n.identity.Name+" is a witness and has no clients, so it needs no drain")
	case on && !n.topology().CanTakeClientsOf(n.identity.NodeID):
		return fault.New(fault.NotAllowed, "node.drain", n.identity.Name, monitor.NoOtherNodeText())
	}
	n.drain.active.Store(true) // not ready before the ports close, and until they are open
	if err := n.clients.AcceptClients(!on); err != nil {
		return err
	}
	for _, e := range partsAs[edges.Drainable](n) {
		e.SetDraining(on)
	}
	n.drain.active.Store(on)
	n.logger.Info("drain_changed", "draining", on, "clients", n.clients.Load().Connected)
	n.detector.Announce()
	return nil
}

// serveDrain answers another node, or this one.
func (n *Node) serveDrain(_ context.Context, _ uint32, on bool) (rpc.None, error) {
	if !on && n.drain.final.Load() {
		return rpc.None{}, fault.New(fault.Conflict, "node.drain", n.identity.Name, n.identity.Name+" is draining because it is being stopped; start it again afterwards")
	}
	return rpc.None{}, n.setDrain(on)
}

// requestDrain begins or ends the drain of any node.
func (n *Node) requestDrain(ctx context.Context, node uint32, on bool) error {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	_, err := n.group.Call(ctx, node, drainRPC, on)
	return err
}

// calls returns the number of calls that would end with this node.
func (n *Node) calls() (count int) {
	for _, e := range n.carriers {
		count += e.Calls()
	}
	return count
}

// Drain prepares for Stop until ctx ends: it moves this node's clients to other nodes, and waits for its calls to end.
func (n *Node) Drain(ctx context.Context) {
	n.drain.final.Store(true)
	n.drainClients(ctx)
	n.awaitCalls(ctx)
}

func (n *Node) awaitCalls(ctx context.Context) {
	if ctx.Err() == nil && n.calls() > 0 {
		_ = n.setDrain(true) // the last ready node keeps taking clients and calls
	}
	for n.calls() > 0 {
		if pause.For(ctx, heartbeat.Interval) != nil {
			n.logger.Warn("drain_timed_out", "calls", n.calls(), "effect", "they are hung up", "remedy", "raise --drain-timeout, or run muster node drain first")
			return
		}
	}
}

// drainClients returns when Stop can hand over the remaining clients at once, or when no other node takes them.
func (n *Node) drainClients(ctx context.Context) {
	crowded := func() bool { return n.clients.Load().Connected > monitor.DrainWindow }
	if !crowded() || n.awaitOtherNode(ctx) != nil {
		return
	}
	if err := n.setDrain(true); err != nil {
		n.logger.Warn("drain_abandoned", "reason", err)
		return
	}

	for logged := time.Now(); crowded() && n.drain.active.Load(); {
		if pause.For(ctx, heartbeat.Interval) != nil {
			n.logger.Warn("drain_timed_out", "clients", n.clients.Load().Connected, "effect", "they are disconnected at once", "remedy", "raise --drain-timeout, or run muster node drain first")
			return
		}
		if time.Since(logged) >= 5*time.Second {
			logged = time.Now()
			n.logger.Info("drain_progress", "clients", n.clients.Load().Connected)
		}
	}
}

// awaitOtherNode gives another node stopAlone to become ready. It returns only the context's error.
func (n *Node) awaitOtherNode(ctx context.Context) error {
	for began := time.Now(); n.topology().AwaitsReadiness() && time.Since(began) < stopAlone; {
		if err := pause.For(ctx, heartbeat.Interval); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// patience returns how long the drain pauses for lack of another ready node before it is abandoned.
func (d *drain) patience(t monitor.Topology) time.Duration {
	if d.final.Load() && t.AwaitsReadiness() {
		return stopAlone
	}
	return drainAlone
}

// observeBusy records whether a node is busy now, and returns when one last was.
func (d *drain) observeBusy(t monitor.Topology, now time.Time) time.Time {
	if t.Busy() {
		d.busySeen.Store(&now)
		return now
	}
	if seen := d.busySeen.Load(); seen != nil {
		return *seen
	}
	return time.Time{}
}

// moveClients publishes this node's load, and disconnects clients for a drain or a rebalancing.
func (n *Node) moveClients() {
	var rebalancer monitor.Rebalancer
	accompanied := time.Now() // when another node was last ready, or this one was not draining
	n.eachHeartbeat(func() {
		now, load := time.Now(), n.clients.Load()
		n.drain.clients.Store(int64(load.Connected + load.Moving))
		n.drain.calls.Store(int64(n.calls()))
		n.drain.backlog.Store(int64(load.Backlog))
		n.drain.refusing.Store(load.Refusing)
		n.drain.busy.Store(n.router.Busy() || n.congestion() > 1)
		t, draining := n.topology(), n.drain.active.Load()
		if t.RefusesClients() {
			n.router.NoteClientsRefused()
		}
		if t.Backlog() > 0 {
			n.drain.backlogSeen.Store(&now)
		}
		n.drain.observeBusy(t, now)
		if !draining || t.CanTakeClientsOf(t.Self) {
			accompanied = now
		}
		switch {
		case n.stopping.Load():
		case now.Sub(accompanied) >= n.drain.patience(t):
			accompanied = now
			n.logger.Warn("drain_abandoned", "reason", monitor.NoOtherNodeText(), "error", n.setDrain(false))
		case draining:
			n.clients.Move(t.DrainQuota(load.Moving), false)
		default:
			rebalancer.Step(t, load.Moving, now, func(limit int) int { return n.clients.Move(limit, true) })
		}
	})
}

// mayRedirect reports whether clients may be sent to a node's client address. That node must be ready, and the
// administrator must have advertised addresses: a derived one may be hidden behind a load balancer.
func (n *Node) mayRedirect(address string) bool {
	if own := n.o.Config.ClientAdvertise; own == "" || own == bootstrap.Off {
		return false
	}
	t := n.topology()
	return slices.ContainsFunc(t.Nodes, func(peer cluster.Node) bool {
		return peer.Addrs[cluster.ClientListener] == address && t.Reports[peer.ID].State.Ready
	})
}

// loginsQueued reports whether clients have recently had to wait for their login on any node.
func (n *Node) loginsQueued() bool {
	seen := n.drain.backlogSeen.Load()
	return seen != nil && time.Since(*seen) < backlogMemory
}

// drainAlarms has an alarm for each node that is draining, so that a forgotten drain is noticed.
func (n *Node) drainAlarms() (all []health.Alarm) {
	t := n.topology()
	for _, peer := range t.Nodes {
		if t.Reports[peer.ID].State.Draining {
			all = append(all, monitor.AlarmDraining.Of(peer.Name).Alarm(textDraining.Text(peer.Name, peer.Name)))
		}
	}
	return all
}

package node

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"muster/cmd/internal/node/audittrail"
	"muster/cmd/internal/node/operate"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/pause"
	"muster/log"
	"muster/log/deferred"
	"muster/replication"
)

// proposer fills in who proposes; it is what the router and the node's own duties write to the log through.
type proposer struct{ n *Node }

// Propose implements router.Proposer.
func (p proposer) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	if staged, err := operate.Stage(ctx, entries); staged {
		return make([]fsm.Result, len(entries)), err
	}
	return audittrail.Carry(ctx, p.n.proposeControl, entries)
}

func (n *Node) proposeControl(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	return n.proposeTo(ctx, n.group, entries)
}

// keeper is proposer for the message log.
type keeper struct{ n *Node }

// Propose implements router.Proposer.
func (k keeper) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	began := time.Now()
	results, err := k.n.proposeTo(ctx, k.n.messages, entries)
	if err == nil && deferred.Of(ctx).Tick.IsZero() {
		k.n.commits.observe(time.Since(began))
	}
	return results, err
}

func (n *Node) proposeTo(ctx context.Context, g *replication.Group, entries []*log.Entry) ([]fsm.Result, error) {
	now, by := time.Now(), operation.CallerOf(ctx)
	if by.Name == "" {
		by = operation.Caller{Name: fmt.Sprint("node:", n.identity.NodeID), Surface: "system"}
	}
	for _, e := range entries {
		e.Stamp(n.identity.NodeID, by.Name, by.Surface, now)
	}
	if g == nil {
		return nil, fault.New(fault.Unavailable, "node.propose", "", "this node is still starting and cannot accept changes; try again in a moment")
	}
	return g.Propose(ctx, entries...)
}

// propose writes one entry of the node's own and returns its result, or the fault that rejected it.
func (n *Node) propose(ctx context.Context, e *log.Entry) (fsm.Result, error) {
	res, err := proposer{n}.Propose(ctx, e)
	if err != nil {
		return fsm.Result{}, err
	}
	return res[0], res[0].Err
}

// links is the mesh as the router sees it: one stream between two nodes.
type links struct{ n *Node }

// Dial implements router.Mesh.
func (l links) Dial(ctx context.Context, node uint32) (net.Conn, error) {
	return l.n.mesh.Dial(ctx, node, "link")
}

// Accept implements router.Mesh.
func (l links) Accept() (net.Conn, uint32, error) { return l.n.links.Accept() }

// incarnation is the log index of this node's last start, as applied here; 0: it never started.
func (n *Node) incarnation() uint64 {
	me, _ := cluster.NodeByID(n.machine, n.identity.NodeID)
	return me.Incarnation
}

// noteStart keeps this node's row from before its latest start.
func (n *Node) noteStart(changes []fsm.Change) {
	for _, c := range changes {
		_, before, after, ok := cluster.DecodeNode(c)
		if ok && before != nil && after != nil && after.ID == n.identity.NodeID && after.Incarnation != before.Incarnation {
			n.lastStart.Store(&[2]cluster.Node{*before, *after})
		}
	}
}

// previousRun returns that row; false if a snapshot has brought the start.
func (n *Node) previousRun() (cluster.Node, bool) {
	rows := n.lastStart.Load()
	if rows == nil || rows[1].Incarnation != n.incarnation() {
		return cluster.Node{}, false
	}
	return rows[0], true
}

// proposeStart writes this node's start to the log: from then on it is a home again, with a new incarnation.
func (n *Node) proposeStart(ctx context.Context) error {
	if err := n.restartRollbackPeriod(ctx); err != nil {
		return err
	}

	e := cluster.StartEntry(n.identity.NodeID, n.o.Release, log.NewestVersion)
	res, err := n.propose(ctx, e)
	if err != nil {
		return err
	}
	n.fresh.Store(true)
	n.logger.Info("start_committed", "incarnation", cluster.IncarnationResult(res.Value))
	n.announceAddresses(ctx)
	return nil
}

// announceAddresses tells the log where this node listens, if its bootstrap file says something new.
func (n *Node) announceAddresses(ctx context.Context) {
	c := n.o.Config
	me, _ := cluster.NodeByID(n.machine, n.identity.NodeID)
	if me.ClusterAddr == c.ClusterAdvertise && (me.Witness || maps.Equal(me.Addrs, c.Listeners())) {
		return
	}
	if _, err := n.propose(ctx, cluster.UpdateEntry(n.identity.NodeID, c.ClusterAdvertise, c.Listeners())); err != nil {
		n.logger.Error("addresses_not_announced", "error", err)
	}
}

// tick waits for the next round of a periodic duty, and reports whether the node is still running.
func (n *Node) tick(period time.Duration) bool { return pause.UntilTick(n.ctx, period) == nil }

// movesMember reports whether a change is about who is a member, or where.
func movesMember(c fsm.Change) bool {
	_, before, after, ok := cluster.DecodeNode(c)
	return ok && (before == nil || after == nil || before.ClusterAddr != after.ClusterAddr)
}

// keepMembers makes changes of the members durable at once. All else that a
// crash takes from the state is applied again from the log, but that needs a
// leader, and without the members' addresses this node may reach none: after a
// loss of power everywhere it may be the only one with a log to lead.
func (n *Node) keepMembers() {
	for {
		select {
		case <-n.moved:
		case <-n.ctx.Done():
			return
		}
		if err := n.state.Flush(); err != nil {
			n.logger.Error("members_not_kept", "error", err)
		}
	}
}

// healthCache is what the nodes last said of themselves.
type healthCache struct {
	mu   sync.Mutex
	logs [][]replication.NodeHealth // the control log first
}

func (h *healthCache) get() [][]replication.NodeHealth {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.logs)
}

// control is what they said of the control log and of themselves.
func (h *healthCache) control() []replication.NodeHealth {
	if logs := h.get(); len(logs) > 0 {
		return logs[0]
	}
	return nil
}

// pollHealth asks the nodes for their health in turns, for the alarms and the version rule.
func (n *Node) pollHealth() {
	n.alarms.Hear(n.inService(), nil) // no node counts as healthy before it has answered
	for ok := true; ok; ok = n.tick(healthStep) {
		var wg sync.WaitGroup
		logs := make([][]replication.NodeHealth, 2)
		wg.Go(func() { logs[0] = n.group.Health(n.ctx) })
		wg.Go(func() { logs[1] = n.messages.Health(n.ctx) })
		wg.Go(n.hearAlarms)
		wg.Wait()
		if n.ctx.Err() != nil {
			return
		}
		n.health.mu.Lock()
		n.health.logs = logs
		n.health.mu.Unlock()
		n.services.update(time.Now(), logs[0])
		n.spaceAlarm()
		n.alarms.Set(n.polledAlarms(logs))
		n.runner.Poke()
	}
}

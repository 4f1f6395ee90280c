package node

import (
	"context"
	"sync"
	"time"

	"muster/internal/process/pause"
	"muster/monitor"
	"muster/replication"
)

// A failed leadership transfer blocks writes for up to a second, so its target is avoided for a time that doubles with each failure.
var avoidanceBackoff = pause.Backoff{First: 2 * time.Second, Max: time.Minute}

// transfers is the state of this node's leadership transfers.
type transfers struct {
	turn chan struct{} // held during a transfer

	mu     sync.Mutex
	failed map[uint32]avoidance // by target
}

type avoidance struct {
	since time.Time
	span  time.Duration
}

func (t *transfers) avoided() (nodes []uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, a := range t.failed {
		if time.Since(a.since) < a.span {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

func (t *transfers) record(to uint32, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		delete(t.failed, to)
		return
	}
	if t.failed == nil {
		t.failed = map[uint32]avoidance{}
	}
	t.failed[to] = avoidance{time.Now(), avoidanceBackoff.Next(t.failed[to].span)}
}

// placeLeadership replaces a lost leader without waiting for Raft's timeout, and keeps both logs' leadership on the node that is best for it.
func (n *Node) placeLeadership() {
	var campaigned [2]uint64 // terms
	n.eachHeartbeat(func() {
		var due [2]uint64 // decided together, because the first campaign changes the topology
		if !n.confirmedLeader() || !n.messages.IsLeader() {
			t := n.topology()
			for i := range due {
				if term := t.Reports[t.Self].State.Logs[i].Term; term > campaigned[i] && t.ShouldCampaign(monitor.LogID(i)) {
					due[i] = term
				}
			}
		}
		for i, g := range n.logs() {
			if due[i] != 0 && g.Campaign(due[i]) {
				campaigned[i] = due[i]
				n.logger.Info("election_started", "log", g.Name(), "term", due[i]+1)
			}
		}
		n.moveLeadership(n.ctx)
	})
}

// moveLeadership transfers the logs that this node leads, if another node should.
func (n *Node) moveLeadership(ctx context.Context) {
	select {
	case n.transfers.turn <- struct{}{}:
		defer func() { <-n.transfers.turn }()
	case <-ctx.Done():
		return
	}
	if !n.group.IsLeader() && !n.messages.IsLeader() {
		return
	}
	t := n.topology()
	control := t.ControlLeader()
	if n.group.IsLeader() {
		if move := t.ControlTransfer(n.transfers.avoided()); n.transfer(ctx, n.group, move) {
			control = move.To
		}
	}
	if n.messages.IsLeader() {
		n.transfer(ctx, n.messages, t.MessageTransfer(control, n.transfers.avoided()))
	}
}

// transfer carries out a transfer, if there is one, and reports whether this node has stepped down.
func (n *Node) transfer(ctx context.Context, g *replication.Group, move monitor.Transfer) bool {
	if move.To == 0 {
		return false
	}
	err := g.TransferLeadershipTo(ctx, move.To)
	n.transfers.record(move.To, err)
	n.logger.Info("leadership_handed_on", "log", g.Name(), "to", move.To, "reason", move.Reason, "err", err)
	return err == nil
}

// resign gives up the leadership of a stopping node: to the best node, or else to whichever voter takes it.
func (n *Node) resign(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, farewell)
	defer cancel()
	n.moveLeadership(ctx)
	for _, g := range n.logs() {
		if !g.IsLeader() || len(g.Voters()) < 2 {
			continue
		}
		if err := g.TransferLeadership(ctx); err != nil {
			n.logger.Info("leadership_not_handed_on", "log", g.Name(), "error", err)
		}
	}
}

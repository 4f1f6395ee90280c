package node

import (
	"cmp"
	"time"

	"muster/fsm/cluster"
	"muster/internal/network/heartbeat"
	"muster/internal/process/pause"
	"muster/monitor"
)

const (
	// slowInterval separates withdrawals that may be due to a CPU shortage, so that the other nodes can ask for more patience.
	slowInterval = 10 * time.Second
	// A node that closes its client ports again within flapWindow of its last return waits until its links have worked for flapHold.
	flapWindow = 5 * time.Minute
	flapHold   = 10 * time.Second
)

// declareDown has the control log's leader declare down the nodes that have failed or cannot serve.
func (n *Node) declareDown() {
	var lastSlow time.Time
	n.eachHeartbeat(func() {
		if !n.confirmedLeader() {
			return
		}
		t := n.topology()
		down := t.Failed()
		if len(down) == 0 && t.ControlTransfer(n.transfers.avoided()).To == 0 { // another leader may keep more nodes
			down = t.Withdrawals()
		}
		if len(down) == 0 && n.leads() { // a process can answer heartbeats while its router does not run
			for _, id := range n.router.Silent() {
				if peer, ok := cluster.NodeByID(n.machine, id); ok && peer.Up {
					down = append(down, monitor.Withdrawal{Node: peer, Cause: monitor.CauseSilent})
				}
			}
		}
		for _, w := range down {
			if t.ForSlowness(w) {
				if time.Since(lastSlow) < slowInterval {
					continue
				}
				lastSlow = time.Now()
			}
			_, err := n.order(cluster.DownEntry(w.Node.ID, w.Node.Incarnation))
			n.logger.Warn("node_silent", "peer", w.Node.Name, "incarnation", w.Node.Incarnation, "cause", w.Cause, "declared_down", err == nil, "error", err)
		}
	})
}

// onFenced is called by the router when the log has declared this running node down.
func (n *Node) onFenced() {
	n.fresh.Store(false)
	select {
	case n.fenced <- struct{}{}:
	default:
	}
}

// outageReason says why this running node is not in service; "" if it is.
func (n *Node) outageReason() string {
	outdated := n.standing.whyOutdated()
	switch {
	case !n.routing.Load():
		return textOutageStarting.Text()
	case n.stalled() != "":
		return n.stalled()
	case n.fresh.Load() && outdated == closedBehind:
		return n.standing.lag().why
	case n.fresh.Load() && (n.group.LeaderContact() > n.router.IsolationTimeout() || outdated != ""): // it cannot learn that it is declared down
		return textOutageNoLeader.Text(n.group.Name())
	case n.fresh.Load():
		return ""
	}
	return cmp.Or(n.wrongClock(), textOf(&n.outage), textOutageChecking.Text())
}

// withdrawn says why this node is declared down after its services have started; "" if it is not.
func (n *Node) withdrawn() string {
	if why := n.outageReason(); why != "" && n.routing.Load() && !n.fresh.Load() {
		return textWithdrawn.Text(why)
	}
	return ""
}

// rejoin returns the node to service each time that it was declared down, as soon as it can serve.
func (n *Node) rejoin() {
	var returned time.Time
	for {
		select {
		case <-n.fenced:
		case <-n.ctx.Done():
			return
		}
		n.shortage.withdrawn()
		flapping := !returned.IsZero() && time.Since(returned) < flapWindow
		var broken time.Time // when a link was last seen broken
		for ; n.ctx.Err() == nil && !n.stopping.Load(); _ = pause.UntilTick(n.ctx, heartbeat.Interval) {
			if !n.reachesAll() {
				broken = time.Now()
			} else if flapping && time.Since(broken) < flapHold && n.standing.suspended.Load() != nil {
				why := textOutageUnstable.Text()
				n.outage.Store(&why)
			} else if n.stalled() == "" && n.wrongClock() == "" && n.tryRejoin() {
				break
			}
		}
		returned = time.Now()
		n.outage.Store(nil)
	}
}

func (n *Node) tryRejoin() bool {
	for i, p := range []*progress{&n.controlProgress, &n.messageProgress} {
		g := n.logs()[i]
		err := n.catchUp(g, p, func(wanted uint64) bool {
			why := behindText(g, wanted)
			n.outage.Store(&why)
			return !n.overridden()
		})
		// Without a quorum of the message log no node is better off, and the leader's duties need nodes in service.
		if err != nil && !n.overridden() && !(g == n.messages && n.topology().Leaderless(monitor.MessageLog)) {
			why := textOutageNoLeader.Text(g.Name())
			n.outage.Store(&why)
			return false
		}
	}
	if !n.reachesAll() || n.stopping.Load() { // catching up can take hours
		return false
	}
	err := n.proposeStart(n.ctx)
	if err != nil {
		n.logger.Warn("start_not_committed", "error", err)
		_ = pause.For(n.ctx, retryStep)
	}
	return err == nil
}

// reachesAll reports whether this node reaches every node in service. If not, it records that as the outage's reason.
func (n *Node) reachesAll() bool {
	unreached := n.topology().Unreached()
	if len(unreached) > 0 {
		why := monitor.LinkDownText(n.identity.Name, unreached[0].Name)
		n.outage.Store(&why)
	}
	return len(unreached) == 0
}

// overridden reports whether an administrator has forced this node's gates open.
func (n *Node) overridden() bool {
	o, ok := cluster.Override(n.machine, n.identity.NodeID)
	return ok && time.Now().Before(o.Until)
}

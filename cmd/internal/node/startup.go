package node

import (
	"slices"
	"time"

	"muster/edges/xmpp"
	"muster/fsm/cluster"
	"muster/internal/process/pause"
	"muster/monitor"
)

// How long a state must last to end the start. It is counted in steps, so that a starved process waits longer.
const (
	startupStep = pause.Grid

	startupServing    = time.Second      // for heartbeats to tell the other nodes, before one of them is stopped
	startupAlone      = 5 * time.Second  // for running nodes to answer
	startupLeaderless = 30 * time.Second // for an election among nodes that answer
	startupPending    = time.Duration(0) // the state never ends the start
)

// ReportStatus calls report with a status line for the service manager until the node stops. started says that waiting
// for this node is over: it serves, so that the next one may be restarted, or it needs other nodes to be started first.
// A fault of the node itself never ends the start, because a rolling restart must not go on then.
func (n *Node) ReportStatus(report func(status string, started bool)) {
	n.background.Go(func() {
		var previous, lasted time.Duration
		for n.tick(startupStep) {
			status, needed := n.startupState()
			if needed != previous {
				previous, lasted = needed, 0
			}

			lasted += startupStep / time.Duration(max(1, n.shortage.factor()))
			report(status, needed != startupPending && lasted >= needed)
		}
	})
}

func (n *Node) startupState() (status string, needed time.Duration) {
	t := n.topology()
	v := n.readyIn(t)
	status = "Not serving: " + v.Reason

	led := max(n.group.LeaderContact(), n.messages.LeaderContact()) < 2*time.Second
	votes := led && !n.group.Abstains() && !n.messages.Abstains() && n.standing.lag().Lag < monitor.CaughtUpLag
	switch {
	case v.Ready && votes:
		return "Serving clients", startupServing
	case v.Ready:
		return "Serving clients, and catching up with the other nodes", startupPending
	case v.Reason == monitor.ReasonWitness && votes:
		return "Voting as a witness", startupServing
	case n.removed.Load(), votes && n.closedOnRequest():
		return status, startupServing
	case led || t.ReadyElsewhere():
		return status, startupPending
	case t.ReachesQuorum():
		return "Not serving: no Raft leader is elected; see muster alarms", startupLeaderless
	}
	return "Not serving: no quorum; start the other nodes, or check the network", startupAlone
}

// closedOnRequest reports whether an administrator keeps clients away from this node.
func (n *Node) closedOnRequest() bool {
	stopped := slices.Contains(cluster.StoppedServices(n.machine, n.identity.NodeID), xmpp.ServiceName)
	return n.fresh.Load() && (stopped || n.drain.active.Load())
}

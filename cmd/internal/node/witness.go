package node

import (
	"muster/fsm/cluster"
	"muster/monitor"
)

// witness reports whether the node table lists this node as a witness. A witness runs the router, which commits its
// start and exchanges heartbeats, but has no users, service actors or jobs, and starts no edge.
func (n *Node) witness() bool {
	me, _ := cluster.NodeByID(n.machine, n.identity.NodeID)
	return me.Witness
}

// clientsClosed says why the client routes of the HTTPS port are closed; "" if they are not.
func (n *Node) clientsClosed() string {
	switch {
	case n.witness():
		return monitor.ReasonWitness
	case n.removed.Load():
		return closedRemoved
	}
	return n.standing.whyOutdated()
}

package node

import (
	"net/http"

	"muster/edges"
	"muster/fsm/cluster"
	"muster/monitor"
)

// witness reports whether the node table lists this node as a witness. A witness runs the router, which commits its
// start and exchanges heartbeats, but has no users, service actors or jobs, and starts no edge.
func (n *Node) witness() bool {
	me, _ := cluster.NodeByID(n.machine, n.identity.NodeID)
	return me.Witness
}

// unlessWitness makes the client routes of the HTTPS port answer 503 on a witness.
func (n *Node) unlessWitness(routes []edges.Route) []edges.Route {
	for i, route := range routes {
		routes[i].Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if n.witness() {
				http.Error(w, monitor.ReasonWitness, http.StatusServiceUnavailable)
				return
			}
			route.Handler.ServeHTTP(w, r)
		})
	}
	return routes
}

package checks

import (
	"slices"

	"muster/monitor"
	"muster/monitor/health"
)

// A node with a backup is rated for ratedUsers, so that it can also serve those of a failed node. Without redundancy it
// is rated for twice as many.
const ratedUsers = 12_500

var ruleRating = health.Declare(health.Condition{Name: "node-rating", Group: health.Nodes, Severity: health.Warning, Scope: health.Node, Page: nodePage,
	Title: "%s is the home node of %d users, more than it is rated for", Effect: "The node, or its backup node after a failover, can be overloaded.",
	Cause:  "A node is rated for 12,500 users with high availability, and for 25,000 without. A new node gets users automatically only in balanced mode, and no pinned users.",
	Remedy: "Run muster assign rebalance. If the users are evenly assigned, add a node."})

// Rating reports the nodes that have more users than their rating. If the cluster has too few nodes for that, a node
// with a backup may have a quarter more.
func Rating(facts monitor.HAFacts, nodes []monitor.NodeAvailability) (all []health.Result) {
	users, serving := 0, 0
	for _, n := range nodes {
		if !n.Witness {
			users, serving = users+n.Users, serving+1
		}
	}

	share := min(users/max(serving, 1), ratedUsers)
	for _, n := range nodes {
		most := 2 * ratedUsers
		if serving > 1 && slices.ContainsFunc(facts.Nodes, func(f monitor.HANode) bool { return f.Name == n.Node && f.HA }) {
			most = max(ratedUsers, share+share/4)
		}
		if n.Users > most {
			all = append(all, ruleRating.Result(false, n.Node, n.Users))
		}
	}
	return all
}

package checks

import (
	"muster/monitor"
	"muster/monitor/health"
)

// A node is rated for ratedUsers, and for twice as many while it also serves those of a failed node.
const ratedUsers = 12_500

var ruleRating = health.Declare(health.Rule{Name: "node-rating", Group: health.Nodes, Severity: health.Warning, Page: nodePage,
	Failed: "%s is the home node of %d users, more than it is rated for", Problem: "The node, or its backup node after a failover, can be overloaded.",
	Cause: "Users stay on their home node when nodes are added, as after a restore.", Fix: "Run muster assign rebalance. If the users are evenly assigned, add a node."})

// Rating reports the nodes that have more users than their rating. If the cluster has too few nodes for that, a node may
// have a quarter more than an even share, up to the rating for a failover.
func Rating(nodes []monitor.NodeAvailability) (all []health.Result) {
	users, serving := 0, 0
	for _, n := range nodes {
		if !n.Witness {
			users, serving = users+n.Users, serving+1
		}
	}

	share := users / max(serving, 1)
	most := max(ratedUsers, min(share+share/4, 2*ratedUsers))
	for _, n := range nodes {
		if n.Users > most {
			all = append(all, ruleRating.Result(false, n.Node, n.Users))
		}
	}
	return all
}

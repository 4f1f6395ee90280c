package node

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"muster/edges"
	"muster/internal/process/pause"
	"muster/monitor"
	"muster/router"
)

// partitionLimit is how long a node that reaches no ready node trusts its copy of the credentials.
// It cannot tell a partition, during which the others may revoke access, from their failure.
const partitionLimit = time.Hour

// Reasons why the console and the REST API are closed. The local socket stays open.
const (
	closedRemoved  = "this node is no longer a member of the cluster; use another node"
	closedStale    = "this node has restarted and has not caught up with the cluster, so it cannot verify credentials; use another node, or muster on this host"
	closedOutdated = "this node has no contact with the cluster's leader, so it cannot verify credentials; use another node, or muster on this host"
	closedBehind   = "this node is behind in replication, so it cannot verify credentials; use another node, or muster on this host"
)

// outdatedReasons are the results of Node.outdated.
var outdatedReasons = []string{closedOutdated, closedBehind}

// stale reports whether the node has log entries from before its start that it has not applied again.
// After a crash the state is older than the log, and only a leader can tell which entries were committed.
func (n *Node) stale() bool {
	if n.controlProgress.caughtUp() {
		return false
	}
	s := n.group.Status()
	return s.Applied < s.LastLog
}

// outdated says why the node must accept no credentials: others can revoke them, and it has lost the leader or is
// behind. Such a node does not learn of its own withdrawal either. Otherwise it returns "".
func (n *Node) outdated(t monitor.Topology) string {
	unheard := n.group.LeaderContact()
	isolatedFor := unheard - router.IsolationAfter
	leftBehind := isolatedFor > monitor.SuspendAfter && t.LedElsewhere(isolatedFor)
	partitioned := unheard > cmp.Or(n.o.PartitionLimit, partitionLimit) && t.QuorumElsewhere()
	behind := n.standing.lag().Outdated

	switch {
	case leftBehind, partitioned, behind && isolatedFor > 0:
		return closedOutdated
	case behind:
		return closedBehind
	}
	return ""
}

// administrationClosed says why the node may still accept credentials that the cluster has revoked; "" if it has no reason to.
func (n *Node) administrationClosed() string {
	switch {
	case n.removed.Load():
		return closedRemoved
	case n.stale():
		return closedStale
	}
	return n.standing.whyOutdated()
}

// closedWhile makes routes answer 503 while reason returns a text. Running requests, such as event streams, end when the node is outdated.
func closedWhile(reason func() string, routes []edges.Route) []edges.Route {
	for i, route := range routes {
		routes[i].Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if why := reason(); why != "" {
				http.Error(w, why, http.StatusServiceUnavailable)
				return
			}
			outdated := func() bool { return slices.Contains(outdatedReasons, reason()) }
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			recheck := time.AfterFunc(time.Second, func() {
				for !outdated() && pause.For(ctx, time.Second) == nil {
				}
				cancel()
			})
			defer recheck.Stop()
			route.Handler.ServeHTTP(w, r.WithContext(ctx))
		})
	}
	return routes
}

package console

import (
	"slices"
	"strings"

	"muster/edges/http/adminapi"
	"muster/monitor"
)

// nodesWhere names the nodes for which the condition holds in any log.
func nodesWhere(p *picture, is func(adminapi.ReplicationNode) bool) (names []string) {
	for _, n := range slices.Concat(p.Status.Nodes, messageNodes(p)) {
		if is(n) && !slices.Contains(names, n.Name) {
			names = append(names, n.Name)
		}
	}
	return names
}

func unreachableNodes(p *picture) []string {
	return nodesWhere(p, func(n adminapi.ReplicationNode) bool { return !n.Reachable })
}

// diverged reports whether two nodes have different digests at the same index of a log.
func diverged(nodes []adminapi.ReplicationNode) bool {
	return slices.ContainsFunc(nodes, func(a adminapi.ReplicationNode) bool {
		return a.Digest != "" && slices.ContainsFunc(nodes, func(b adminapi.ReplicationNode) bool {
			return b.Digest != "" && b.DigestIndex == a.DigestIndex && b.Digest != a.Digest
		})
	})
}

// replicas is the overview's line about replication. It says "consistent" only if every node answered and has caught up.
func (q *request) replicas(p *picture) system {
	line := system{Name: "copies", Icon: "ok", Text: q.texts.say("system.equal"), URL: Root + "nodes"}
	unreachable := unreachableNodes(p)
	lagging := nodesWhere(p, func(n adminapi.ReplicationNode) bool {
		return n.Lag > adminapi.MaxLag || p.HasFault(n.Name, monitor.FaultBehind)
	})
	switch {
	case diverged(p.Status.Nodes) || diverged(messageNodes(p)):
		line.Icon, line.Text = "bad", q.texts.say("system.differ")
	case len(unreachable) > 0:
		line.Icon, line.Text = "warn", q.texts.say("system.unverified", strings.Join(unreachable, ", "))
	case len(lagging) > 0:
		line.Icon, line.Text = "warn", q.texts.say("system.catchingup", strings.Join(lagging, ", "))
	}
	return line
}

// hideUnknownLag withholds the current replication lag while a node is unreachable: the samples cover only the others.
func hideUnknownLag(charts []chart, p *picture) {
	for i := range charts {
		if c := &charts[i]; c.Name == "lag" && len(unreachableNodes(p)) > 0 {
			c.Now, c.Unit, c.Warn = "–", "chart.unknown", true
		}
	}
}

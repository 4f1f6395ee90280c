// Package checks has the health checks that belong to no feature: nodes, replication, accounts, client ports and logins.
//
// Callers: package operate, for system.check. Invariant: a node that does not answer never passes.
package checks

import (
	"fmt"
	"slices"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/phrase"
	"muster/monitor"
	"muster/monitor/health"
)

// Limits of a healthy node.
const (
	slowDiskMS = 100.0 // 99th percentile of writes
	slowLinkMS = 150.0 // round trip; 80 ms between sites is supported, and jitter adds to it
	clockSkew  = time.Second
)

const (
	nodePage = "nodes/%s"
	fixLag   = "Wait a minute. If the lag does not decrease, check the node's disk latency."
	fixDisk  = "Move the data directory to a dedicated disk."
)

var (
	ruleReachable = health.Declare(health.Rule{Name: "node-reachable", Group: health.Nodes, Severity: health.Critical, Page: nodePage,
		Passed: "%s is reachable", Failed: "%s is not responding", Problem: "Clients and other nodes cannot reach this node.",
		Fix: "Start musterd on %s. By default its users fall back a minute later. If the host is permanently lost, remove the node."})
	ruleReported = health.Declare(health.Rule{Name: "node-reported", Group: health.Nodes, Severity: health.Unknown, Page: nodePage,
		Failed: "%s did not report its status", Problem: "Its services and alarms are unknown.", Fix: "Run muster check on that node."})
	ruleInService = health.Declare(health.Rule{Name: "node-in-service", Group: health.Nodes, Severity: health.Critical, Page: nodePage,
		Failed: "%s is withdrawn from service", Problem: "The node serves no users. Its users fail over if they have a backup node.",
		Fix: "The node returns to service automatically once it reaches the other nodes and replication has caught up. Resolve any reported fault."})
	ruleReady = health.Declare(health.Rule{Name: "node-ready", Group: health.Nodes, Severity: health.Critical, Page: nodePage,
		Passed: "%s is ready for clients", Failed: "%s is not ready", Problem: "The node fails its readiness check, so load balancers send it no clients.",
		Fix: "Resolve the cause. The node then becomes ready automatically."})
	ruleLink = health.Declare(health.Rule{Name: "node-link", Group: health.Nodes, Severity: health.Critical, Page: "nodes",
		Failed: "%s and %s cannot reach each other", Problem: "Both nodes are running but cannot reach each other's cluster port, in one or both directions.",
		Fix: "Repair the network or the firewall rules between the two nodes. Recovery is automatic."})
	ruleSlowDisk = health.Declare(health.Rule{Name: "disk-slow", Group: health.Nodes, Severity: health.Critical, Page: nodePage,
		Failed: "%s has a slow disk", Problem: "Recent log writes were slow. If another node's disk is healthy, this node is not ready and its users fail over.", Fix: fixDisk})
	ruleCPU = health.Declare(health.Rule{Name: "cpu-shortage", Group: health.Nodes, Severity: health.Warning, Page: nodePage,
		Failed: "%s is short of CPU time", Problem: "Chat and logins are slow, and a failure of this node is detected later.",
		Fix: "Reduce the load on the host, or reserve the CPUs that muster size recommends."})
	ruleBehind = health.Declare(health.Rule{Name: "node-behind", Group: health.Nodes, Severity: health.Warning, Page: nodePage,
		Failed: "%s is behind in replication", Problem: "The node is not ready until replication has caught up. Its users fail over, unless a CPU shortage explains the lag.", Fix: fixLag})
	ruleLag = health.Declare(health.Rule{Name: "replication-lag", Group: health.Nodes, Severity: health.Warning, Page: nodePage,
		Passed: "Replication on %s is up to date (lag: %d entries)", Failed: "Replication on %s lags by %d entries",
		Problem: "This node may return stale data.", Cause: "The node started recently, or its disk or network is slow.", Fix: fixLag})
	ruleDisk = health.Declare(health.Rule{Name: "disk-latency", Group: health.Nodes, Severity: health.Warning, Page: nodePage,
		Passed: "Disk write latency on %s (p99): %s", Failed: "High disk write latency on %s (p99): %s",
		Problem: "Slow disk writes delay message delivery.", Cause: "Another process is writing heavily, or the storage is slow.", Fix: fixDisk})
	ruleRoundTrip = health.Declare(health.Rule{Name: "round-trip", Group: health.Nodes, Severity: health.Warning, Page: nodePage,
		Passed: "Round-trip time to %s: %s", Failed: "High round-trip time to %s: %s", Problem: "Messages between nodes are delayed.",
		Cause: "The network between the nodes is slow or busy.", Fix: "Keep the round-trip time between nodes below 150 ms."})
	ruleClock = health.Declare(health.Rule{Name: "clock", Group: health.Nodes, Severity: health.Warning, Page: nodePage,
		Passed: "The clocks of %s and %s agree", Failed: "The clock of %s differs from that of %s by %s",
		Problem: "Message and log timestamps are inconsistent, and time-limited credentials can fail.",
		Cause:   "The host does not use NTP, or uses a different time source than the other nodes.", Fix: "Configure NTP on the host (chrony or systemd-timesyncd)."})
	ruleService = health.Declare(health.Rule{Name: "service", Group: health.Services, Severity: health.Critical, Page: nodePage,
		Passed: "%s runs the service %s", Failed: "%s does not run the service %s", Problem: "The service is not running.",
		Fix: "Resolve the cause. The service then starts automatically."})
	ruleFailedOver = health.Declare(health.Rule{Name: "node-failed-over", Group: health.Nodes, Severity: health.Warning, Page: nodePage,
		Passed: "%s is back in service, and its users return on schedule", Failed: "%s is failed over", Problem: "Other nodes serve its users.", Fix: "Unless fallback is automatic or under way, run muster ha fallback %s."})
	textStartService = phrase.New("check.service.start", "An administrator stopped the service. Start it with muster services start %s --node %s.")
	ruleCertificate  = health.Declare(health.Rule{Name: "certificate", Group: health.Certificates, Severity: health.Warning, Page: "certificates",
		Passed: "%s: the certificate for %s is valid until %s", Failed: "%s: the certificate for %s needs attention",
		Problem: "TLS connections fail if a certificate is invalid or expired.", Fix: "Replace the certificate. Connections are not interrupted."})
)

// Nodes judges each node and the links between them. alarms has an entry for each node that reported its alarms.
func Nodes(s *adminapi.Snapshot, alarms map[string][]monitor.Alarm) (all []health.Result) {
	for _, f := range s.Status.Faults {
		switch f.Kind {
		case monitor.FaultLink:
			all = append(all, ruleLink.Result(false, f.Nodes[0], f.Nodes[1]).Because(f.Text).
				Explaining(f.Kind+"/"+f.Nodes[0]+"+"+f.Nodes[1], monitor.AlarmQuorumAtRisk))
		case monitor.FaultDisk:
			all = append(all, ruleSlowDisk.Result(false, f.Nodes[0]).Because(f.Text).Explaining(f.Kind+"/"+f.Nodes[0]))
		case monitor.FaultCPU:
			all = append(all, ruleCPU.Result(false, f.Nodes[0]).Because(f.Text).Explaining(f.Kind+"/"+f.Nodes[0]))
		case monitor.FaultBehind:
			all = append(all, ruleBehind.Result(false, f.Nodes[0]).Because(f.Text).Explaining(f.Kind+"/"+f.Nodes[0]))
		}
	}
	for _, n := range s.Nodes {
		control, messages := s.Replicas(n.ID)
		down := monitor.FaultNode + "/" + n.Name
		if !s.IsRunning(n.Name) {
			all = append(all, ruleReachable.Result(false, n.Name).Because(control.Reason).Explaining(down))
			continue
		}
		figures, answered := s.FiguresOf(n.Name)
		switch why := s.WhyOutOfService(n); {
		case !n.Up:
			all = append(all, ruleInService.Result(false, n.Name).Because(why).Explaining(down))
		case why != "" || answered && !n.Witness:
			all = append(all, ruleReady.Result(why == "", n.Name).Because(why))
		}
		if _, ok := alarms[n.Name]; !ok || !answered {
			all = append(all, ruleReported.Result(false, n.Name))
		}
		if control.Reachable {
			all = append(all, replica(s, n.Name, control, messages)...)
		}
		if answered {
			all = append(all, reported(s.Status.Node, figures)...)
		}
	}
	return all
}

// Failovers reports the running nodes that are failed over. It reads the state, because the alarm follows with a delay.
func Failovers(f monitor.HAFacts, states []monitor.NodeAvailability) (all []health.Result) {
	for _, n := range f.Nodes {
		if !n.Up || n.Failover == nil {
			continue
		}

		result := ruleFailedOver.Result(f.FallsBackOnSchedule(n.Name), n.Name).Explaining(monitor.AlarmFailedOver + n.Name)
		if i := slices.IndexFunc(states, func(s monitor.NodeAvailability) bool { return s.Node == n.Name }); i >= 0 {
			result = result.Because(states[i].Reason)
		}
		all = append(all, result)
	}
	return all
}

// replica judges a reachable node's replication, disk and link.
func replica(s *adminapi.Snapshot, node string, control, messages adminapi.ReplicationNode) []health.Result {
	lag, disk, ping := max(control.Lag, messages.Lag), max(control.DiskP99MS, messages.DiskP99MS), max(control.PingMS, messages.PingMS)
	all := []health.Result{ruleReachable.Result(true, node)}
	if !s.HasFault(node, monitor.FaultCPU) && !s.HasFault(s.Status.Node, monitor.FaultCPU) {
		all = append(all, ruleRoundTrip.Result(ping < slowLinkMS, node, fmt.Sprintf("%.1f ms", ping)))
	}
	if !s.HasFault(node, monitor.FaultBehind) {
		all = append(all, ruleLag.Result(lag <= adminapi.MaxLag, node, lag))
	}
	if !s.HasFault(node, monitor.FaultDisk) && !s.HasFault(node, monitor.FaultCPU) {
		all = append(all, ruleDisk.Result(disk < slowDiskMS, node, fmt.Sprintf("%.0f ms", disk)))
	}
	return all
}

// reported judges the clock, services and certificates that a node reports.
func reported(self string, f adminapi.Figures) (all []health.Result) {
	if f.Node != self && !f.Clock.IsZero() {
		ahead := time.Duration(f.AheadMS) * time.Millisecond
		all = append(all, ruleClock.Result(ahead.Abs() < clockSkew, f.Node, self, ahead))
	}
	for _, s := range f.Services {
		if s.Reason != monitor.ReasonWitness {
			result := ruleService.Result(s.State == string(monitor.Started), f.Node, s.Name).Because(s.Reason).
				Explaining(monitor.AlarmStopped + s.Name + "@" + f.Node)
			if result.Status.Bad() && s.Reason == monitor.ReasonCommanded {
				result.Fix = textStartService.Text(s.Name, f.Node)
			}
			all = append(all, result)
		}
	}
	for _, c := range f.Certificates {
		all = append(all, ruleCertificate.Result(c.Problem == "", f.Node, health.List(c.Names), c.NotAfter.UTC().Format(time.DateOnly)).
			Because(c.Problem).Explaining(c.Problem))
	}
	return all
}

// independentSites is the number of sites from which a cluster can survive the loss of each.
const independentSites = 3

var (
	ruleEqual = health.Declare(health.Rule{Name: "replicas-equal", Group: health.Data, Severity: health.Critical, Page: "nodes",
		Passed: "All nodes have the same %s log", Failed: "The replicated data of the %s log differs between nodes",
		Problem: "A node applied a log entry differently, or its data files were modified.", Fix: "Open the inconsistent node's page for resynchronization instructions."})
	ruleBackupNode = health.Declare(health.Rule{Name: "backup-node", Group: health.Data, Severity: health.Warning, Page: "nodes",
		Passed: "Group %s has a backup node", Failed: "Group %s has no backup node", Problem: "Its users cannot fail over.",
		Fix: "Return the group's nodes to service, or add a node."})
	ruleSingleNode = health.Declare(health.Rule{Name: "single-node", Group: health.Data, Severity: health.Skipped,
		Failed: "A single-node installation has no failover"})
	ruleTwoNodes = health.Declare(health.Rule{Name: "two-nodes", Group: health.Data, Severity: health.Warning, Page: "nodes",
		Failed: "The cluster has two nodes and no third voter", Problem: "The failure of either node stops the service, so there are about twice as many outages as with a single node.",
		Cause: "With only two voting nodes, both are required for a quorum.", Fix: "Add a third node, or a witness with muster setup --witness."})
	rulePrimarySite = health.Declare(health.Rule{Name: "primary-site", Group: health.Data, Severity: health.Warning, Page: "nodes",
		Failed: "The primary site has too few nodes to keep quorum on its own"})
	ruleSite = health.Declare(health.Rule{Name: "site", Group: health.Data, Severity: health.Warning, Page: "nodes",
		Passed: "Survives the loss of site %s", Failed: "Does not survive the loss of site %s",
		Problem: "Nodes of other sites are down, or this site has too many of the voters.", Fix: "Start the nodes that are down, or add nodes to the other sites."})
)

// Redundancy judges the replicas, the redundancy groups and the site failures that the topology is meant to survive.
func Redundancy(s *adminapi.Snapshot) (all []health.Result) {
	for _, l := range s.Status.Logs {
		verified := !slices.ContainsFunc(slices.Concat(s.Status.Nodes, l.Nodes), func(n adminapi.ReplicationNode) bool { return !n.Reachable })
		if verified || len(l.Differ) > 0 { // unreachable nodes have results of their own
			all = append(all, ruleEqual.Result(len(l.Differ) == 0, l.Log).Because(health.List(l.Differ)))
		}
	}
	if len(s.Nodes) == 1 { // members, including those that are down
		return append(all, ruleSingleNode.Result(false))
	}
	pair := len(s.Nodes) == 2
	if pair {
		r := ruleTwoNodes.Result(false)
		if !slices.ContainsFunc(s.HA.Groups, func(g monitor.GroupAvailability) bool { return g.HA }) { // as with a single node, no failover is expected
			r.Status = health.Skipped
		}
		all = append(all, r)
	}
	for _, g := range s.HA.Groups {
		if g.HA && !(pair && s.Nodes[0].Up && s.Nodes[1].Up) { // a running pair lacks a voter, not a backup node
			all = append(all, ruleBackupNode.Result(g.Protected, g.Group).Because(g.Text))
		}
	}
	t := s.HA.Tolerance
	if t.Warning != "" {
		all = append(all, rulePrimarySite.Result(false).Because(t.Warning))
	}
	locations := len(t.Sites)
	if slices.ContainsFunc(s.Nodes, func(n adminapi.Node) bool { return n.Witness && n.Site == "" }) {
		locations++
	}
	for _, site := range t.Sites {
		if site.Survives || locations >= independentSites {
			all = append(all, ruleSite.Result(site.Survives, site.Site).Because(site.Effect))
		}
	}
	return all
}

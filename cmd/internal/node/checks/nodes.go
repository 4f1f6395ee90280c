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

const nodePage = "nodes/NODE"

var (
	ruleReported = health.Declare(health.Condition{Name: "node-reported", Group: health.Nodes, Severity: health.Unknown, Scope: health.Node, Page: nodePage,
		Title: "%s did not report its status", Effect: "Its services and alarms are unknown.", Remedy: "Run muster check on that node."})
	ruleInService = health.Declare(health.Condition{Name: "node-in-service", Group: health.Nodes, Severity: health.Critical, Scope: health.Node, Page: nodePage,
		Title: "%s is withdrawn from service", Effect: "The node serves no users. Its users fail over if they have a backup node.",
		Remedy: "The node returns to service automatically once it reaches the other nodes and replication has caught up. Resolve any reported fault."})
	ruleReady = health.Declare(health.Condition{Name: "node-ready", Group: health.Nodes, Severity: health.Critical, Scope: health.Node, Page: nodePage,
		Passed: "%s is ready for clients", Title: "%s is not ready", Effect: "The node fails its readiness check, so load balancers send it no clients.",
		Remedy: "Resolve the cause. The node then becomes ready automatically."})
	ruleLag = health.Declare(health.Condition{Name: "replication-lag", Group: health.Nodes, Severity: health.Warning, Scope: health.Node, Page: nodePage,
		Passed: "Replication on %s is up to date (lag: %d entries)", Title: "Replication on %s lags by %d entries",
		Effect: "This node may return stale data.", Cause: "The node started recently, or its disk or network is slow.", Remedy: "Wait a minute. If the lag does not decrease, check the node's disk latency."})
	ruleDisk = health.Declare(health.Condition{Name: "disk-latency", Group: health.Nodes, Severity: health.Warning, Scope: health.Node, Page: nodePage,
		Passed: "Disk write latency on %s (p99): %s", Title: "High disk write latency on %s (p99): %s",
		Effect: "Slow disk writes delay message delivery.", Cause: "Another process is writing heavily, or the storage is slow.", Remedy: "Move the data directory to a dedicated disk."})
	ruleRoundTrip = health.Declare(health.Condition{Name: "round-trip", Group: health.Nodes, Severity: health.Warning, Scope: health.Node, Page: nodePage,
		Passed: "Round-trip time to %s: %s", Title: "High round-trip time to %s: %s", Effect: "Messages between nodes are delayed.",
		Cause: "The network between the nodes is slow or busy.", Remedy: "Keep the round-trip time between nodes below 150 ms."})
	ruleClock = health.Declare(health.Condition{Name: "clock", Group: health.Nodes, Severity: health.Warning, Scope: health.Node, Page: nodePage,
		Passed: "The clocks of %s and %s agree", Title: "The clock of %s differs from that of %s by %s",
		Effect: "Message and log timestamps are inconsistent, and time-limited credentials can fail.",
		Cause:  "The host does not use NTP, or uses a different time source than the other nodes.", Remedy: "Configure NTP on the host (chrony or systemd-timesyncd)."})
	ruleService = health.Declare(health.Condition{Name: "service", Group: health.Services, Severity: health.Critical, Scope: health.Node, Page: nodePage,
		Passed: "%s runs the service %s", Title: "%s does not run the service %s", Effect: "The service is not running.",
		Remedy: "Resolve the cause. The service then starts automatically."})
)

var textNotResponding = phrase.New("check.not-responding", "%s is not responding")

// Nodes judges each node and the links between them. silent are the nodes that did not report their alarms.
func Nodes(s *adminapi.Snapshot, silent []health.Silence) (all []health.Result) {
	for _, f := range s.Status.Faults {
		if f.Kind == monitor.FaultLink {
			all = append(all, f.Alarm().Result().Explaining(monitor.AlarmQuorumAtRisk.ID()))
		} else if f.Kind != monitor.FaultNode {
			all = append(all, f.Alarm().Result())
		}
	}
	for _, n := range s.Nodes {
		control, messages := s.Replicas(n.ID)
		down := monitor.AlarmDown.Of(n.Name)
		if !s.IsRunning(n.Name) {
			r := down.Result(false).Because(control.Reason)
			r.Title = textNotResponding.Text(n.Name) // without a quorum, this node cannot tell whether it is down
			all = append(all, r)
			continue
		}
		figures, answered := s.FiguresOf(n.Name)
		switch why := s.WhyOutOfService(n); {
		case !n.Up:
			all = append(all, ruleInService.Result(false, n.Name).Because(why).Explaining(down.ID()))
		case why != "" || answered && !n.Witness:
			all = append(all, ruleReady.Result(why == "", n.Name).Because(why))
		}
		if !answered || slices.ContainsFunc(silent, func(s health.Silence) bool { return s.Node == n.Name }) {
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

		result := monitor.AlarmFailedOver.Of(n.Name).Result(f.FallsBackOnSchedule(n.Name))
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
	all := []health.Result{monitor.AlarmDown.Of(node).Result(true)}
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
		if s.Reason == monitor.ReasonWitness {
			continue
		}
		r := ruleService.Result(s.State == string(monitor.Started), f.Node, s.Name).Because(s.Reason)
		if s.Reason == monitor.ReasonCommanded {
			stopped := monitor.AlarmStopped.Of(s.Name)
			r.Fix, r.Action = stopped.Remedy, stopped.ActionOn(f.Node)
			r = r.Explaining(stopped.ID() + "@" + f.Node)
		}
		all = append(all, r.Explaining(monitor.AlarmFailed.Of(s.Name).ID()+"@"+f.Node))
	}
	for _, c := range f.Certificates {
		if c.Problem == "" { // a problem is an alarm
			all = append(all, monitor.AlarmCertificate.Result(true, f.Node, health.List(c.Names), c.NotAfter.UTC().Format(time.DateOnly)))
		}
	}
	return all
}

// independentSites is the number of sites from which a cluster can survive the loss of each.
const independentSites = 3

var (
	ruleEqual = health.Declare(health.Condition{Name: "replicas-equal", Group: health.Data, Severity: health.Critical, Page: "nodes",
		Passed: "All nodes have the same %s log", Title: "The replicated data of the %s log differs between nodes",
		Effect: "A node applied a log entry differently, or its data files were modified.", Remedy: "Open the inconsistent node's page for resynchronization instructions."})
	ruleBackupNode = health.Declare(health.Condition{Name: "backup-node", Group: health.Data, Severity: health.Warning, Page: "nodes",
		Passed: "Group %s has a backup node", Title: "Group %s has no backup node", Effect: "Its users cannot fail over.",
		Remedy: "Return the group's nodes to service, or add a node."})
	ruleSingleNode = health.Declare(health.Condition{Name: "single-node", Group: health.Data, Severity: health.Skipped,
		Title: "A single-node installation has no failover"})
	ruleTwoNodes = health.Declare(health.Condition{Name: "two-nodes", Group: health.Data, Severity: health.Warning, Page: "nodes",
		Title: "The cluster has two nodes and no third voter", Effect: "The failure of either node stops the service, so there are about twice as many outages as with a single node.",
		Cause: "With only two voting nodes, both are required for a quorum.", Remedy: "Add a third node, or a witness with muster setup --witness."})
	rulePrimarySite = health.Declare(health.Condition{Name: "primary-site", Group: health.Data, Severity: health.Warning, Page: "nodes",
		Title: "The primary site has too few nodes to keep quorum on its own"})
	ruleSite = health.Declare(health.Condition{Name: "site", Group: health.Data, Severity: health.Warning, Page: "nodes",
		Passed: "Survives the loss of site %s", Title: "Does not survive the loss of site %s",
		Effect: "Nodes of other sites are down, or this site has too many of the voters.", Remedy: "Start the nodes that are down, or add nodes to the other sites."})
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

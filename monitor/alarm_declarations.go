package monitor

import "muster/monitor/health"

// The alarms of this package.
var (
	AlarmWaiting = health.DeclareAlarm(health.Condition{Name: "services-waiting", Scope: health.Node, Severity: health.Warning,
		Title:  "Services are waiting to start",
		Effect: "Services have waited more than 10 seconds for replication or the first CUCM synchronization. The node serves no clients yet.",
		Remedy: "Follow progress with `muster node wait`. `muster services` shows what each service is waiting for."})
	AlarmTimeout = health.DeclareAlarm(health.Condition{Name: "publisher-timeout", Scope: health.Node, Severity: health.Warning,
		Title:  "The publisher started without current data from the other nodes",
		Effect: "The publisher started its services when `monitor.publisher_timeout` expired, before replication or the first CUCM synchronization had finished. Its data may be stale.",
		Remedy: "Check `muster replication runtimestate` and `muster status cucm`."})
	AlarmHalted = health.DeclareAlarm(health.Condition{Name: "log-halted", Scope: health.Node, Severity: health.Critical, Separate: true,
		Title:  "Raft log halted: an entry cannot be applied",
		Effect: "Replication has stopped on this node because it cannot apply a Raft log entry, usually one written by a newer Muster release.",
		Remedy: "Upgrade this node."})
	AlarmVersion = health.DeclareAlarm(health.Condition{Name: "version-unsupported", Scope: health.Node, Severity: health.Critical, Separate: true,
		Title:  "This release does not support the cluster version",
		Effect: "This node's services do not start, because its release is too old for the cluster version, or another member's release is older than 2.0.",
		Remedy: "If this node is the older one, install the release that the others run. Otherwise upgrade all nodes to 2.0 first, or stop all nodes, install this release on each and start them."})
	AlarmIncomplete = health.DeclareAlarm(health.Condition{Name: "installation-incomplete", Scope: health.Cluster, Severity: health.Warning,
		Title: "Nodes run different releases, or replication has not caught up", Page: "nodes",
		Effect: "The nodes run different Muster releases, or replication to a node has not caught up.",
		Remedy: "Finish the upgrade, or start the node and wait for it to catch up."})
	AlarmOverride = health.DeclareAlarm(health.Condition{Name: "gates-overridden", Scope: health.Node, Severity: health.Warning,
		Title:  "Services were forced to start before replication finished",
		Effect: "An administrator forced this node's services to start without waiting for replication or CUCM synchronization. The services may serve stale data.",
		Remedy: "Run `muster override --end`, or wait for the override to expire."})
	AlarmStopped = health.DeclareAlarm(health.Condition{Name: "service-stopped/SERVICE", Scope: health.Node, Severity: health.Warning, Separate: true,
		Title: "Service %s was stopped by an administrator", Action: "services.start name=SERVICE node=NODE",
		Effect: "An administrator stopped the service. It stays stopped across restarts.",
		Remedy: "Start the service."})
	AlarmFailed = health.DeclareAlarm(health.Condition{Name: "service-failed/SERVICE", Scope: health.Node, Severity: health.Critical,
		Title:  "Service %s is not running",
		Effect: "The service failed to start or stopped unexpectedly, for example because its port is in use.",
		Remedy: "Fix the reported cause. The node retries automatically."})
	AlarmFailedOver = health.DeclareAlarm(health.Condition{Name: "node-failed-over/NODE", Scope: health.Cluster, Severity: health.Warning,
		Title: "Users of %s have failed over", Passed: "%s is back in service, and its users return on schedule", Group: health.Nodes, Page: "nodes/NODE", Action: "ha.fallback node=NODE",
		Effect: "The node is up, but its users are served by their backup nodes.",
		Remedy: "Wait for automatic fallback, or start the fallback now."})
	AlarmDraining = health.DeclareAlarm(health.Condition{Name: "node-draining/NODE", Scope: health.Cluster, Severity: health.Warning,
		Title: "Node %s is draining", Page: "nodes/NODE",
		Effect: "The node accepts no new XMPP clients and moves its clients to other nodes, after `muster node drain` or SIGTERM.",
		Remedy: "Restart the node, or run `muster node drain --cancel NODE`."})
	AlarmQuorumLost = health.DeclareAlarm(health.Condition{Name: "majority-lost", Scope: health.Node, Severity: health.Critical,
		Title: "No contact with a quorum", Page: "nodes",
		Effect: "This node cannot reach a quorum of the cluster. It rejects configuration changes and messages.",
		Remedy: "Start the stopped nodes or repair the network. Use `muster cluster recover` only if a majority of the voting nodes is permanently lost."})
	AlarmMessageQuorumLost = health.DeclareAlarm(health.Condition{Name: "message-majority-lost", Scope: health.Node, Severity: health.Critical,
		Title: "No contact with a quorum of the message log", Page: "nodes",
		Effect: "This node cannot reach a quorum of the nodes that store messages. It rejects messages.",
		Remedy: "Start the stopped nodes or repair the network."})
	AlarmNoCommit = health.DeclareAlarm(health.Condition{Name: "log-not-committing", Scope: health.Node, Severity: health.Critical,
		Title: "Messages or changes are not being committed", Page: "nodes",
		Effect: "A Raft log has a leader, but no entry has been committed and applied on this node for 10 seconds. Usually the disks of half of the voting nodes or more are full or stalled.",
		Remedy: "Resolve the alarms `disk-space` and `disk-stalled` on all nodes. Recovery is automatic."})
	AlarmQuorumAtRisk = health.DeclareAlarm(health.Condition{Name: "majority-at-risk", Scope: health.Cluster, Severity: health.Warning,
		Title: "Quorum at risk: one more node failure stops the cluster", Page: "nodes",
		Effect: "Some voting nodes are unreachable. If one more fails, the cluster loses quorum and rejects messages.",
		Remedy: "Start the stopped nodes or repair the network."})
	AlarmCertificate = health.DeclareAlarm(health.Condition{Name: "certificate", Scope: health.Node, Severity: health.Warning, Escalates: true, Separate: true,
		Title: "Server certificate needs attention", Passed: "%s: the certificate for %s is valid until %s", Group: health.Certificates, Page: "certificates",
		Effect: "The server certificate is expiring, invalid or unreadable. If only one domain's certificate is affected, the alarm is named `certificate/NAME`.",
		Remedy: "Install a valid certificate with `muster certs install`, or replace the files. No restart is needed."})
	AlarmDown = health.DeclareAlarm(health.Condition{Name: FaultNode + "/NODE", Scope: health.Cluster, Severity: health.Critical,
		Title: "Node %s is down", Check: "node-reachable", Passed: "%s is reachable", Group: health.Nodes, Page: "nodes/NODE",
		Effect: "The node has missed its heartbeats, or a fault has withdrawn it from service. Its users fail over if they have a backup node.",
		Remedy: "Start `musterd` on the node, or remove the node with `muster node remove`. A withdrawn node returns to service automatically once you fix the reported cause."})

	// Fault.Alarm looks these up by the kind of fault.
	_ = health.DeclareAlarm(health.Condition{Name: FaultLink + "/NODE+NODE", Scope: health.Cluster, Severity: health.Critical,
		Title: "The link between %s and %s is down", Check: "node-link", Group: health.Nodes, Page: "nodes",
		Effect: "Two running nodes cannot reach each other's cluster port, in one or both directions. One of the two nodes stops serving users. A witness node is not affected as long as it can reach the Raft leader.",
		Remedy: "Repair the network or the firewall rules between the two nodes. Recovery is automatic."})
	_ = health.DeclareAlarm(health.Condition{Name: FaultDisk + "/NODE", Scope: health.Cluster, Severity: health.Critical,
		Title: "The disk of %s is slow", Group: health.Nodes, Page: "nodes/NODE",
		Effect: "The node's disk is slow: three of its last eight Raft log writes took half a second or more. If another node's disk is healthy, the slow node transfers Raft leadership, reports itself as not ready and fails over its users.",
		Remedy: "Check the node's storage. The alarm clears 30 seconds after writes are fast again."})
	_ = health.DeclareAlarm(health.Condition{Name: FaultStall + "/NODE", Scope: health.Cluster, Severity: health.Critical,
		Title: "The disk of %s is stalled", Page: "nodes/NODE",
		Effect: "A write to the node's disk has not ended for more than 5 seconds. The node takes no part in replication, and its users fail over if other nodes have a quorum.",
		Remedy: "Check the node's storage. The node returns automatically when the write ends."})
	_ = health.DeclareAlarm(health.Condition{Name: FaultClock + "/NODE", Scope: health.Cluster, Severity: health.Critical,
		Title: "The clock of %s differs from the other nodes", Page: "nodes/NODE",
		Effect: "The node's clock is more than a minute from those of the majority, so the node is withdrawn from service. If no majority of the clocks agree, all nodes keep serving and raise this alarm.",
		Remedy: "Correct the clock and check NTP. No restart is needed."})
	_ = health.DeclareAlarm(health.Condition{Name: FaultCPU + "/NODE", Scope: health.Cluster, Severity: health.Warning,
		Title: "Node %s is short of CPU time", Group: health.Nodes, Page: "nodes/NODE",
		Effect: "The node's process repeatedly waits 100 ms or more for a processor. Chat is slow, logins are admitted more slowly, and the cluster takes longer to declare the node down.",
		Remedy: "Check the load on the host and its other VMs, and compare the node's CPUs with `muster size`. The alarm clears 30 seconds after the shortage."})
	alarmBehind = health.DeclareAlarm(health.Condition{Name: FaultBehind + "/NODE", Scope: health.Cluster, Severity: health.Warning,
		Title: "Node %s is behind in replication", Group: health.Nodes, Page: "nodes/NODE",
		Effect: "Replication to the node lags by at least 10 seconds. The node is not ready until it has caught up. Its users fail over, unless a CPU shortage explains the lag.",
		Remedy: "Follow progress with `muster node wait` on that node. If the lag does not shrink, check the node's disk and its network link to the Raft leader."})
)

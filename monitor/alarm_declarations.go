package monitor

// The alarms of this package.
var (
	AlarmWaiting = DeclareAlarm("services-waiting", Warning,
		"Services have waited more than 10 seconds for replication or the first CUCM synchronization. The node serves no clients yet.",
		"Follow progress with `muster node wait`. `muster services` shows what each service is waiting for.")
	AlarmTimeout = DeclareAlarm("publisher-timeout", Warning,
		"The publisher started its services when `monitor.publisher_timeout` expired, before replication or the first CUCM synchronization had finished. Its data may be stale.",
		"Check `muster replication runtimestate` and `muster status cucm`.")
	AlarmHalted = DeclareAlarm("log-halted", Critical,
		"Replication has stopped on this node because it cannot apply a Raft log entry, usually one written by a newer Muster release.",
		"Upgrade this node.")
	AlarmVersion = DeclareAlarm("version-unsupported", Critical,
		"This node's services do not start, because its release is too old for the cluster version, or another member's release is older than 2.0.",
		"If this node is the older one, install the release that the others run. Otherwise upgrade all nodes to 2.0 first, or stop all nodes, install this release on each and start them.")
	AlarmIncomplete = DeclareAlarm("installation-incomplete", Warning,
		"The nodes run different Muster releases, or replication to a node has not caught up.",
		"Finish the upgrade, or start the node and wait for it to catch up.")
	AlarmOverride = DeclareAlarm("gates-overridden", Warning,
		"An administrator forced this node's services to start without waiting for replication or CUCM synchronization. The services may serve stale data.",
		"Run `muster override --end`, or wait for the override to expire.")
	AlarmStopped = DeclareAlarm("service-stopped/SERVICE", Warning,
		"An administrator stopped the service. It stays stopped across restarts.",
		"Run `muster services start SERVICE`.")
	alarmFailed = DeclareAlarm("service-failed/SERVICE", Critical,
		"The service failed to start or stopped unexpectedly, for example because its port is in use.",
		"Fix the reported cause. The node retries automatically.")
	AlarmFailedOver = DeclareAlarm("node-failed-over/NODE", Warning,
		"The node is up, but its users are served by their backup nodes.",
		"Wait for automatic fallback, or run `muster ha fallback NODE`.")
	AlarmDraining = DeclareAlarm("node-draining/NODE", Warning,
		"The node accepts no new XMPP clients and moves its clients to other nodes, after `muster node drain` or SIGTERM.",
		"Restart the node, or run `muster node drain --cancel NODE`.")
	AlarmQuorumLost = DeclareAlarm("majority-lost", Critical,
		"This node cannot reach a quorum of the cluster. It rejects configuration changes and messages.",
		"Start the stopped nodes or repair the network. Use `muster cluster recover` only if a majority of the voting nodes is permanently lost.")
	AlarmMessageQuorumLost = DeclareAlarm("message-majority-lost", Critical,
		"This node cannot reach a quorum of the nodes that store messages. It rejects messages.",
		"Start the stopped nodes or repair the network.")
	AlarmNoCommit = DeclareAlarm("log-not-committing", Critical,
		"A Raft log has a leader, but no entry has been committed and applied on this node for 10 seconds. Usually the disks of half of the voting nodes or more are full or stalled.",
		"Resolve the alarms `disk-space` and `disk-stalled` on all nodes. Recovery is automatic.")
	AlarmQuorumAtRisk = DeclareAlarm("majority-at-risk", Warning,
		"Some voting nodes are unreachable. If one more fails, the cluster loses quorum and rejects messages.",
		"Start the stopped nodes or repair the network.")
)

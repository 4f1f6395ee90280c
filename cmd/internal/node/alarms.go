package node

import "muster/monitor"

// The alarms of this package.
var (
	alarmDigests = monitor.DeclareAlarm("tables-differ", monitor.Critical,
		"Replicated users, rosters or settings differ between nodes, so clients get different results depending on their node.",
		"Run `muster replication status` to find the node, and resynchronize it with `muster cluster refill`.")
	alarmMessageDigests = monitor.DeclareAlarm("message-tables-differ", monitor.Critical,
		"Replicated message data differs between nodes, so users see different message archives and offline messages depending on the node they connect to.",
		"Run `muster replication status` to find the node, and resynchronize it with `muster cluster refill`.")
	alarmOdd = monitor.DeclareAlarm("node-differs", monitor.Critical,
		"This node's replicated data differs from the data on most other nodes. The node stops serving clients.",
		"Stop `musterd` on this node, mark the node for resynchronization with `muster cluster refill`, and start `musterd` again.")
	alarmCertificate = monitor.DeclareAlarm("certificate", monitor.Varies,
		"The server certificate is expiring, invalid or unreadable. If only one domain's certificate is affected, the alarm is named `certificate/NAME`.",
		"Install a valid certificate with `muster certs install`, or replace the files. No restart is needed.")
	alarmNodeCertificate = monitor.DeclareAlarm("node-certificate", monitor.Varies,
		"This node's inter-node certificate was not renewed. Once it expires, the other nodes reject this node.",
		"Restore quorum and check the log event `certificate_renewal_failed`. After expiry, remove the node and join it again.")
	alarmAuthority = monitor.DeclareAlarm("cluster-authority", monitor.Varies,
		"The cluster CA certificate is expiring. Once it expires, the nodes reject each other.",
		"Back up the cluster and restore it into a new cluster before the certificate expires.")
	alarmCASetting = monitor.DeclareAlarm("ca-setting/SETTING", monitor.Warning,
		"A setting for trusted CA certificates, saved by an earlier Muster release, contains a private key or a damaged certificate.",
		"Save the setting again with only valid certificates. If it contained a private key, treat the key as exposed and replace it.")
	alarmStartBlocked = monitor.DeclareAlarm("start-blocked", monitor.Warning,
		"The node is running but would not start again: `musterd.yaml`, the node's identity files or a certificate that it needs are missing, invalid or unreadable.",
		"Correct the reported file before you restart the node or its host.")
	alarmPutBack = monitor.DeclareAlarm("node-put-back/NODE", monitor.Varies,
		"The node restarted with missing Raft log entries, possibly after a VM snapshot rollback. It does not vote until it is resynchronized.",
		"None: resynchronization is automatic. Restore backups instead of reverting snapshots.")
	alarmLost = monitor.DeclareAlarm("records-lost/LOG", monitor.Critical,
		"Confirmed changes or messages are lost because the nodes were rolled back to older copies of their data.",
		"Repeat the lost changes, or restore a newer backup.")
	alarmAnew = monitor.DeclareAlarm("began-anew/LOG", monitor.Warning,
		"This node discarded its copy of a Raft log and is resynchronizing from the other nodes. The old copy remains in a directory ending in `.replaced`.",
		"Delete the `.replaced` directory once the node has caught up.")
	alarmService = monitor.DeclareAlarm("critical-service-down/NODE", monitor.Critical,
		"A critical service of the node has been down for `ha.critical_service_delay`.",
		"Run `muster services` on that node and fix the reported cause.")
	alarmDisk = monitor.DeclareAlarm("disk-space", monitor.Varies,
		"Free disk space on the node is below twice `disk.reserve` (warning), or below that value (critical). The node rejects messages at half of that value, and configuration changes at a quarter.",
		"Free some space or extend the volume.")
	alarmReplication = monitor.DeclareAlarm("replication-unhealthy", monitor.Critical,
		"Replication of users and settings (the control log) is failing or too slow on this node, often because of its disk.",
		"Check the disk and `muster replication runtimestate`.")
	alarmMessages = monitor.DeclareAlarm("message-log-unhealthy", monitor.Critical,
		"Replication of messages (the message log) is failing or too slow on this node, often because of its disk.",
		"Check the disk and `muster replication runtimestate`.")
	alarmDown = monitor.DeclareAlarm("node-down/NODE", monitor.Critical,
		"The node has missed its heartbeats, or is running but withdrawn from service. Its users fail over if they have a backup node.",
		"Start `musterd` on the node, or remove the node with `muster node remove`. A withdrawn node returns to service automatically once you fix the reported cause.")
	alarmLink = monitor.DeclareAlarm(monitor.FaultLink+"/NODE+NODE", monitor.Critical,
		"Two running nodes cannot reach each other's cluster port, in one or both directions. One of the two nodes stops serving users. A witness node is not affected as long as it can reach the Raft leader.",
		"Repair the network or the firewall rules between the two nodes. Recovery is automatic.")
	alarmSlowDisk = monitor.DeclareAlarm(monitor.FaultDisk+"/NODE", monitor.Critical,
		"The node's disk is slow: three of its last eight Raft log writes took half a second or more. If another node's disk is healthy, the slow node transfers Raft leadership, reports itself as not ready and fails over its users.",
		"Check the node's storage. The alarm clears 30 seconds after writes are fast again.")
	alarmStalled = monitor.DeclareAlarm(monitor.FaultStall+"/NODE", monitor.Critical,
		"A write to the node's disk has not ended for more than 5 seconds. The node takes no part in replication, and its users fail over if other nodes have a quorum.",
		"Check the node's storage. The node returns automatically when the write ends.")
	alarmClock = monitor.DeclareAlarm(monitor.FaultClock+"/NODE", monitor.Critical,
		"The node's clock is more than a minute from those of the majority, so the node is withdrawn from service. If no majority of the clocks agree, all nodes keep serving and raise this alarm.",
		"Correct the clock and check NTP. No restart is needed.")
	alarmCPU = monitor.DeclareAlarm(monitor.FaultCPU+"/NODE", monitor.Warning,
		"The node's process repeatedly waits 100 ms or more for a processor. Chat is slow, logins are admitted more slowly, and the cluster takes longer to declare the node down.",
		"Check the load on the host and its other VMs, and compare the node's CPUs with `muster size`. The alarm clears 30 seconds after the shortage.")
	alarmBehind = monitor.DeclareAlarm(monitor.FaultBehind+"/NODE", monitor.Warning,
		"Replication to the node lags by at least 10 seconds. The node is not ready until it has caught up. Its users fail over, unless a CPU shortage explains the lag.",
		"Follow progress with `muster node wait` on that node. If the lag does not shrink, check the node's disk and its network link to the Raft leader.")
	alarmLogBudget = monitor.DeclareAlarm("replication-log-budget/LOG", monitor.Warning,
		"This node deleted Raft log entries that another node or a backup still needed, because the log exceeded `replication.log_budget` or the free disk space. The other node or the backup now needs a full copy of the data.",
		"Start or remove the node that is down, or fix the failing backup. Raise `replication.log_budget` or extend the volume.")
	alarmTransfer = monitor.DeclareAlarm("replication-transfer/LOG", monitor.Warning,
		"This node cannot catch up with the cluster: it cannot store the database snapshot that another node is sending, or the transfer has stalled for 5 minutes.",
		"Free disk space or repair the network link, depending on the cause in the alarm. The transfer resumes automatically.")
	alarmSessionCopies = monitor.DeclareAlarm("session-replication/NODE", monitor.Warning,
		"For at least 15 seconds, this node could not replicate session state to the named node. Some of its clients do not see contacts come online, and may have to log in again if this node fails.",
		"Check the network between the two nodes and the load on the named node. Recovery is automatic.")
	alarmRemoved = monitor.DeclareAlarm("node-removed", monitor.Critical,
		"This node was removed from the cluster and serves no clients.",
		"Shut the node down. To add it to the cluster again, empty its data directory and use a new join token.")
)

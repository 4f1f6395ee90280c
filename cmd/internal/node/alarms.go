package node

import (
	"muster/monitor/health"
)

// The alarms of this package.
var (
	alarmDigests = health.DeclareAlarm(health.Condition{Name: "tables-differ", Scope: health.Cluster, Severity: health.Critical,
		Title: "Replicated users or settings differ between nodes", Page: "nodes",
		Effect: "Replicated users, rosters or settings differ between nodes, so clients get different results depending on their node.",
		Remedy: "Run `muster replication status` to find the node, and resynchronize it with `muster cluster refill`."})
	alarmMessageDigests = health.DeclareAlarm(health.Condition{Name: "message-tables-differ", Scope: health.Cluster, Severity: health.Critical,
		Title: "Replicated messages differ between nodes", Page: "nodes",
		Effect: "Replicated message data differs between nodes, so users see different message archives and offline messages depending on the node they connect to.",
		Remedy: "Run `muster replication status` to find the node, and resynchronize it with `muster cluster refill`."})
	alarmOdd = health.DeclareAlarm(health.Condition{Name: "node-differs", Scope: health.Node, Severity: health.Critical,
		Title:  "A node's data differs from the other nodes",
		Effect: "This node's replicated data differs from the data on most other nodes. The node stops serving clients.",
		Remedy: "Stop `musterd` on this node, mark the node for resynchronization with `muster cluster refill`, and start `musterd` again."})
	alarmNodeCertificate = health.DeclareAlarm(health.Condition{Name: "node-certificate", Scope: health.Node, Severity: health.Warning, Escalates: true, Separate: true,
		Title: "Inter-node certificate needs attention", Page: "certificates",
		Effect: "This node's inter-node certificate was not renewed. Once it expires, the other nodes reject this node.",
		Remedy: "Restore quorum and check the log event `certificate_renewal_failed`. After expiry, remove the node and join it again."})
	alarmAuthority = health.DeclareAlarm(health.Condition{Name: "cluster-authority", Scope: health.Cluster, Severity: health.Warning, Escalates: true,
		Title: "Cluster CA certificate needs attention", Page: "certificates",
		Effect: "The cluster CA certificate is expiring. Once it expires, the nodes reject each other.",
		Remedy: "Back up the cluster and restore it into a new cluster before the certificate expires."})
	alarmCASetting = health.DeclareAlarm(health.Condition{Name: "ca-setting/SETTING", Scope: health.Cluster, Severity: health.Warning,
		Title: "A CA setting contains a private key or a damaged certificate", Page: "settings?search=SETTING",
		Effect: "A setting for trusted CA certificates, saved by an earlier Muster release, contains a private key or a damaged certificate.",
		Remedy: "Save the setting again with only valid certificates. If it contained a private key, treat the key as exposed and replace it."})
	alarmStartBlocked = health.DeclareAlarm(health.Condition{Name: "start-blocked", Scope: health.Node, Severity: health.Warning, Separate: true,
		Title:  "A node would not start again",
		Effect: "The node is running but would not start again: `musterd.yaml`, the node's identity files or a certificate that it needs are missing, invalid or unreadable.",
		Remedy: "Correct the reported file before you restart the node or its host."})
	alarmPutBack = health.DeclareAlarm(health.Condition{Name: "node-put-back/NODE", Scope: health.Cluster, Severity: health.Warning, Escalates: true,
		Title: "%s restarted with rolled-back data", Page: "nodes/NODE",
		Effect: "The node restarted with missing Raft log entries, possibly after a VM snapshot rollback. It does not vote until it is resynchronized.",
		Remedy: "None: resynchronization is automatic. Restore backups instead of reverting snapshots."})
	alarmLost = health.DeclareAlarm(health.Condition{Name: "records-lost/LOG", Scope: health.Cluster, Severity: health.Critical,
		Title: "Committed entries of the %s log are lost", Page: "nodes",
		Effect: "Confirmed changes or messages are lost because the nodes were rolled back to older copies of their data.",
		Remedy: "Repeat the lost changes, or restore a newer backup."})
	alarmAnew = health.DeclareAlarm(health.Condition{Name: "began-anew/LOG", Scope: health.Node, Severity: health.Warning,
		Title:  "The %s log is being resynchronized",
		Effect: "This node discarded its copy of a Raft log and is resynchronizing from the other nodes. The old copy remains in a directory ending in `.replaced`.",
		Remedy: "Delete the `.replaced` directory once the node has caught up."})
	alarmService = health.DeclareAlarm(health.Condition{Name: "critical-service-down/NODE", Scope: health.Cluster, Severity: health.Critical,
		Title: "A critical service of %s is down", Page: "nodes/NODE",
		Effect: "A critical service of the node has been down for `ha.critical_service_delay`.",
		Remedy: "Run `muster services` on that node and fix the reported cause."})
	alarmDisk = health.DeclareAlarm(health.Condition{Name: "disk-space", Scope: health.Node, Severity: health.Warning, Escalates: true, Separate: true,
		Title:  "Low disk space",
		Effect: "Free disk space on the node is below twice `disk.reserve` (warning), or below that value (critical). The node rejects messages at half of that value, and configuration changes at a quarter.",
		Remedy: "Free some space or extend the volume."})
	alarmReplication = health.DeclareAlarm(health.Condition{Name: "replication-unhealthy", Scope: health.Node, Severity: health.Critical, Separate: true,
		Title:  "Control log or disk unhealthy",
		Effect: "Replication of users and settings (the control log) is failing or too slow on this node, often because of its disk.",
		Remedy: "Check the disk and `muster replication runtimestate`."})
	alarmMessages = health.DeclareAlarm(health.Condition{Name: "message-log-unhealthy", Scope: health.Node, Severity: health.Critical, Separate: true,
		Title:  "Message log or disk unhealthy",
		Effect: "Replication of messages (the message log) is failing or too slow on this node, often because of its disk.",
		Remedy: "Check the disk and `muster replication runtimestate`."})
	alarmLogBudget = health.DeclareAlarm(health.Condition{Name: "replication-log-budget/LOG", Scope: health.Node, Severity: health.Warning, Separate: true,
		Title:  "The %s replication log exceeded its disk space limit",
		Effect: "This node deleted Raft log entries that another node or a backup still needed, because the log exceeded `replication.log_budget` or the free disk space. The other node or the backup now needs a full copy of the data.",
		Remedy: "Start or remove the node that is down, or fix the failing backup. Raise `replication.log_budget` or extend the volume."})
	alarmTransfer = health.DeclareAlarm(health.Condition{Name: "replication-transfer/LOG", Scope: health.Node, Severity: health.Warning, Separate: true,
		Title:  "Snapshot transfer of the %s log is suspended",
		Effect: "This node cannot catch up with the cluster: it cannot store the database snapshot that another node is sending, or the transfer has stalled for 5 minutes.",
		Remedy: "Free disk space or repair the network link, depending on the cause in the alarm. The transfer resumes automatically."})
	alarmSessionCopies = health.DeclareAlarm(health.Condition{Name: "session-replication/NODE", Scope: health.Node, Severity: health.Warning,
		Title:  "Session state is not replicated to %s",
		Effect: "For at least 15 seconds, this node could not replicate session state to the named node. Some of its clients do not see contacts come online, and may have to log in again if this node fails.",
		Remedy: "Check the network between the two nodes and the load on the named node. Recovery is automatic."})
	alarmRemoved = health.DeclareAlarm(health.Condition{Name: "node-removed", Scope: health.Node, Severity: health.Critical,
		Title:  "The node was removed from the cluster",
		Effect: "This node was removed from the cluster and serves no clients.",
		Remedy: "Shut the node down. To add it to the cluster again, empty its data directory and use a new join token."})
)

package node

import (
	"muster/internal/phrase"
	"muster/replication/mesh"
)

// Alarm reasons and status messages. The console translates them by key.
var (
	textBehindCopying             = phrase.New("behind.copying", "the %s log is being resynchronized (%s)")
	textLogBudget                 = phrase.New("alarm.replication-log-budget", "old entries of the %s replication log were deleted for lack of space, so a full copy of the data is needed for %s; raise replication.log_budget or extend the volume")
	textTransferSuspended         = phrase.New("alarm.replication-transfer", "the snapshot of the %s log cannot be received: %s")
	textSnapshotDamaged           = phrase.New("alarm.node-differs.snapshot", "the message archive that this node received in a snapshot is damaged")
	textBehindIndex               = phrase.New("behind.index", "the %s log is catching up (index %d of %d)")
	textNodeWithdrawn             = phrase.New("alarm.node-down.withdrawn", "node %s is running but withdrawn from service: %s")
	textSessionCopies             = phrase.New("alarm.session-replication", "session state cannot be replicated to node %s (%s), so some clients do not see contacts come online: check that node and the network")
	textDraining                  = phrase.New("alarm.node-draining", "node %s is draining and accepts no new clients: restart it, or run muster node drain --cancel %s")
	textOutageChecking            = phrase.New("outage.checking", "the other nodes declared it down, and it is checking that its replicated data is current")
	textOutageStarting            = phrase.New("outage.starting", "it has restarted and its services are waiting to start")
	textOutageUnstable            = phrase.New("outage.unstable", "its connections to the other nodes have failed repeatedly and must first be stable for 10 seconds")
	textOutageNoLeader            = phrase.New("outage.no-leader", "it has no contact with the leader of the %s log")
	textWithdrawn                 = phrase.New("withdrawn", "this node is withdrawn from service: %s")
	textBeganAnew                 = phrase.New("alarm.began-anew", "this node's %s log was cleared and is being resynchronized from the other nodes: %s. The old log remains in %s.replaced until you delete it")
	textCertificateExpiresOn      = phrase.New("certificate.expires-on", "expires on %s")
	textClusterAuthority          = phrase.New("alarm.cluster-authority", "CA certificate %s (%s) %s; after that the nodes reject each other. Before then, run muster backup and restore it into a new cluster, which gets a new CA")
	textLogTables                 = phrase.New("log.tables", "%s of the %s log")
	textNodeCertificateExpired    = phrase.New("alarm.node-certificate.expired", "certificate %s (%s) %s; the other nodes reject this node. Run muster node remove, empty its data directory and join it again")
	textNodeCertificateNotRenewed = phrase.New("alarm.node-certificate.not-renewed", "certificate %s (%s) %s and was not renewed. Renewal is retried hourly while the cluster has quorum; see the log event certificate_renewal_failed")
	textNodeDiffers               = phrase.New("alarm.node-differs", "%s; it serves no clients. To resynchronize it, stop musterd, run muster cluster refill and start musterd again")
	textNodeDiffersCause          = phrase.New("alarm.node-differs.cause", "this node's data differs from the majority in %s")
	textNodeDown                  = phrase.New("alarm.node-down", "node %s is down: start musterd there, or remove the node with muster node remove")
	textNodePutBack               = phrase.New("alarm.node-put-back", "node %s restarted with missing Raft log entries, as expected after muster cluster refill, or possibly after a VM snapshot rollback (restore a backup instead of reverting snapshots)")
	_                             = phrase.New("node.excluded", mesh.Excluded)
	textNodeRemoved               = phrase.New("alarm.node-removed", "%s; other nodes serve its users. Shut it down, or empty its data directory, except for the uploads in files/, and rejoin with a new join token")
	textRecordsLost               = phrase.New("alarm.records-lost", "committed entries after index %d of the %s log, up to index %d, are lost: the nodes were rolled back to older copies of their data")
	textTablesDiffer              = phrase.New("alarm.tables-differ", "replicated data differs between nodes (tables %v of the %s log); run muster replication status to find the node")
	textFailedOver                = phrase.New("alarm.node-failed-over", "node %s: %s (%s); %s")
	textServiceDown               = phrase.New("alarm.critical-service-down", "node %s: %s")
	textOnNode                    = phrase.New("alarm.on-node", "on %s: %s")
	textLogUnhealthy              = phrase.New("alarm.log-unhealthy", "%s log: %s")
	textCertificateInUse          = phrase.New("certificate.in-use", "%s. In use until then: %s")
	textPutBackDone               = phrase.New("alarm.node-put-back.done", "%s; its %s log ended at index %d instead of %d and has been resynchronized")
	textPutBackRunning            = phrase.New("alarm.node-put-back.running", "%s; its %s log ended at index %d instead of %d, and it does not vote until automatic resynchronization completes")
)

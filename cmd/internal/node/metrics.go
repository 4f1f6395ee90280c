package node

import (
	"strconv"
	"strings"

	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/process/metric"
	"muster/internal/process/panics"
	"muster/monitor"
	"muster/replication"
)

// samples gathers the metrics of all parts for one scrape.
func (n *Node) samples() []metric.Sample {
	var out []metric.Sample
	for _, part := range []func() []metric.Sample{n.logSamples, n.quorumSamples, n.spaceSamples, n.forecastSamples, n.certificateSamples, n.clusterSamples, n.serviceSamples, n.routerSamples, n.linkSamples, n.partSamples} {
		out = append(out, part()...)
	}
	return out
}

func (n *Node) logSamples() (out []metric.Sample) {
	for _, g := range n.logs() {
		out = append(out, samplesOf(g)...)
		out = append(out, n.catchUpSamples(g)...)
	}
	return out
}

func samplesOf(g *replication.Group) []metric.Sample {
	s := g.Status()
	log := metric.Label{Name: "log", Value: g.Name()}
	return []metric.Sample{
		metric.Gauge("muster_log_healthy", "1 if this node's log and its disk are healthy.", metric.Flag(s.Reason == "" && s.Halted == ""), log),
		metric.Gauge("muster_log_first_index", "Lowest index retained in the log.", float64(s.FirstLog), log),
		metric.Gauge("muster_log_disk_bytes", "Size of the log's directory, including state and snapshots.", float64(s.DiskBytes), log),
		metric.Gauge("muster_log_leader", "1 if this node is the log's Raft leader.", metric.Flag(s.Role == "leader"), log),
		metric.Gauge("muster_log_voter", "1 if this node is a voter in the log.", metric.Flag(s.Voter), log),
		metric.Gauge("muster_log_term", "Raft term.", float64(s.Term), log),
		metric.Gauge("muster_log_commit_index", "Highest index known to be committed.", float64(s.Commit), log),
		metric.Gauge("muster_log_applied_index", "Highest index applied to this node's state machine.", float64(s.Applied), log),
		metric.Gauge("muster_log_leader_contact_seconds", "Time since the last contact with the Raft leader.", s.LastContact.Seconds(), log),
		metric.Gauge("muster_log_disk_p99_seconds", "99th percentile latency of recent writes to the log store.", s.DiskP99.Seconds(), log),
		metric.Gauge("muster_log_snapshot_index", "Index of the newest snapshot.", float64(s.SnapshotIndex), log),
	}
}

func (n *Node) clusterSamples() []metric.Sample {
	out := []metric.Sample{
		metric.Gauge("muster_users", "Users in the cluster.", float64(user.Count(n.machine))),
		metric.Gauge("muster_users_deleted", "Deleted users who can be restored.", float64(user.DeletedTable.Range(n.machine).Count())),
		metric.Gauge("muster_cache_limit_bytes", "Memory limit of the database and presence caches (cache.size).", float64(n.cacheBytes.Load())),
		metric.Gauge("muster_presence_rows", "Available sessions in the cluster, as seen by this node.", float64(n.hot.Count())),
		metric.Gauge("muster_presence_resident_bytes", "Presence stanzas kept in memory.", float64(n.hot.ResidentBytes())),
		metric.Gauge("muster_certificate_expiry_seconds", "Expiry of the server certificate, in Unix time.", float64(n.certs.Certificate().Leaf.NotAfter.Unix())),
	}
	counts := cluster.Counts(n.machine)
	for _, peer := range cluster.Nodes(n.machine) {
		label := metric.Label{Name: "peer", Value: peer.Name}
		out = append(out, metric.Gauge("muster_node_up", "1 if the control log records the node as up.", metric.Flag(peer.Up), label),
			metric.Gauge("muster_node_users", "Users assigned to the node.", float64(counts[peer.ID]), label),
			metric.Gauge("muster_node_away_ratio", "Fraction of the node's users that are failed over.", awayRatio(peer), label))
	}
	return out
}

func awayRatio(n cluster.Node) float64 {
	if n.Failover == nil {
		return 0
	}
	return float64(n.Failover.Away) / cluster.Slots
}

func (n *Node) routerSamples() []metric.Sample {
	s := n.router.Stats()
	kind := func(k string) metric.Label { return metric.Label{Name: "kind", Value: k} }
	const routed, delivered = "Stanzas routed on this node.", "Stanza copies delivered to the sessions of users whose home is this node."
	return []metric.Sample{
		metric.Counter("muster_stanzas_routed_total", routed, float64(s.MessagesRouted), kind("message")),
		metric.Counter("muster_stanzas_routed_total", routed, float64(s.PresenceRouted), kind("presence")),
		metric.Counter("muster_stanzas_routed_total", routed, float64(s.IQsRouted), kind("iq")),
		metric.Counter("muster_stanzas_delivered_total", delivered, float64(s.MessagesDelivered), kind("message")),
		metric.Counter("muster_stanzas_delivered_total", delivered, float64(s.PresenceDelivered), kind("presence")),
		metric.Counter("muster_stanzas_delivered_total", delivered, float64(s.IQsDelivered), kind("iq")),
		metric.Counter("muster_stanzas_bounced_total", "Stanzas bounced to their sender with an error.", float64(s.Bounced)),
		metric.Counter("muster_stanzas_ignored_total", "Stanzas silently dropped as RFC 6121 requires.", float64(s.Ignored)),
		metric.Counter("muster_stanzas_screened_total", "Stanzas rejected by a block list or policy.", float64(s.Filtered)),
		metric.Counter("muster_stanzas_overloaded_total", "Stanzas rejected because a queue was full.", float64(s.Overloaded)),
		metric.Counter("muster_stanzas_forwarded_total", "Stanzas rerouted because a user's home node changed.", float64(s.Forwarded)),
		metric.Counter("muster_stale_frames_total", "Inter-node frames with an outdated epoch.", float64(s.Stale)),
		metric.Counter("muster_bad_frames_total", "Malformed inter-node frames.", float64(s.BadFrames)),
		metric.Counter("muster_panics_total", "Panics recovered anywhere in this process. Each is logged with its stack.", float64(panics.Count())),
		metric.Counter("muster_sessions_handed_over_total", "Sessions that moved to this node with their complete outbound queue.", float64(s.SessionsHandedOver)),
		metric.Counter("muster_sessions_reconciled_total", "Sessions that resumed on this node after a crash or restart, and were brought up to date.", float64(s.SessionsReconciled)),
		metric.Counter("muster_sessions_refused_total", "Resumptions that this node refused because it could not bring the client up to date.", float64(s.SessionsRefused)),
		metric.Counter("muster_requests_unanswered_total", "IQ requests of this node's clients that got an error because their answers were lost.", float64(s.Unanswered)),
		metric.Counter("muster_link_resets_total", "Resets of inter-node links.", float64(s.LinkResets)),
		metric.Counter("muster_presence_changes_total", "Presence changes dispatched to features.", float64(s.RowChanges)),
		metric.Gauge("muster_sessions", "Client sessions on this node.", float64(s.Sessions)),
		metric.Gauge("muster_sessions_attached", "Sessions, on any node, of users whose home is this node.", float64(s.Attached)),
		metric.Gauge("muster_actors", "Active users whose home is this node.", float64(s.Actors)),
		metric.Gauge("muster_background_tasks", "Queued background tasks: takeover, presence fan-out and session expiry.", float64(s.BackgroundTasks)),
		metric.Gauge("muster_chat_wait_seconds", "Time for which the stanzas of connected clients wait for a worker.", s.UrgentLag.Seconds()),
		metric.Gauge("muster_task_wait_seconds", "Time for which logins, presence and the recovery of MUC rooms wait for a worker.", s.Lag.Seconds()),
		metric.Gauge("muster_isolated", "1 while this node is partitioned and does not act as a home node.", metric.Flag(n.router.Status().Isolated)),
	}
}

func (n *Node) linkSamples() []metric.Sample {
	names := map[uint32]string{}
	for _, peer := range cluster.Nodes(n.machine) {
		names[peer.ID] = peer.Name
	}
	var out []metric.Sample
	for _, p := range n.router.Status().Links {
		if names[p.Node] == "" {
			continue // a former member
		}
		label := metric.Label{Name: "peer", Value: names[p.Node]}
		out = append(out, metric.Gauge("muster_link_connected", "1 while the inter-node link is connected.", metric.Flag(p.Connected), label),
			metric.Gauge("muster_link_queued_bytes", "Unacknowledged bytes on the inter-node link.", float64(p.Bytes), label),
			metric.Gauge("muster_link_rtt_seconds", "Round-trip time of the inter-node link.", p.RTT.Seconds(), label))
	}
	return out
}

func (n *Node) serviceSamples() []metric.Sample {
	var out []metric.Sample
	for _, s := range n.runner.Report() {
		out = append(out, metric.Gauge("muster_service_started", "1 if the service is STARTED.", metric.Flag(s.State == monitor.Started), metric.Label{Name: "service", Value: s.Name}))
	}
	for _, a := range n.alarms.Active() {
		if strings.Contains(a.Name, "@") && !a.Condition().Separate { // its own node exports it, and a second name would alert twice
			continue
		}
		out = append(out, metric.Gauge("muster_alarm_active", "1 for each active alarm.", 1, metric.Label{Name: "alarm", Value: a.Name}, metric.Label{Name: "severity", Value: string(a.Severity)}))
	}
	raised, cleared := n.alarms.Counts()
	ready, _ := n.ready()
	return append(out, metric.Counter("muster_alarms_raised_total", "Alarms raised since the start.", float64(raised)),
		metric.Counter("muster_alarms_cleared_total", "Alarms cleared since the start.", float64(cleared)),
		metric.Gauge("muster_ready", "1 if this node serves clients.", metric.Flag(ready)),
		metric.Gauge("muster_build_info", "1, with the release as a label.", 1, metric.Label{Name: "release", Value: n.o.Release}, metric.Label{Name: "node", Value: strconv.FormatUint(uint64(n.identity.NodeID), 10)}))
}

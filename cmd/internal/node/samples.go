package node

import (
	"strconv"

	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/metric"
	"muster/monitor"
	"muster/replication"
)

// samples gathers the metrics of all parts for one scrape.
func (n *Node) samples() []metric.Sample {
	var out []metric.Sample
	for _, part := range []func() []metric.Sample{n.logSamples, n.quorumSamples, n.spaceSamples, n.certificateSamples, n.clusterSamples, n.serviceSamples, n.routerSamples, n.linkSamples, n.partSamples} {
		out = append(out, part()...)
	}
	return out
}

func (n *Node) logSamples() (out []metric.Sample) {
	for _, g := range []*replication.Group{n.group, n.messages} {
		out = append(out, samplesOf(g)...)
	}
	return out
}

func samplesOf(g *replication.Group) []metric.Sample {
	s := g.Status()
	log := metric.Label{Name: "log", Value: g.Name()}
	return []metric.Sample{
		metric.Gauge("muster_log_healthy", "1 if this node's log and its disk report nothing wrong.", metric.Flag(s.Reason == "" && s.Halted == ""), log),
		metric.Gauge("muster_log_first_index", "Lowest index that the log still has.", float64(s.FirstLog), log),
		metric.Gauge("muster_log_disk_bytes", "Size of the log's folder: log, state, snapshots.", float64(s.DiskBytes), log),
		metric.Gauge("muster_log_leader", "1 if this node leads the log.", metric.Flag(s.Role == "leader"), log),
		metric.Gauge("muster_log_voter", "1 if this node votes.", metric.Flag(s.Voter), log),
		metric.Gauge("muster_log_term", "Raft term.", float64(s.Term), log),
		metric.Gauge("muster_log_commit_index", "Highest index known to be committed.", float64(s.Commit), log),
		metric.Gauge("muster_log_applied_index", "Index applied by this node's machine.", float64(s.Applied), log),
		metric.Gauge("muster_log_leader_contact_seconds", "Time since the leader was heard.", s.LastContact.Seconds(), log),
		metric.Gauge("muster_log_disk_p99_seconds", "99th percentile of the last writes to the log store.", s.DiskP99.Seconds(), log),
		metric.Gauge("muster_log_snapshot_index", "Index of the newest snapshot.", float64(s.SnapshotIndex), log),
	}
}

func (n *Node) clusterSamples() []metric.Sample {
	out := []metric.Sample{
		metric.Gauge("muster_users", "Users of the cluster.", float64(user.Count(n.machine))),
		metric.Gauge("muster_cache_limit_bytes", "Memory limit of the database and presence caches (cache.size).", float64(n.cacheBytes.Load())),
		metric.Gauge("muster_presence_rows", "Available sessions of the cluster, as this node knows.", float64(n.hot.Count())),
		metric.Gauge("muster_presence_resident_bytes", "Presence stanzas kept in memory.", float64(n.hot.ResidentBytes())),
		metric.Gauge("muster_certificate_expiry_seconds", "Unix time at which the certificate expires.", float64(n.certs.Certificate().Leaf.NotAfter.Unix())),
	}
	counts := cluster.Counts(n.machine)
	for _, peer := range cluster.Nodes(n.machine) {
		label := metric.Label{Name: "peer", Value: peer.Name}
		out = append(out, metric.Gauge("muster_node_up", "1 if the control log says that the node is up.", metric.Flag(peer.Up), label),
			metric.Gauge("muster_node_users", "Users whose home the node is.", float64(counts[peer.ID]), label),
			metric.Gauge("muster_node_away_ratio", "Share of them that a failover holds with their backups.", awayRatio(peer), label))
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
	const routed, delivered = "Stanzas that looked for their recipient on this node.", "Copies given to sessions by actors of this node."
	return []metric.Sample{
		metric.Counter("muster_stanzas_routed_total", routed, float64(s.MessagesRouted), kind("message")),
		metric.Counter("muster_stanzas_routed_total", routed, float64(s.PresenceRouted), kind("presence")),
		metric.Counter("muster_stanzas_routed_total", routed, float64(s.IQsRouted), kind("iq")),
		metric.Counter("muster_stanzas_delivered_total", delivered, float64(s.MessagesDelivered), kind("message")),
		metric.Counter("muster_stanzas_delivered_total", delivered, float64(s.PresenceDelivered), kind("presence")),
		metric.Counter("muster_stanzas_delivered_total", delivered, float64(s.IQsDelivered), kind("iq")),
		metric.Counter("muster_stanzas_bounced_total", "Errors sent to senders.", float64(s.Bounced)),
		metric.Counter("muster_stanzas_ignored_total", "Stanzas that RFC 6121 says to forget.", float64(s.Ignored)),
		metric.Counter("muster_stanzas_screened_total", "Stanzas refused by blocking or policy.", float64(s.Screened)),
		metric.Counter("muster_stanzas_overloaded_total", "Stanzas refused for a full queue.", float64(s.Overloaded)),
		metric.Counter("muster_stanzas_forwarded_total", "Stanzas routed again because a home moved.", float64(s.Forwarded)),
		metric.Counter("muster_stale_frames_total", "Frames of other nodes with an outdated epoch.", float64(s.Stale)),
		metric.Counter("muster_bad_frames_total", "Frames of other nodes that made no sense.", float64(s.BadFrames)),
		metric.Counter("muster_panics_total", "Handlers that panicked and were contained.", float64(s.Panics)),
		metric.Counter("muster_link_resets_total", "Channels to other nodes that were begun anew.", float64(s.LinkResets)),
		metric.Counter("muster_presence_changes_total", "Presence changes told to features.", float64(s.RowChanges)),
		metric.Gauge("muster_sessions", "Sessions of this node.", float64(s.Sessions)),
		metric.Gauge("muster_sessions_attached", "Sessions attached to actors of this node.", float64(s.Attached)),
		metric.Gauge("muster_actors", "Active users whose home is this node.", float64(s.Actors)),
		metric.Gauge("muster_background_tasks", "Queued background tasks: takeover, presence fan-out and session expiry.", float64(s.BackgroundTasks)),
		metric.Gauge("muster_isolated", "1 while this node acts as nobody's home.", metric.Flag(n.router.Status().Isolated)),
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
		out = append(out, metric.Gauge("muster_link_connected", "1 while the node link stands.", metric.Flag(p.Connected), label),
			metric.Gauge("muster_link_queued_bytes", "Bytes sent over the node link and not acknowledged.", float64(p.Bytes), label),
			metric.Gauge("muster_link_rtt_seconds", "Round trip over the node link.", p.RTT.Seconds(), label))
	}
	return out
}

func (n *Node) serviceSamples() []metric.Sample {
	var out []metric.Sample
	for _, s := range n.runner.Report() {
		out = append(out, metric.Gauge("muster_service_started", "1 if the service is STARTED.", metric.Flag(s.State == monitor.Started), metric.Label{Name: "service", Value: s.Name}))
	}
	for _, a := range n.alarms.Active() {
		out = append(out, metric.Gauge("muster_alarm_active", "1 for each active alarm.", 1, metric.Label{Name: "alarm", Value: a.Name}, metric.Label{Name: "severity", Value: string(a.Severity)}))
	}
	raised, cleared := n.alarms.Counts()
	ready, _ := n.ready()
	return append(out, metric.Counter("muster_alarms_raised_total", "Alarms raised since the start.", float64(raised)),
		metric.Counter("muster_alarms_cleared_total", "Alarms cleared since the start.", float64(cleared)),
		metric.Gauge("muster_ready", "1 if this node serves clients.", metric.Flag(ready)),
		metric.Gauge("muster_build_info", "1, with the release as a label.", 1, metric.Label{Name: "release", Value: n.o.Release}, metric.Label{Name: "node", Value: strconv.FormatUint(uint64(n.identity.NodeID), 10)}))
}

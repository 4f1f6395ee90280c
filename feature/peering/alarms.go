package peering

import (
	"slices"
	"time"

	"muster/feature/identity/peers/state"
	"muster/fsm/restore"
	"muster/internal/phrase"
	"muster/internal/process/metric"
	"muster/monitor/health"
)

// alarmDelay is how long a failure lasts before it raises an alarm. A peer's restart or election takes less.
const alarmDelay = 30 * time.Second

var (
	alarmUnreachable = health.DeclareAlarm(health.Condition{Name: "peer-unreachable/PEER", Scope: health.Node, Severity: health.Critical,
		Title: "Peer cluster %s is unreachable", Page: "peers", Action: "peer.test peer=PEER",
		Effect: "This node has reached no node of a peer cluster for 30 seconds. The peer's users appear unavailable, and messages to them are queued.",
		Remedy: "Test the peer to see whether DNS, TCP or TLS fails. Its node names must resolve, and the cluster port must be open between all nodes of both clusters."})
	alarmCertificate = health.DeclareAlarm(health.Condition{Name: "peer-certificate/PEER", Scope: health.Node, Severity: health.Critical,
		Title: "TLS authentication with peer %s fails", Page: "peers",
		Effect: "TLS authentication with a peer cluster failed because a peering certificate is expired, not yet valid or issued by an unexpected CA.",
		Remedy: "Check the system clocks of both clusters. If the peer cluster was reinstalled, remove the peer and add it again."})
	alarmSync = health.DeclareAlarm(health.Condition{Name: "peer-sync-failed/PEER", Scope: health.Cluster, Severity: health.Warning,
		Title: "The directory sync with peer %s fails", Page: "peers", Action: "peer.sync peer=PEER",
		Effect: "The peer cluster is reachable, but synchronization of its user list has been failing for 30 seconds. Users newly added on the peer cannot be reached.",
		Remedy: "Correct the reported error, then synchronize the peer again."})
	alarmScheme = health.DeclareAlarm(health.Condition{Name: "peer-scheme/PEER", Scope: health.Cluster, Severity: health.Warning,
		Title: "Peer %s uses another IM address scheme", Page: "peers",
		Effect: "A peer's IM address scheme has changed and differs from this cluster's.",
		Remedy: "Change all clusters to the same scheme."})
	alarmDuplicates = health.DeclareAlarm(health.Condition{Name: "peer-duplicates", Scope: health.Cluster, Severity: health.Warning,
		Title: "Some users exist on more than one cluster", Passed: "No user exists on more than one cluster", Group: health.Peers, Page: "peers", Action: "peer.duplicates",
		Effect: "The same JID has an account on more than one peer cluster. Each cluster delivers messages to only one of these accounts.",
		Remedy: "List the duplicate accounts, and delete or rename all accounts but one."})

	textUnreachable = phrase.New("alarm.peer-unreachable", "peer %s is unreachable, so its users appear unavailable and messages to them are queued: %s")
	textCertificate = phrase.New("alarm.peer-certificate", "TLS authentication with peer %s failed: %s")
	textSync        = phrase.New("alarm.peer-sync-failed", "the directory sync with peer %s failed, so its new users cannot be reached: %s")
	textDuplicates  = phrase.New("alarm.peer-duplicates", "JIDs with an account on more than one cluster: %d. Only one account of each receives messages; list them with muster peer duplicates")
)

var (
	_ health.Reporter = (*Feature)(nil)
	_ metric.Source   = (*Feature)(nil)
)

// Alarms implements health.Reporter.
func (f *Feature) Alarms() (all []health.Alarm) {
	v := f.view.Load()
	if len(v.peers) == 0 || restore.Pending(f.router.State()) { // that has its own alarm
		return nil
	}
	for _, p := range v.peers {
		l := v.links[p.ID]
		up := l.up.Load() // before since, which changes first
		attempts, since := l.attempts()
		if i := slices.IndexFunc(attempts, func(a attempt) bool { return a.Certificate }); i >= 0 {
			all = append(all, alarmCertificate.Of(p.Name).Alarm(textCertificate.Text(p.Name, attempts[i].Error)))
		}
		sync, _ := f.syncStatus(p.ID)
		switch {
		case !up && len(attempts) > 0 && time.Since(since) > alarmDelay:
			all = append(all, alarmUnreachable.Of(p.Name).Alarm(textUnreachable.Text(p.Name, attempts[0].Error)))
		case up && sync.Error != "" && time.Since(sync.FailingSince) > alarmDelay && time.Since(since) > alarmDelay: // earlier failures were the link's
			all = append(all, alarmSync.Of(p.Name).Alarm(textSync.Text(p.Name, sync.Error)))
		}
		if _, outdated := f.outdated.Load(p.ID); outdated {
			all = append(all, alarmVersion.Of(p.Name).Alarm(textPeerOutdated.Text(p.Name)))
		}
		if problem := f.schemeProblem(p); problem != "" {
			all = append(all, alarmScheme.Of(p.Name).Alarm(problem))
		}
	}
	if n := state.CountDuplicates(f.router.State()); n > 0 {
		all = append(all, alarmDuplicates.Alarm(textDuplicates.Text(n)))
	}
	return all
}

// Metrics implements metric.Source.
func (f *Feature) Metrics() (all []metric.Sample) {
	v := f.view.Load()
	if len(v.peers) == 0 {
		return nil
	}
	r := f.router.State()
	for _, p := range v.peers {
		label := metric.Label{Name: "peer", Value: p.Name}
		attempts, _ := v.links[p.ID].attempts()
		connected := slices.DeleteFunc(attempts, func(a attempt) bool { return a.Stage != stageDone })
		all = append(all,
			metric.Gauge("muster_peer_nodes", "Nodes of a peer cluster.", float64(len(p.Nodes)), label),
			metric.Gauge("muster_peer_nodes_connected", "Nodes of a peer cluster that this node is connected to. 0: the peer is unreachable.", float64(len(connected)), label),
			metric.Gauge("muster_peer_users", "Users in a peer cluster's directory.", float64(state.Count(r, p.ID)), label))
		if sync, ok := f.syncStatus(p.ID); ok && !sync.Verified.IsZero() {
			all = append(all, metric.Gauge("muster_peer_sync_verified_seconds", "When the digests of a peer's directory last matched, in Unix time. Reported by the control log's leader.", float64(sync.Verified.Unix()), label))
		}
	}
	return append(all, metric.Gauge("muster_peer_duplicates", "JIDs with an account on more than one cluster.", float64(state.CountDuplicates(r))))
}

package node

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"muster/edges/xmpp"
	"muster/fsm/cluster"
	"muster/internal/network/heartbeat"
	"muster/internal/process/metric"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
)

// ready reports whether clients should be sent to this node; if not, why.
func (n *Node) ready() (bool, string) {
	v := n.readyIn(n.topology())
	return v.Ready, v.Reason
}

// readyIn returns this node's verdict without the cluster's faults.
func (n *Node) readyIn(t monitor.Topology) monitor.NodeVerdict {
	f := monitor.ReadyFacts{Node: n.identity.Name, Now: time.Now(), Stopping: n.stopping.Load(), Draining: n.drain.active.Load(), Removed: n.removed.Load(), Disk: n.diskFull(), Clock: n.wrongClock(), Services: n.runner.Report(),
		ClientService: xmpp.ServiceName, Delay: n.live.Duration(monitor.ReadyDelay), Logs: n.quorumsIn(t), Unfit: n.unfit(t), ReadyElsewhere: t.ReadyElsewhere()}
	if f.Certificate = textOf(&n.refused); f.Certificate != "" {
		f.BetterElsewhere = n.betterElsewhere(t)
	}
	ready, reason := n.readiness.Ready(f)
	return monitor.NodeVerdict{Ready: ready, Reason: reason, Unfit: cmp.Or(f.Clock, f.Unfit, f.NoCommit())}
}

// unfit says why a link, the disk or replication keeps this node from serving; "" if none does.
func (n *Node) unfit(t monitor.Topology) string {
	why := cmp.Or(n.withdrawn(), n.stalled(), n.standing.lag().why, n.slowerThanOthers(t))
	if why == "" && n.fresh.Load() && n.group.LeaderContact() < heartbeat.SilentAfter { // without a leader, health.ready_delay applies
		if peer, ok := t.Disconnected(); ok {
			return monitor.LinkDownText(n.identity.Name, peer.Name)
		}
	}
	return why
}

// Verdict is this node's health as the health pages, the CLI and the console show it.
func (n *Node) Verdict() monitor.NodeVerdict {
	t := n.topology()
	v := n.readyIn(t)
	v.Faults = n.faults(t)
	return v
}

// faults lists the cluster's faults. A removed node reports none, because no member answers it any more.
func (n *Node) faults(t monitor.Topology) []monitor.Fault {
	if n.removed.Load() {
		return nil
	}
	return t.Faults()
}

// served is the runner as operators see it.
type served struct {
	*monitor.Runner
	n *Node
}

// Verdict implements operate.Services.
func (s served) Verdict() monitor.NodeVerdict { return s.n.Verdict() }

// quorums is what this node knows of those that vote in its logs, the control log first.
func (n *Node) quorums() []monitor.Quorum { return n.quorumsIn(n.topology()) }

func (n *Node) quorumsIn(t monitor.Topology) []monitor.Quorum {
	names, replicas := map[uint32]string{}, n.health.get()
	for _, peer := range cluster.Nodes(n.machine) {
		names[peer.ID] = peer.Name
	}
	out := make([]monitor.Quorum, 0, 2)
	for i, g := range n.logs() {
		q := monitor.Quorum{Messages: i == 1, SinceLeaderContact: g.LeaderContact(), SinceCommit: g.SinceCommit(),
			Behind: n.standing.lag().Lag > monitor.CaughtUpLag, LedElsewhere: t.ReadyElsewhere()}
		var said []replication.NodeHealth
		if i < len(replicas) {
			said = replicas[i]
		}
		for _, id := range g.Voters() {
			name := names[id]
			if name == "" {
				name = fmt.Sprint("node ", id) // removed, and still with a vote
			}
			at := slices.IndexFunc(said, func(h replication.NodeHealth) bool { return h.Node == id })
			split, ok := t.Split(id)
			abstains := t.Reports[id].State.Logs[i].Abstains
			if abstains {
				name = monitor.AbstainingVoter(name)
			}
			if abstains || ok && id != n.identity.NodeID { // its vote may be missing after the next failure
				q.Missing = append(q.Missing, name)
				if q.MissingSince.IsZero() || split.Since.Before(q.MissingSince) {
					q.MissingSince = split.Since
				}
				continue
			}
			if id == n.identity.NodeID || at < 0 || said[at].Reachable { // nobody is missed before the first look
				q.Reached = append(q.Reached, name)
				continue
			}
			q.Missing = append(q.Missing, name)
			if since := said[at].Since; q.MissingSince.IsZero() || since.Before(q.MissingSince) {
				q.MissingSince = since
			}
		}
		out = append(out, q)
	}
	return out
}

func (n *Node) quorumSamples() (out []metric.Sample) {
	for i, q := range n.quorums() {
		log := metric.Label{Name: "log", Value: []string{replication.ControlLog, replication.MessageLog}[i]}
		out = append(out, metric.Gauge("muster_log_spare_voters", "Voters that can fail before the log loses quorum. Negative: quorum is lost.", float64(q.Spare()), log),
			metric.Gauge("muster_log_commit_age_seconds", "Time since this node applied a committed entry. An idle log gets a probe every 2 seconds.", q.SinceCommit.Seconds(), log))
	}
	return slices.Concat(out, n.toleranceSamples(), n.heartbeatSamples())
}

// quorumAlarms says that the cluster has no quorum, or would have none without one more node.
func (n *Node) quorumAlarms() []health.Alarm {
	if n.removed.Load() {
		return nil
	}
	all := monitor.QuorumAlarms(n.identity.Name, time.Now(), n.quorums())
	for i, a := range all {
		all[i].Reason = n.shortage.explain(a.Reason)
	}
	return all
}

package node

import (
	"time"

	"muster/cmd/internal/node/operate"
	"muster/edges/xmpp"
	"muster/fsm/cluster"
	"muster/monitor"
)

// source is the monitor's view of the node.
type source struct{ n *Node }

var _ monitor.Source = source{}

// LogFacts implements monitor.Source.
func (s source) LogFacts() []monitor.LogFacts {
	logs := []monitor.LogFacts{s.n.controlProgress.facts(s.n.machine), s.n.messageProgress.facts(s.n.messageMachine)}
	for i := range logs {
		if why := s.n.diskFull(); why != "" && logs[i].Problem == "" {
			logs[i].Problem = why
		}
	}
	return logs
}

// ClusterFacts implements monitor.Source.
func (s source) ClusterFacts() monitor.ClusterFacts {
	m, self := s.n.machine, s.n.identity.NodeID
	f := monitor.ClusterFacts{Self: s.n.identity.Name, Witness: s.n.witness(), Version: uint32(s.n.version()), PublisherTimeout: monitor.PublisherTimeout.Get(m, 0), Stopped: map[string]string{}}
	f.Version = max(f.Version, uint32(s.n.unsupportedVersion()))
	f.Outdated = s.n.outdatedMembers()
	if info, ok := cluster.Get(m); ok {
		f.Publisher = info.Publisher == self
	}
	for _, name := range cluster.StoppedServices(m, self) {
		f.Stopped[name] = "an administrator"
	}
	if s.n.removed.Load() { // its clients go on at the nodes that are members
		f.Removed = true
		f.Stopped[xmpp.ServiceName] = "the cluster, which removed this node"
	}
	if f.Removed || s.n.mesh.Isolated() { // trunks, components and remote servers must not reach it either
		for _, edge := range s.n.edges {
			f.Stopped[edge.Name()] = f.Stopped[xmpp.ServiceName]
		}
	}
	if why := s.n.odd.Load(); why != nil { // what it would show people may be wrong
		f.Stopped[xmpp.ServiceName] = "the cluster, since " + *why
	}
	if o, ok := cluster.Override(m, self); ok && time.Now().Before(o.Until) && s.n.standing.whyOutdated() == "" {
		f.OverrideUntil, f.OverrideBy = o.Until, "an administrator"
		if o.Reason != "" {
			f.OverrideBy += " (" + o.Reason + ")"
		}
	}
	if since := s.n.standing.suspended.Load(); since != nil {
		if why := s.n.outageReason(); why != "" {
			f.Withdrawn, f.WithdrawnSince = textWithdrawn.Text(why), *since
		}
	}
	f.Nodes = operate.NodeFacts(m, s.n.health.get()...)
	return f
}

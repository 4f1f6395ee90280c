package adminapi

import (
	"cmp"
	"slices"

	"muster/monitor"
)

// MaxLag is the number of log entries by which a healthy node may lag.
const MaxLag = 1000

// Snapshot is the cluster's state as one node sees it. A node's health comes from the faults in
// monitor.NodeVerdict, because polling alone cannot tell a stopped node from a broken link.
type Snapshot struct {
	Status  Status
	HA      HA
	Nodes   []Node
	Figures []Figures
}

// FiguresOf returns a node's own report; false if it did not answer.
func (s *Snapshot) FiguresOf(node string) (Figures, bool) {
	i := slices.IndexFunc(s.Figures, func(f Figures) bool { return f.Node == node })
	if i < 0 {
		return Figures{}, false
	}
	return s.Figures[i], true
}

// Replicas returns a node's state in the control log and in the message log.
func (s *Snapshot) Replicas(node uint32) (control, messages ReplicationNode) {
	find := func(all []ReplicationNode) ReplicationNode {
		if i := slices.IndexFunc(all, func(n ReplicationNode) bool { return n.ID == node }); i >= 0 {
			return all[i]
		}
		return ReplicationNode{}
	}
	if len(s.Status.Logs) > 0 {
		messages = find(s.Status.Logs[0].Nodes)
	}
	return find(s.Status.Nodes), messages
}

// FaultsOf returns the faults that involve a node.
func (s *Snapshot) FaultsOf(node string) (out []monitor.Fault) {
	for _, f := range s.Status.Faults {
		if slices.Contains(f.Nodes, node) {
			out = append(out, f)
		}
	}
	return out
}

// HasFault reports whether a fault of that kind involves a node.
func (s *Snapshot) HasFault(node, kind string) bool {
	return slices.ContainsFunc(s.FaultsOf(node), func(f monitor.Fault) bool { return f.Kind == kind })
}

// IsRunning reports whether a node's process is known to run, even if it is declared down or this node cannot reach it.
func (s *Snapshot) IsRunning(node string) bool {
	if faults := s.FaultsOf(node); len(faults) > 0 {
		return !s.HasFault(node, monitor.FaultNode)
	}
	return slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Name == node && n.Withdrawn != "" }) ||
		slices.ContainsFunc(s.Status.Nodes, func(n ReplicationNode) bool { return n.Name == node && n.Reachable })
}

// IsWithdrawn reports whether a node is running but out of service.
func (s *Snapshot) IsWithdrawn(n Node) bool { return !n.Up && s.IsRunning(n.Name) }

// WhyNotReady returns why a node is not ready for clients; "" if it is ready, is a healthy witness or did not answer.
func (s *Snapshot) WhyNotReady(node string) string {
	why := s.Status.Reason
	if node != s.Status.Node {
		f, _ := s.FiguresOf(node)
		why = f.Reason
	}
	if why == monitor.ReasonWitness {
		return ""
	}
	return why
}

// WhyOutOfService returns why a node is withdrawn or not ready; "" if neither is known.
func (s *Snapshot) WhyOutOfService(n Node) string {
	return cmp.Or(n.Withdrawn, s.WhyNotReady(n.Name))
}

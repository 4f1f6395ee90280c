package console

import (
	"cmp"
	"slices"

	"muster/edges/http/adminapi"
	"muster/monitor"
)

// The console takes a node's health from monitor.NodeVerdict. Polling alone cannot tell a stopped node from a broken link.

// faultsOf returns the faults that involve a node.
func (p *picture) faultsOf(node string) (out []monitor.Fault) {
	for _, f := range p.Status.Faults {
		if slices.Contains(f.Nodes, node) {
			out = append(out, f)
		}
	}
	return out
}

func (p *picture) hasFault(node, kind string) bool {
	return slices.ContainsFunc(p.faultsOf(node), func(f monitor.Fault) bool { return f.Kind == kind })
}

// running reports whether a node's process is known to run, even if it is declared down or this node cannot reach it.
func (p *picture) running(node string) bool {
	if faults := p.faultsOf(node); len(faults) > 0 {
		return !p.hasFault(node, monitor.FaultNode)
	}
	return slices.ContainsFunc(p.Nodes, func(n adminapi.Node) bool { return n.Name == node && n.Withdrawn != "" }) ||
		slices.ContainsFunc(p.Status.Nodes, func(n adminapi.ReplicationNode) bool { return n.Name == node && n.Reachable })
}

// withdrawn reports whether a node is running but out of service.
func (p *picture) withdrawn(n adminapi.Node) bool { return !n.Up && p.running(n.Name) }

// notReady returns why a node is not ready for clients; "" if it is ready, is a healthy witness or did not answer.
func (p *picture) notReady(node string) string {
	why := p.Status.Reason
	if node != p.Status.Node {
		f, _ := p.figures(node)
		why = f.Reason
	}
	if why == monitor.ReasonWitness {
		return ""
	}
	return why
}

// outOfService returns why a node is withdrawn or not ready; "" if neither is known.
func (p *picture) outOfService(n adminapi.Node) string {
	return cmp.Or(n.Withdrawn, p.notReady(n.Name))
}

// problemsOf lists a node's link, disk and replication faults, and any other reason that keeps it from serving.
func (p *picture) problemsOf(n adminapi.Node) (out []string) {
	for _, f := range p.faultsOf(n.Name) {
		if f.Kind != monitor.FaultNode || n.Up {
			out = append(out, f.Text)
		}
	}
	if why := p.outOfService(n); why != "" && !slices.Contains(out, why) {
		out = append(out, why)
	}
	return out
}

// faultFindings has a Troubleshooter finding for each broken link, slow disk and node that is behind.
func (q *request) faultFindings(p *picture) (all []finding) {
	say := q.texts.say
	for _, fault := range p.Status.Faults {
		node := fault.Nodes[0]
		f := finding{Level: serious, Group: "nodes", Cause: fault.Text, URL: Root + "nodes/" + node, Link: say("todo.showit", node)}
		switch fault.Kind {
		case monitor.FaultNode:
			continue // reported with the node's reachability
		case monitor.FaultLink:
			f.Title, f.Problem, f.Fix = say("alarm.link-down", node, fault.Nodes[1]), say("check.linkdownproblem"), say("check.linkdownfix")
			f.URL, f.Link = Root+"nodes", say("nav.nodes")
		case monitor.FaultDisk:
			f.Title, f.Problem, f.Fix = say("alarm.disk-slow", node), say("check.diskslowproblem"), say("check.diskfix")
		case monitor.FaultBehind:
			f.Level, f.Title, f.Problem, f.Fix = warning, say("alarm.node-behind", node), say("check.behindproblem"), say("check.lagfix")
		default:
			f.Title, f.Problem, f.Cause = fault.Kind, fault.Text, ""
		}
		all = append(all, f)
	}
	return all
}

package console

import (
	"slices"

	"muster/edges/http/adminapi"
	"muster/monitor"
	"muster/monitor/health"
)

// groupView is a redundancy group as pages draw it.
type groupView struct {
	Name      string
	HA        bool
	Protected bool
	Text      string // why it is not
	Nodes     []nodeView
}

// nodeView is a node as pages draw it.
type nodeView struct {
	adminapi.Node
	Icon  string
	State string
	Text  string // in the server's words: what is going on
	Next  string // and what to do
	HA    monitor.NodeAvailability
	place

	Running  bool     // its process is known to run, even if it is not Up
	Problems []string // faults and the reason for not serving, in the server's words
}

// Served is how many people the node serves.
func (n nodeView) Served() int { return n.Own + n.Guest }

// groupsOf returns the groups with their nodes, and how many users a full bar of all of them stands for.
func groupsOf(p *picture) (out []groupView, full int) {
	nodes := nodesOf(p)
	for _, g := range p.HA.Groups {
		v := groupView{Name: g.Group, HA: g.HA, Protected: g.Protected, Text: g.Text}
		for _, n := range nodes {
			if n.Group == g.Group {
				v.Nodes = append(v.Nodes, n)
				full = max(full, n.Served(), n.Users)
			}
		}
		out = append(out, v)
	}
	return out, ceiling(full)
}

// ceiling is a round number with some room above n.
func ceiling(n int) int { return int(round(max(float64(n)*1.25, 10))) }

func nodesOf(p *picture) []nodeView {
	var out []nodeView
	for _, n := range p.Nodes {
		v := nodeView{Node: n, Icon: "ok", place: p.Places[n.ID], Running: p.IsRunning(n.Name), Problems: p.problemsOf(n)}
		if i := slices.IndexFunc(p.HA.Nodes, func(a monitor.NodeAvailability) bool { return a.Node == n.Name }); i >= 0 {
			v.HA = p.HA.Nodes[i]
			v.State, v.Text, v.Next = string(v.HA.State), v.HA.Text, v.HA.Next
		}
		switch {
		case p.IsWithdrawn(n):
			v.Icon, v.State = "warn", "Withdrawn"
			if n.Withdrawn == "" {
				v.Text = "" // it would say that the node is down
			}
		case !n.Up:
			v.Icon = "bad"
		case len(v.Problems) > 0:
			v.Icon = "warn"
			if v.HA.State == monitor.HANormal {
				v.State = "Degraded"
				if p.WhyNotReady(n.Name) != "" {
					v.State = "Not ready"
				}
			}
		case v.HA.State == monitor.HANormal && slices.ContainsFunc(p.Status.Silent, func(s health.Silence) bool { return s.Node == n.Name }):
			v.Icon, v.State = "unknown", "Unknown"
		case v.HA.State == monitor.HANormal && slices.ContainsFunc(p.Status.Alarms, func(a health.Alarm) bool { return a.Affects(n.Name) }):
			v.Icon, v.State = "warn", "Needs attention"
		case v.HA.State == monitor.HABackupMode || v.HA.State == monitor.HATakingOver:
			v.Icon = "info"
		case v.HA.State == monitor.HANormal || v.HA.State == "":
		case v.HA.State == monitor.HAFallingBack, v.HA.State == monitor.HATakingBack:
			v.Icon = "wait"
		default:
			v.Icon = "warn"
		}
		out = append(out, v)
	}
	return out
}

package console

import (
	"slices"

	"muster/monitor"
	"muster/monitor/health"
)

// level is how much something needs a person.
type level int

// The levels, which are also what the icons are called.
const (
	well level = iota
	warning
	serious
)

// Icon is the symbol of a level.
func (l level) Icon() string { return [...]string{"ok", "warn", "bad"}[l] }

// verdict says whether people can work. Its texts stand in the section "verdict" of the texts.
type verdict struct {
	Level  level
	Title  string // a text's name
	Detail string // likewise
	Down   []string
	People int    // who cannot work
	Spare  string // what the loss of one more node would cost, in the server's words

	Withdrawn []string // nodes that are running but out of service
	Faults    []string // in the server's words; without the nodes in Down
	NotReady  []unready
	Silent    []string // nodes that do not report their alarms, although no fault explains that
}

// unready is a node that does not accept clients.
type unready struct{ Node, Reason string }

// judge looks at a picture as an administrator would. It is pure.
func judge(p *picture) verdict {
	v := verdict{Title: "well", Detail: "well", Spare: p.HA.OneMore}
	ready := 0
	for _, n := range p.Nodes {
		why := p.WhyOutOfService(n)
		switch {
		case p.IsWithdrawn(n):
			v.Withdrawn = append(v.Withdrawn, n.Name)
		case !n.Up:
			v.Down = append(v.Down, n.Name)
			continue
		case why == "" && !n.Witness:
			ready++
		}
		if why != "" && !slices.ContainsFunc(p.Status.Faults, func(f monitor.Fault) bool { return f.Text == why }) {
			v.NotReady = append(v.NotReady, unready{n.Name, why})
		}
	}
	for _, f := range p.Status.Faults {
		if f.Kind != monitor.FaultNode || !slices.Contains(v.Down, f.Nodes[0]) {
			v.Faults = append(v.Faults, f.Text)
		}
	}
	for _, s := range p.Status.Silent {
		if len(p.FaultsOf(s.Node)) == 0 && !slices.Contains(v.Down, s.Node) {
			v.Silent = append(v.Silent, s.Node)
		}
	}
	critical := slices.ContainsFunc(p.Status.Alarms, func(a health.Alarm) bool { return a.Severity == health.Critical })
	impaired := len(v.Silent)+len(p.Status.Faults)+len(v.NotReady)+len(v.Withdrawn) > 0
	lost := p.Places[0].Guest
	if p.Status.Users == 0 && !impaired && !critical { // nobody is kept from anything
		return v
	}
	unprotected := slices.ContainsFunc(p.HA.Groups, func(g monitor.GroupAvailability) bool { return !g.Protected })
	switch {
	case p.HA.Unheard != "":
		v.Level, v.Title, v.Detail = serious, "cut", "cut"
	case !p.Status.Ready && len(p.HA.Nodes) == 1:
		v.Level, v.Title, v.Detail = serious, "closed", "closed"
		v.NotReady = nil // the detail is this node's reason
	case lost > 0 && lost >= p.Status.Users:
		v.Level, v.Title, v.Detail, v.People = serious, "nobody", "lost", lost
	case lost > 0:
		v.Level, v.Title, v.Detail, v.People = serious, "some", "lost", lost
	case impaired && ready == 0:
		v.Level, v.Title, v.Detail = serious, "closed", "noneready"
	case len(v.Down) > 0:
		v.Level, v.Title, v.Detail = warning, "less", "down"
	case impaired:
		v.Level, v.Title, v.Detail = warning, "degraded", "degraded"
	case critical:
		v.Level, v.Title, v.Detail = warning, "but", "but"
	case len(p.HA.Nodes) == 1:
		v.Detail = "single"
	case unprotected:
		v.Level, v.Title, v.Detail = warning, "less", "spare"
	case len(p.Status.Alarms) > 0:
		v.Detail = "minor"
	}
	if v.Detail == "lost" && len(v.Withdrawn) > 0 {
		v.Detail = "lostwithdrawn"
	}
	return v
}

package console

import (
	"slices"
	"strings"
	"time"

	"muster/monitor"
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
}

// judge looks at a picture as an administrator would. It is pure.
func judge(p *picture) verdict {
	v := verdict{Title: "well", Detail: "well", Spare: p.HA.OneMore}
	for _, n := range p.Nodes {
		if !n.Up {
			v.Down = append(v.Down, n.Name)
		}
	}
	lost := p.Places[0].Guest
	if p.Status.Users == 0 { // nobody is kept from anything
		return v
	}
	unprotected := slices.ContainsFunc(p.HA.Groups, func(g monitor.GroupAvailability) bool { return !g.Protected })
	critical := slices.ContainsFunc(p.Status.Alarms, func(a monitor.Alarm) bool { return a.Severity == monitor.Critical })
	switch {
	case p.HA.Unheard != "":
		v.Level, v.Title, v.Detail = serious, "cut", "cut"
	case !p.Status.Ready && len(p.HA.Nodes) == 1:
		v.Level, v.Title, v.Detail = serious, "closed", "closed"
	case lost > 0 && lost >= p.Status.Users:
		v.Level, v.Title, v.Detail, v.People = serious, "nobody", "lost", lost
	case lost > 0:
		v.Level, v.Title, v.Detail, v.People = serious, "some", "lost", lost
	case len(v.Down) > 0:
		v.Level, v.Title, v.Detail = warning, "less", "down"
	case critical:
		v.Level, v.Title, v.Detail = warning, "but", "but"
	case len(p.HA.Nodes) == 1:
		v.Detail = "single"
	case unprotected:
		v.Level, v.Title, v.Detail = warning, "less", "spare"
	case len(p.Status.Alarms) > 0:
		v.Detail = "minor"
	}
	return v
}

// task is something that needs a person.
type task struct {
	Level   level
	Alarm   string   // its whole name
	Kind    string   // the text's name in the section "alarm"; "" where there is none
	Subject string   // a node, a service, an address
	On      string   // the node that says it, if that is another one
	Reason  string   // in the server's own words
	Nodes   []string // that cause it
	Since   time.Time
	Follows []task // they end with this one
	Heals   bool   // it ends by itself within minutes
}

// URL is where something can be done about a task; "" where no page helps.
func (t task) URL() string {
	switch kind := t.Kind; {
	case strings.HasPrefix(kind, "node-") || kind == "critical-service-down":
		if t.Subject != "" {
			return Root + "nodes/" + t.Subject
		}
		return Root + "nodes"
	case strings.Contains(kind, "certificate") || kind == "cluster-authority":
		return Root + "certificates"
	case strings.HasPrefix(kind, "logins-") || kind == "password-guessed":
		return Root + "logins"
	case strings.HasPrefix(kind, "service"), strings.HasPrefix(kind, "maj"), strings.HasPrefix(kind, "message-"), strings.HasPrefix(kind, "replication"), kind == "disk-space", kind == "tables-differ", kind == "installation-incomplete", kind == "gates-overridden":
		return Root + "nodes"
	}
	for _, in := range integrations {
		if len(in.alarmsOf([]monitor.Alarm{{Name: t.Alarm}})) > 0 {
			return Root + in.path()
		}
	}
	return ""
}

// tasks makes a list of what needs somebody, the worst first. What follows from a node that is down stands under it.
func tasks(alarms []monitor.Alarm, t *texts) []task {
	var all []task
	for _, a := range alarms {
		all = append(all, taskOf(a, t))
	}
	slices.SortStableFunc(all, func(a, b task) int { return int(b.Level) - int(a.Level) })
	cause := slices.IndexFunc(all, func(one task) bool { return one.Kind == "node-down" })
	if cause < 0 {
		return all
	}
	out := slices.DeleteFunc(slices.Clone(all), func(one task) bool { return follows(one, all[cause]) })
	for i := range out {
		if out[i].Alarm != all[cause].Alarm {
			continue
		}
		for _, one := range all {
			if follows(one, all[cause]) {
				out[i].Follows = append(out[i].Follows, one)
			}
		}
	}
	return out
}

func follows(t, down task) bool {
	switch t.Kind {
	case "installation-incomplete":
		return slices.Contains(t.Nodes, down.Subject)
	case "majority-at-risk", "majority-lost":
		return true
	}
	return false
}

func taskOf(a monitor.Alarm, t *texts) task {
	one := task{Alarm: a.Name, Reason: t.forConsole(a.Reason), Since: a.Since, Level: warning, Nodes: a.Nodes, Heals: a.Clearing}
	if a.Severity == monitor.Critical {
		one.Level = serious
	}
	name, on, _ := strings.Cut(a.Name, "@")
	kind, subject, _ := strings.Cut(name, "/")
	if kind == "certificate" && subject != "" { // of a single domain
		kind = "certificate-of"
	}
	if kind == "directory-away" && a.Severity == monitor.Critical {
		kind = "directory"
	}
	one.On, one.Subject = on, subject
	if _, ok := t.lines["alarm."+kind]; ok {
		one.Kind = kind
	}
	return one
}

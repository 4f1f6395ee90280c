package console

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"muster/internal/phrase"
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

	Withdrawn []string // nodes that are running but out of service
	Faults    []string // in the server's words; without the nodes in Down
	NotReady  []unready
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
	impaired := len(p.Status.Faults)+len(v.NotReady)+len(v.Withdrawn) > 0
	lost := p.Places[0].Guest
	if p.Status.Users == 0 && !impaired { // nobody is kept from anything
		return v
	}
	unprotected := slices.ContainsFunc(p.HA.Groups, func(g monitor.GroupAvailability) bool { return !g.Protected })
	critical := slices.ContainsFunc(p.Status.Alarms, func(a monitor.Alarm) bool { return a.Severity == monitor.Critical })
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

// task is something that needs a person.
type task struct {
	Level   level
	Alarm   string   // its whole name
	Kind    string   // the text's name in the section "alarm"; "" where there is none
	Subject string   // a node, a service, an address
	Peer    string   // the other end of a link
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
	case strings.HasPrefix(kind, "node-") || kind == "critical-service-down" || kind == monitor.FaultDisk || kind == monitor.FaultStall || kind == monitor.FaultClock || kind == monitor.FaultCPU:
		if t.Subject != "" {
			return Root + "nodes/" + t.Subject
		}
		return Root + "nodes"
	case strings.Contains(kind, "certificate") || kind == "cluster-authority":
		return Root + "certificates"
	case kind == "compliance-hold-unmatched":
		return complianceRoot + "/holds"
	case strings.HasPrefix(kind, "logins-") || kind == "password-guessed" || kind == "totp-locked":
		return Root + "logins"
	case strings.HasPrefix(kind, "service"), strings.HasPrefix(kind, "maj"), strings.HasPrefix(kind, "message-"), strings.HasPrefix(kind, "replication"), kind == monitor.AlarmNoCommit, kind == "disk-space", kind == "disk-forecast", kind == monitor.FaultLink, kind == "tables-differ", kind == "installation-incomplete", kind == "gates-overridden":
		return Root + "nodes"
	}
	for _, in := range integrations {
		if len(in.alarmsOf([]monitor.Alarm{{Name: t.Alarm}})) > 0 {
			return Root + in.path()
		}
	}
	return ""
}

// kindWithdrawn is the task for a node-down alarm about a node that is running.
const kindWithdrawn = "node-withdrawn"

// causeKinds are the tasks under which others are grouped. Of several possible causes, the first in this list is chosen.
var causeKinds = []string{monitor.FaultNode, monitor.FaultCPU, monitor.FaultLink, monitor.FaultStall, monitor.FaultClock, monitor.FaultDisk, monitor.FaultBehind, kindWithdrawn}

// tasks lists the alarms, the most severe first, with each consequence under its cause.
func tasks(alarms []monitor.Alarm, p *picture, t *texts) []task {
	var all []task
	for _, a := range alarms {
		one := taskOf(a, t)
		if one.Kind == monitor.FaultNode && p.IsRunning(one.Subject) {
			one.Kind, one.Reason = kindWithdrawn, t.say("todo.withdrawn")
		}
		all = append(all, one)
	}
	causes := make([]int, len(all))
	for i := range all {
		causes[i] = causeOf(all[i], all, p.Status.Node)
	}
	var out []task
	for i, root := range all {
		if causes[i] >= 0 {
			continue
		}
		for j, one := range all {
			if causes[j] != i {
				continue
			}
			if root.Kind == monitor.FaultLink && one.Kind == monitor.AlarmQuorumAtRisk {
				one.Reason = t.say("todo.quorumlink") // the alarm itself suggests starting musterd
			}
			root.Follows, root.Level = append(root.Follows, one), max(root.Level, one.Level)
		}
		out = append(out, root)
	}
	slices.SortStableFunc(out, func(a, b task) int { return int(b.Level) - int(a.Level) })
	return out
}

// causeOf returns the index of the task that causes t, or -1. A cause has no cause of its own.
func causeOf(t task, all []task, self string) int {
	for _, kind := range causeKinds {
		for i, cause := range all {
			if cause.Kind == kind && follows(t, cause, self) && causeOf(cause, all, self) < 0 {
				return i
			}
		}
	}
	return -1
}

// follows reports whether t is a consequence of cause. self is the node whose alarms they are.
func follows(t, cause task, self string) bool {
	running, raisedOn := cause.Kind != monitor.FaultNode, cmp.Or(t.On, self)
	switch t.Kind {
	case monitor.AlarmIncomplete:
		return slices.ContainsFunc(t.Nodes, cause.names)
	case monitor.AlarmQuorumLost: // without quorum no node is declared down, so the other alarms show only part of the cause
		return false
	case monitor.AlarmQuorumAtRisk:
		return !running || cause.Kind == monitor.FaultLink && cause.names(raisedOn)
	case monitor.AlarmWaiting:
		return running && cause.names(raisedOn)
	case kindWithdrawn:
		return running && cause.Kind != kindWithdrawn && cause.names(t.Subject)
	case monitor.FaultLink, monitor.FaultBehind:
		return cause.Kind == monitor.FaultCPU && t.names(cause.Subject)
	case "node-failed-over", "critical-service-down", "session-replication":
		return running && cause.names(t.Subject)
	}
	return false
}

// names reports whether the task is about a node.
func (t task) names(node string) bool { return node != "" && (t.Subject == node || t.Peer == node) }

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
	if kind == monitor.FaultLink {
		subject, one.Peer, _ = strings.Cut(subject, "+")
	}
	if kind == monitor.FaultNode && slices.ContainsFunc(phrase.Find(a.Reason), func(p phrase.Phrase) bool { return p.Key == "alarm.node-down.withdrawn" }) {
		kind = kindWithdrawn
	}
	one.On, one.Subject = on, subject
	if _, ok := t.lines["alarm."+kind]; ok {
		one.Kind = kind
	}
	return one
}

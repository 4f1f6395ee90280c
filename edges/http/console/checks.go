package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/operation"
	"muster/monitor"
)

// Bounds of what the troubleshooter calls well.
const (
	slowDisk     = 100.0 // milliseconds, 99th percentile of writes
	slowLink     = 80.0  // milliseconds between two nodes
	behindMost   = 1000  // entries
	checkedUsers = 10    // names that a finding lists
)

// finding is the outcome of one check.
type finding struct {
	Level               level
	Group               string // a text's name in the section "check"
	Title               string
	Problem, Cause, Fix string
	URL, Link           string // where it can be mended
}

type checksPage struct {
	At      time.Time
	Took    time.Duration
	Bad     []finding
	Groups  []checkGroup
	Failed  int
	Warned  int
	Passed  int
	Records []record
}

// checkGroup is what passed of a group.
type checkGroup struct {
	Name   string
	Passed []string
}

// record is a line of a DNS zone.
type record struct{ Record string }

func showChecks(q *request) error {
	start := time.Now()
	q.c.watch.renew()
	p := q.c.watch.now(q.Context(), askTime)
	if p == nil {
		return q.Context().Err()
	}
	page := checksPage{At: p.At}
	for _, f := range q.findings(p) {
		switch f.Level {
		case serious:
			page.Failed++
		case warning:
			page.Warned++
		default:
			page.Passed++
			i := slices.IndexFunc(page.Groups, func(g checkGroup) bool { return g.Name == f.Group })
			if i < 0 {
				i, page.Groups = len(page.Groups), append(page.Groups, checkGroup{Name: f.Group})
			}
			page.Groups[i].Passed = append(page.Groups[i].Passed, f.Title)
			continue
		}
		page.Bad = append(page.Bad, f)
	}
	slices.SortStableFunc(page.Bad, func(a, b finding) int { return int(b.Level) - int(a.Level) })
	page.Records, page.Took = q.records(), time.Since(start)
	return q.page("checks", page)
}

func (q *request) findings(p *picture) []finding {
	say := q.texts.say
	all := q.faultFindings(p)
	check := func(group string, ok bool, l level, f finding) {
		good, bad, _ := strings.Cut(f.Title, " | ")
		if f.Group, f.Title = group, cmp.Or(bad, good); ok {
			l, f.Title = well, good
		}
		f.Level = l
		all = append(all, f)
	}
	for _, r := range rowsOf(p) {
		url, link := Root+"nodes/"+r.Name, say("todo.showit", r.Name)
		if !r.Running {
			check("nodes", false, serious, finding{Title: q.texts.both("check.unreached", r.Name), Problem: say("check.unreachedproblem"), Cause: r.Control.Reason, Fix: say("todo.nodedown", r.Name), URL: url, Link: link})
			continue
		}
		switch why := p.outOfService(r.Node); {
		case !r.Up:
			check("nodes", false, serious, finding{Title: say("alarm.node-withdrawn", r.Name), Problem: say("check.withdrawnproblem"), Cause: why, Fix: say("todo.withdrawn"), URL: url, Link: link})
		case why != "" || r.Figures != nil && !r.Witness:
			check("nodes", why == "", serious, finding{Title: q.texts.both("check.ready", r.Name), Problem: say("check.readyproblem"), Cause: why, Fix: say("check.readyfix"), URL: url, Link: link})
		}
		if !r.Control.Reachable {
			continue // running, so a fault explains it
		}
		check("nodes", true, serious, finding{Title: q.texts.both("check.reached", r.Name)})
		lag := max(r.Control.Lag, r.Messages.Lag)
		if !p.hasFault(r.Name, monitor.FaultBehind) {
			check("nodes", lag <= behindMost, warning, finding{Title: q.texts.both("check.lag", r.Name, int(lag)), Problem: say("check.lagproblem"), Cause: say("check.lagcause"), Fix: say("check.lagfix"), URL: url, Link: link})
		}
		disk := max(r.Control.DiskP99MS, r.Messages.DiskP99MS)
		if !p.hasFault(r.Name, monitor.FaultDisk) {
			check("nodes", disk < slowDisk, warning, finding{Title: q.texts.both("check.disk", r.Name, fmt.Sprintf("%.0f ms", disk)), Problem: say("check.diskproblem"), Cause: say("check.diskcause"), Fix: say("check.diskfix"), URL: url, Link: link})
		}
		ping := max(r.Control.PingMS, r.Messages.PingMS)
		check("nodes", ping < slowLink, warning, finding{Title: q.texts.both("check.link", r.Name, fmt.Sprintf("%.1f ms", ping)), Problem: say("check.linkproblem"), Cause: say("check.linkcause"), Fix: say("check.linkfix"), URL: url, Link: link})
		if r.Figures == nil {
			continue
		}
		if r.Name != q.c.o.Node && !r.Figures.Clock.IsZero() {
			all = append(all, q.clockFinding(r))
		}
		for _, s := range r.Figures.Services {
			if s.Reason == monitor.ReasonWitness {
				continue
			}
			check("services", s.State == string(monitor.Started), serious, finding{Title: q.texts.both("check.service", s.Name, r.Name), Problem: say("check.serviceproblem"), Cause: s.Reason, Fix: say("check.servicefix"), URL: url, Link: link})
		}
		free := int64(q.setting("disk.reserve")) << 20
		check("services", r.Figures.FreeBytes > free, serious, finding{Title: q.texts.both("check.free", r.Name, (&view{}).Size(r.Figures.FreeBytes)), Problem: say("check.freeproblem"), Cause: say("check.freecause"), Fix: say("check.freefix"), URL: Root + "settings?search=archive.max", Link: "archive.max_age"})
	}
	for _, l := range p.Status.Logs {
		if len(l.Differ) == 0 && len(unreachableNodes(p)) > 0 {
			continue // not verified; those nodes have findings of their own
		}
		check("data", len(l.Differ) == 0, serious, finding{Title: q.texts.both("check.equal", q.texts.word("log", l.Log)), Problem: strings.Join(l.Differ, ", "), Cause: say("check.equalcause"), Fix: say("check.equalfix"), URL: Root + "nodes", Link: say("nav.nodes")})
	}
	for _, g := range p.HA.Groups {
		if g.HA {
			cause, fix := say("check.sparecause"), say("check.sparefix")
			if slices.ContainsFunc(p.Nodes, p.withdrawn) {
				cause, fix = say("check.sparewithdrawn"), say("check.sparewithdrawnfix")
			}
			check("data", g.Protected, warning, finding{Title: q.texts.both("check.spare", g.Group), Problem: g.Text, Cause: cause, Fix: fix, URL: Root + "nodes", Link: say("nav.nodes")})
		}
	}
	for _, c := range p.Status.Certs {
		name := q.texts.word("cert", c.For)
		days := int(c.NotAfter.Sub(q.c.now()) / (24 * time.Hour))
		check("certificates", c.Problem == "", warning, finding{Title: q.texts.both("check.certificate", name, q.texts.count("system.days", days)), Problem: c.Problem, Cause: say("check.certificatecause", c.File), Fix: say("check.certificatefix"), URL: Root + "certificates", Link: say("nav.certificates")})
	}
	return slices.Concat(all, q.siteFindings(p), q.networkFindings(p), q.fileFindings(), q.wallFindings(), q.restoreFindings(), q.complianceFindings(p), q.userFindings(), q.jabberFindings(), q.peerFindings(), q.integrationFindings(p.Status.Alarms))
}

// userFindings looks at every account.
func (q *request) userFindings() []finding {
	say := q.texts.say
	var homeless, locked, shared []string
	mail := map[string]string{}
	user.Scan(q.c.o.State, "", "", func(u user.User) bool {
		if a, ok := cluster.AssignmentOf(q.c.o.State, u.Name); !ok || a.Home == 0 {
			homeless = append(homeless, u.Name)
		}
		if !u.HasPassword() && q.setDirectory() == "" {
			locked = append(locked, u.Name)
		}
		if address := strings.ToLower(u.Email); address != "" {
			if other := mail[address]; other != "" {
				shared = append(shared, other+" + "+u.Name)
			}
			mail[address] = u.Name
		}
		return true
	})
	one := func(name string, l level, who []string) finding {
		good, bad, _ := strings.Cut(say("check."+name), " | ")
		f := finding{Group: "users", Title: good, Level: well}
		if len(who) > 0 {
			f.Title = bad
			f.Level, f.Problem, f.Cause, f.Fix = l, q.texts.count("check."+name+"problem", len(who)), (&view{q: q}).Few(who, checkedUsers), say("check."+name+"fix")
			if !q.may(operation.HelpDesk) { // names are for those who look after people
				f.Cause = ""
				return f
			}
			f.URL, f.Link = Root+"users?search="+strings.Fields(who[0])[0], say("nav.users")
		}
		return f
	}
	return []finding{one("homes", serious, homeless), one("passwords", warning, locked), one("mails", warning, shared)}
}

func (q *request) setDirectory() string {
	value, _, _ := config.Effective(q.c.o.State, "directory.servers", 0)
	return value
}

// records are the DNS records that muster domain list --dns prints.
func (q *request) records() []record {
	var out struct{ Records []record }
	_ = q.call("federation.dns", nil, &out) // the checks are useful without them
	return out.Records
}

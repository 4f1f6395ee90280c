package console

import (
	"fmt"
	nethttp "net/http"
	"slices"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/admin/activityapi"
	"muster/internal/operation"
	"muster/monitor/health"
)

type overviewPage struct {
	*picture
	Verdict  verdict
	Tasks    []task
	Pending  []checklistItem
	Need     int // tasks that do not end by themselves
	Day      []column
	Broken   bool
	From     time.Time
	Groups   []groupView
	Full     int // users that a full bar stands for
	Charts   []chart
	Systems  []system
	Users    int
	Sessions int
	Activity *activityapi.Activity
}

// system is a line about something that the cluster needs or is connected with.
type system struct {
	Name, Note, Icon, Text string
	URL                    string
}

// start shows a role's first page.
func start(q *request) error {
	if q.role == operation.HelpDesk {
		return q.page("finduser", judge(q.picture()))
	}
	return overview(q)
}

func overview(q *request) error {
	p := q.picture()
	now := q.c.now()
	page := overviewPage{picture: p, Verdict: judge(p), Tasks: tasks(p.Status.Alarms, p, q.texts), Users: p.Status.Users, Sessions: p.Status.Sessions}
	for _, t := range page.Tasks {
		if !t.Heals {
			page.Need++
		}
	}

	incidents, from := q.alarmHistory()
	page.Day, page.Broken = day(append(incidents, ongoingOutages(p.Status.Alarms)...), from, now)
	page.From = from
	if yesterday := now.Add(-24 * time.Hour).Truncate(time.Hour).Add(time.Hour); !from.IsZero() && from.Before(yesterday) {
		page.From = yesterday
	}

	page.Groups, page.Full = groupsOf(p)
	page.Charts, page.Systems = charts(q.c.watch.since(chartSpan), now), q.systems(p)
	pending, line := q.pendingItems()
	page.Pending, page.Systems = pending, append(page.Systems, line)
	page.Activity = q.activity()
	hideUnknownLag(page.Charts, p)
	return q.page("overview", page)
}

// picture returns how the cluster is now.
func (q *request) picture() *picture {
	if p := q.c.watch.now(q.Context(), patience); p != nil {
		return p
	}
	return &picture{At: q.c.now()} // the browser went away
}

func charts(samples []sample, now time.Time) []chart {
	whole := func(v float64) string { return number(int(v + .5)) }
	fine := func(v float64) string {
		if v < 10 {
			return fmt.Sprintf("%.1f ms", v)
		}
		return whole(v) + " ms"
	}
	all := []chart{
		plot("online", "", samples, now, 10, whole, func(s sample) float64 { return float64(s.Online) }),
		plot("messages", "chart.minute", samples, now, 10, whole, func(s sample) float64 { return s.Messages }),
		plot("disk", "", samples, now, 5, fine, func(s sample) float64 { return s.Disk }),
		plot("lag", "chart.behind", samples, now, 10, whole, func(s sample) float64 { return float64(s.Lag) }),
	}
	if n := len(samples); n > 0 {
		all[3].Warn = samples[n-1].Lag > 1000
	}
	return all
}

// systems are what else an administrator wants to know to be well.
func (q *request) systems(p *picture) []system {
	say := q.texts.say
	copies := q.replicas(p)
	changes := system{Name: "changes", Icon: "ok", Text: say("system.majority"), URL: Root + "nodes"}
	if p.HA.Unheard != "" {
		changes.Icon, changes.Text = "bad", say("system.nomajority")
	}
	out := []system{changes, copies}

	certificates := slices.Clone(p.Status.Certs)
	for _, f := range p.Figures {
		certificates = append(certificates, f.Certificates...)
	}
	if len(certificates) > 0 {
		soonest := slices.MinFunc(certificates, func(a, b adminapi.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		c := system{Name: "certificates", Icon: "ok", Text: q.texts.count("system.days", int(soonest.NotAfter.Sub(q.c.now())/(24*time.Hour))), URL: Root + "certificates"}
		if slices.ContainsFunc(certificates, func(c adminapi.Certificate) bool { return c.Problem != "" }) {
			c.Icon, c.Text = "warn", say("system.look")
		}
		out = append(out, c)
	}
	for _, c := range connections {
		out = append(out, q.connection(c, p.Status.Alarms))
	}
	out = append(out, q.peerSystems()...)
	releases := map[string]bool{}
	for _, n := range p.Status.Nodes {
		releases[n.Version] = true
	}
	release := system{Name: "release", Icon: "ok", Text: p.Status.Version, URL: Root + "nodes"}
	if len(releases) > 1 {
		release.Icon, release.Text = "warn", say("system.mixed")
	}
	return append(out, release)
}

// connection is a line of the overview for an integration.
type connection struct{ name, integration string }

var connections = []connection{{"directory", "ldap"}, {"callmanager", "cucm"}, {"phones", "sip"}, {"calendar", "calendars"}, {"federation", "federation"}}

func (q *request) connection(c connection, alarms []health.Alarm) system {
	in := integrations[slices.IndexFunc(integrations, func(in integration) bool { return in.name == c.integration })]
	line := system{Name: c.name, Icon: "off", Text: q.texts.say("system.none"), URL: Root + in.path()}
	switch {
	case len(in.alarmsOf(alarms)) > 0:
		line.Icon, line.Text = "warn", q.texts.say("system.look")
	case q.configured(in):
		line.Icon, line.Text = "ok", q.texts.say("system.used")
	}
	return line
}

func chooseLanguage(q *request) error {
	if languages()[q.PostFormValue("lang")] != nil {
		nethttp.SetCookie(q.w, &nethttp.Cookie{Name: "lang", Value: q.PostFormValue("lang"), Path: Root, MaxAge: 365 * 24 * 3600, Secure: true, HttpOnly: true, SameSite: nethttp.SameSiteLaxMode})
	}
	return q.leave(inside(q.PostFormValue("next")))
}

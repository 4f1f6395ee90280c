package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/node"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/feature/operations/notify"
	"muster/fsm/cluster"
	"muster/internal/operation"
	"muster/internal/testutil/slow"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication/pki"
)

// join adds a node to the rig's cluster, and returns a rig with the same actors for it.
func (r *accessRig) join(name string) *accessRig {
	token, err := pki.ParseToken(r.must("node.token", object{"For": time.Hour})["token"].(string))
	r.check(err)
	c := nodetest.Config(r.t, name, nodetest.Domain, r.ca)
	c.Edges = nil
	r.check((&nodetest.Host{Config: c}).Join(r.config.ClusterAdvertise, token))

	other := *r
	other.node = nodetest.StartReady(r.t, node.Open, node.Options{Config: c, Logger: nodetest.Logger(), Features: modules.Features(""), Edges: modules.Edges()})
	other.x, other.config = other.node.Router().Executor(), c
	return &other
}

func (r *accessRig) cli(args ...string) string {
	out, errs, _ := r.shell().run(args...)
	return out + errs
}

func (r *accessRig) get(path string) string {
	req, err := http.NewRequest(http.MethodGet, "https://"+r.node.HTTPS()+path, nil)
	r.check(err)
	req.Header.Set("Authorization", "Bearer "+r.actors[0].token)
	_, body := r.verdictOf(r.https.RoundTrip(req))
	return body
}

func (r *accessRig) page(path string) string {
	_, page := r.verdictOf(r.browse(r.actors[0], "GET "+path))
	return page
}

// alarmView is an interface. It must show the alarms that it selects, each with the text that shows returns.
type alarmView struct {
	name    string
	read    func(*accessRig) string
	selects func(health.Condition) bool
	shows   func(health.Condition) string
}

const testSubject = "of-the-test" // no node raises or clears an alarm with this subject

func reasonOf(c health.Condition) string { return "Raised by the test as " + c.Kind() + "!" }

func titleOf(c health.Condition) string { return c.Result(false).Title }

// nameOnOthers is the name that n3's alarm has on the other nodes.
func nameOnOthers(c health.Condition) string {
	if c.Scope == health.Node {
		return c.ID() + "@n3"
	}
	return c.ID()
}

// alarmViews returns the interfaces, with those that the declarations name.
func alarmViews(conditions []health.Condition) []alarmView {
	every := func(health.Condition) bool { return true }
	checked := func(c health.Condition) bool { return c.Name != monitor.AlarmFailedOver.Name } // the check reads the state instead
	hardening := func(c health.Condition) bool { return c.Hardening }
	cli := func(args ...string) func(*accessRig) string {
		return func(r *accessRig) string { return r.cli(args...) }
	}
	get := func(path string) func(*accessRig) string { return func(r *accessRig) string { return r.get(path) } }
	page := func(path string) func(*accessRig) string { return func(r *accessRig) string { return r.page(path) } }
	command := func(c health.Condition) string { return remedyCommand(c.ActionOn("n3"), "") }
	hasAction := func(c health.Condition) bool { return c.Action != "" }

	views := []alarmView{
		{"muster alarms", cli("alarms"), every, nameOnOthers},
		{"muster status", cli("status"), every, reasonOf},
		{"muster check", cli("check"), checked, reasonOf},
		{"muster check --hardening", cli("check", "--hardening"), hardening, reasonOf},
		{"muster status integration", cli("status", "integration"), func(c health.Condition) bool { return c.System != "" }, nameOnOthers},
		{"the commands of muster alarms", cli("alarms"), hasAction, func(c health.Condition) string { return nameOnOthers(c) + ", run: " + command(c) }},
		{"/api/alarms", func(r *accessRig) string { return fmt.Sprint(r.alarms().Active) }, every, reasonOf},
		{"/api/status", get("/api/status"), every, reasonOf},
		{"/api/check", get("/api/check"), checked, reasonOf},
		{"/health/replication", get("/health/replication"), every, nameOnOthers},
		{"/metrics", get("/metrics"), func(c health.Condition) bool { return c.Scope == health.Cluster || c.Separate }, nameOnOthers},
		{"the overview", page(""), every, titleOf},
		{"the alarms page", page("alarms"), every, reasonOf},
		{"the troubleshooter", page("checks"), checked, reasonOf},
		{"the hardening page", page("hardening"), hardening, reasonOf},
		{"the node's page", page("nodes/n3"), func(c health.Condition) bool { return c.Scope == health.Node }, titleOf},
	}

	pages := map[string]bool{}
	for _, c := range conditions {
		pages[c.Page] = strings.HasPrefix(c.Page, "integrations/")
	}
	for _, path := range slices.Sorted(maps.Keys(pages)) {
		if pages[path] {
			views = append(views, alarmView{path, page(path), func(c health.Condition) bool { return c.Page == path }, reasonOf})
		}
	}
	return views
}

func (r *accessRig) alarms() (got adminapi.Alarms) {
	r.check(json.Unmarshal([]byte(r.get("/api/alarms")), &got))
	return got
}

// notifications returns the last event that is queued for the alarm destinations, with its nodes, by Condition.ID.
func (r *accessRig) notifications() map[string]string {
	out, err := r.try("alarm.history", object{"limit": 1000})
	r.check(err)
	var history notify.History
	r.check(json.Unmarshal(out, &history))

	last := map[string]string{}
	for _, e := range slices.Backward(history.Events) {
		last[health.Lookup(e.Alarm).ID()] = e.Event + " " + strings.Join(e.Nodes, " ")
	}
	return last
}

// TestEveryConditionOnEveryInterface raises all declared alarms on n3, finds each on the other nodes, and then its end.
func TestEveryConditionOnEveryInterface(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, func(t *testing.T) {
		n1 := newAccessRig(t)
		n2, n3 := n1.join("n2"), n1.join("n3")
		n1.set("notify.after", "0s")
		n1.set("notify.maintenance_time", "0s") // for the nodes that have just joined

		var conditions []health.Condition
		for _, c := range declaredAlarms() {
			conditions = append(conditions, c.Of(testSubject))
		}
		if len(conditions) < 150 {
			t.Fatalf("only %d alarms are declared", len(conditions))
		}

		expect := func(active bool, state string) {
			time.Sleep(20 * time.Second) // the leader records 50 notifications every 2 seconds
			notified := n2.notifications()
			for _, c := range conditions {
				if got := notified[c.ID()]; got != state+" n3" {
					t.Errorf("the last notification of %s is %q, want %q from n3", c.ID(), got, state)
				}
			}
			for _, view := range alarmViews(conditions) {
				for _, r := range []*accessRig{n1, n2} {
					shown := view.read(r)
					shown, _, _ = strings.Cut(shown, `id="past"`) // the history on the alarms page
					for _, c := range conditions {
						if view.selects(c) && strings.Contains(shown, view.shows(c)) != active {
							t.Errorf("%s on %s: the presence of %q is not %v", view.name, r.config.Name, view.shows(c), active)
						}
					}
				}
			}
		}

		for _, c := range conditions {
			n3.node.Alarms().Raise(c.AlarmSince(time.Now().Add(-time.Hour), reasonOf(c)))
		}
		expect(true, "raised")
		for _, c := range conditions {
			n3.node.Alarms().Clear(c.ID())
		}
		expect(false, "cleared")
	})
}

// TestConditionsLeadSomewhere checks what the declarations name: checklist items, pages, buttons and commands.
func TestConditionsLeadSomewhere(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		r := newAccessRig(t)
		for _, c := range declaredAlarms() {
			c = c.Of("n1")
			r.node.Alarms().Raise(c.Alarm(reasonOf(c)))
			result := health.Alarm{Name: c.ID(), On: []string{"n1"}}.Result()
			if status, _ := r.console(result.Page, nil); status == http.StatusNotFound && !strings.HasPrefix(result.Page, "do/") {
				t.Errorf("%s: there is no page %s", c.Name, result.Page)
			}
			if c.Checklist != "" && !strings.Contains(r.cli("checklist"), reasonOf(c)) {
				t.Errorf("%s does not reopen the checklist's item %s", c.Name, c.Checklist)
			}
			if c.Action != "" {
				r.wantAction(c)
			}
			r.node.Alarms().Clear(c.ID())
		}
	})
}

func (r *accessRig) wantAction(c health.Condition) {
	a := c.ActionOn("n1")
	o, err := r.x.Lookup(a.Operation)
	r.check(err)

	input := url.Values{}
	for name, value := range a.Input {
		input.Set(name, value)
		if !slices.ContainsFunc(o.Fields(), func(f operation.Field) bool { return f.Name == name }) {
			r.t.Errorf("%s: %s has no field %s", c.Name, o.Name, name)
		}
	}
	link := strings.TrimSuffix("do/"+o.Name+"?"+input.Encode(), "?")
	if !strings.Contains(r.page("alarms"), `href="/console/`+link+`"`) {
		r.t.Errorf("%s: the alarms page has no button for %s", c.Name, link)
	}
	if o.Changes && !strings.Contains(r.page(link), `<form method="post"`) {
		r.t.Errorf("%s: %s has no form", c.Name, link)
	}

	if strings.HasSuffix(c.Name, "/CHANNEL") {
		a = c.Of("mail").ActionOn("n1")
	}
	command := remedyCommand(a, "n1")
	if _, cmd, _ := parse(strings.Fields(command)[1:], generatedCommands(), io.Discard, io.Discard); cmd == nil {
		r.t.Errorf("%s: %s is no command", c.Name, command)
	}
}

func TestActionRunsOnTheAffectedNode(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		n1 := newAccessRig(t)
		n2 := n1.join("n2")
		n1.set("notify.webhook", nodetest.HTTPServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).URL)

		n2.node.Alarms().Raise(health.Lookup("notify-failed/webhook").Alarm("raised by the test"))
		const link = "do/alarm.test?channel=webhook&run_on=n2"
		n1.await("the button", func() bool { return strings.Contains(n1.page("alarms"), link+`">Send a test alarm on n2`) })

		post := func(a *actor, link string) (verdict, string) {
			return n1.verdictOf(a.browser.PostForm("https://"+n1.node.HTTPS()+"/console/"+link, nil))
		}
		if _, page := post(n1.actors[0], link); !strings.Contains(page, "was sent from n2") {
			t.Errorf("the test did not run on n2: %s", page)
		}
		if e := n1.lastEntry(); e.Operation != "alarm.test" || e.Actor != n1.actors[0].jid {
			t.Errorf("the last audit entry is %+v", e)
		}

		for _, a := range n1.actors[1:] {
			if got, _ := post(a, link); got != forbidden {
				t.Errorf("%q: the action %s", a.role, got)
			}
		}
		if got, page := post(n1.actors[0], "do/checklist.dismiss?item=voters&run_on=n2"); got == succeeded {
			t.Errorf("an operation that is no action ran on n2: %s", page)
		}
	})
}

func TestSilentNodeIsNeverHealthy(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		n1 := newAccessRig(t)
		_, n3 := n1.join("n2"), n1.join("n3")
		lost := health.Lookup("backup-repository-missing")
		n3.node.Alarms().Raise(lost.Alarm("the mount is gone"))
		n1.await("the alarm", func() bool { return strings.Contains(n1.cli("alarms"), "the mount is gone") })
		if page := n1.page("nodes"); !strings.Contains(page, "Needs attention") {
			t.Errorf("n3 looks normal: %s", page)
		}

		n3.node.Kill()
		n1.await("the failover", func() bool {
			n, _ := cluster.NodeByName(n1.node.State(), "n3")
			return !n.Up
		})
		time.Sleep(10 * time.Second)

		got := n1.alarms()
		i := slices.IndexFunc(got.Active, func(a health.Alarm) bool { return a.Is(lost) })
		if i < 0 || got.Active[i].LastHeard.IsZero() || len(got.Silent) != 1 || got.Silent[0].Node != "n3" {
			t.Errorf("got %+v", got)
		}
		contains(t, n1.cli("alarms"), "last reported at", "n3 has not answered since")
		contains(t, n1.cli("check"), "(alarm backup-repository-missing, last reported by n3")
		contains(t, n1.cli("checklist"), "the mount is gone")
		contains(t, n1.get("/health/replication"), `"last_heard"`, `"silent"`)
		contains(t, n1.page("alarms"), "Its node is silent", "n3 does not answer")
		contains(t, n1.get("/health/ready"), "ok")
	})
}

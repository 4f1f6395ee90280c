package console

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/edges/http/adminapi"
	"muster/monitor"
	"muster/monitor/health"
)

// cluster of two nodes that is well, and changes to it.
func seen(change ...func(*picture)) *picture {
	p := &picture{Places: map[uint32]place{1: {Own: 10}, 2: {Own: 10}}, Nodes: []adminapi.Node{{ID: 1, Name: "a", Up: true}, {ID: 2, Name: "b", Up: true}}}
	p.Status.Users, p.Status.Ready = 20, true
	p.HA.Nodes = []monitor.NodeAvailability{{Node: "a", State: monitor.HANormal}, {Node: "b", State: monitor.HANormal}}
	p.HA.Groups = []monitor.GroupAvailability{{Group: "g", HA: true, Protected: true}}
	for _, fn := range change {
		fn(p)
	}
	return p
}

func TestJudge(t *testing.T) {
	down := func(p *picture) { p.Nodes[1].Up, p.HA.Groups[0].Protected = false, false }
	for _, tt := range []struct {
		name   string
		change func(*picture)
		level  level
		title  string
		people int
	}{
		{"all is well", func(*picture) {}, well, "well", 0},
		{"a node is down, and its backup serves its users", func(p *picture) { down(p); p.Places = map[uint32]place{1: {Own: 10, Guest: 10}, 2: {Away: 10}} }, warning, "less", 0},
		{"a node is down, and its users have no service", func(p *picture) { down(p); p.Places = map[uint32]place{0: {Guest: 10}, 1: {Own: 10}, 2: {Away: 10}} }, serious, "some", 10},
		{"nobody serves anybody", func(p *picture) { down(p); p.Places = map[uint32]place{0: {Guest: 20}} }, serious, "nobody", 20},
		{"this node is partitioned from the cluster", func(p *picture) { p.HA.Unheard = "no contact" }, serious, "cut", 0},
		{"something critical", func(p *picture) { p.Status.Alarms = []health.Alarm{{Severity: health.Critical}} }, warning, "but", 0},
		{"something small", func(p *picture) { p.Status.Alarms = []health.Alarm{{Severity: health.Warning}} }, well, "well", 0},
		{"something critical without users", func(p *picture) { p.Status.Users, p.Status.Alarms = 0, []health.Alarm{{Severity: health.Critical}} }, warning, "but", 0},
		{"a silent node", func(p *picture) { p.Status.Silent = []health.Silence{{Node: "b"}} }, warning, "degraded", 0},
		{"a broken link", func(p *picture) {
			p.Status.Faults = []monitor.Fault{{Kind: monitor.FaultLink, Nodes: []string{"a", "b"}}}
		}, warning, "degraded", 0},
		{"another node is not ready", func(p *picture) { p.Figures = []adminapi.Figures{{Node: "b", Reason: "disk full"}} }, warning, "degraded", 0},
		{"no node is ready", func(p *picture) {
			p.Figures = []adminapi.Figures{{Node: "a", Reason: "disk full"}, {Node: "b", Reason: "disk full"}}
		}, serious, "closed", 0},
		{"a healthy witness", func(p *picture) {
			p.Nodes[1].Witness, p.Figures = true, []adminapi.Figures{{Node: "b", Reason: monitor.ReasonWitness}}
		}, well, "well", 0},
		{"a withdrawn node", func(p *picture) { down(p); p.Nodes[1].Withdrawn = "catching up" }, warning, "degraded", 0},
		{"nobody is there yet", func(p *picture) { p.Status.Users, p.Status.Ready = 0, false }, well, "well", 0},
	} {
		v := judge(seen(tt.change))
		if v.Level != tt.level || v.Title != tt.title || v.People != tt.people {
			t.Errorf("%s: %+v", tt.name, v)
		}
		for _, key := range []string{"verdict." + v.Title, "detail." + v.Detail} {
			if languages()["en"].lines[key] == "" && key != "detail.cut" { // the server says that one
				t.Errorf("%s: there is no text %s", tt.name, key)
			}
		}
	}
}

// TestTasks: what a node that is down brings with it stands below it.
func TestTasks(t *testing.T) {
	all := tasks([]health.Alarm{
		{Name: "installation-incomplete", Severity: health.Warning, Nodes: []string{"b"}},
		{Name: "disk-space@a", Severity: health.Warning, On: []string{"a"}},
		{Name: "node-down/b", Severity: health.Critical},
		{Name: "something-new", Severity: health.Warning},
	}, seen(), languages()["en"])
	if len(all) != 3 || all[0].Subject != "b" || len(all[0].Follows) != 1 || all[1].On[0] != "a" || all[2].Title != "something-new" {
		t.Errorf("%+v", all)
	}
}

func TestFaultsAreCauses(t *testing.T) {
	for _, tc := range []struct {
		name, alarms string
		running      bool // b, which is declared down
		want         string
	}{
		{"link", "node-down/b majority-at-risk services-waiting link-down/a+b", true, "link-down/a+b nodes: node-down/b majority-at-risk services-waiting"},
		{"link elsewhere", "node-down/b services-waiting link-down/b+c", true, "services-waiting nodes/a:; link-down/b+c nodes: node-down/b"},
		{"behind", "node-down/b services-waiting@b node-behind/b", true, "node-behind/b nodes/b: node-down/b services-waiting@b"},
		{"disk", "critical-service-down/b node-failed-over/b disk-slow/b", true, "disk-slow/b nodes/b: critical-service-down/b node-failed-over/b"},
		{"lost quorum is no detail", "majority-lost node-down/b", false, "majority-lost nodes:; node-down/b nodes/b:"},
		{"a stopped node is its own cause", "link-down/a+c node-down/b majority-at-risk", false, "link-down/a+c nodes:; node-down/b nodes/b: majority-at-risk"},
	} {
		p := seen(func(p *picture) { p.Status.Node, p.Nodes[1].Up = "a", false })
		p.Status.Nodes = []adminapi.ReplicationNode{{Name: "b", Reachable: tc.running}}
		var alarms []health.Alarm
		for name := range strings.FieldsSeq(tc.alarms) {
			_, node, _ := strings.Cut(name, "@")
			alarms = append(alarms, health.Alarm{Name: name, On: []string{cmp.Or(node, "a")}})
		}
		var got []string
		for _, root := range tasks(alarms, p, languages()["en"]) {
			line := root.Alarm + " " + strings.TrimPrefix(root.URL(), Root) + ":"
			for _, one := range root.Follows {
				line += " " + one.Alarm
			}
			got = append(got, line)
		}
		if got := strings.Join(got, "; "); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestChart(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	samples := []sample{{At: now.Add(-time.Hour), Online: 0}, {At: now.Add(-30 * time.Minute), Online: 80}, {At: now, Online: 40}}
	c := charts(samples, now)[0]
	if c.Line != "M0.0,72.0 150.0,0.0 300.0,36.0" || c.Top != "80" || c.Now != "40" || !strings.HasPrefix(c.Area, c.Line) {
		t.Errorf("%+v", c)
	}
	if !charts(nil, now)[0].Empty {
		t.Error("a line is drawn of nothing")
	}
}

func TestDay(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 10, 0, 0, time.UTC)
	past := func(name string, severity health.Status, ago time.Duration) incident {
		return incident{health.Alarm{Name: name, Severity: severity, Since: now.Add(-ago)}, now.Add(40*time.Second - ago)}
	}
	incidents := []incident{
		past("node-down/n2", health.Critical, time.Hour),
		past("certificate", health.Warning, 5*time.Minute),
		past(monitor.AlarmQuorumLost.Name, health.Critical, 30*time.Hour),
	}

	for want, all := range map[string][]incident{
		"unseen ok warn ok ok false": incidents,
		"unseen ok warn bad ok true": append(incidents, past(monitor.AlarmQuorumLost.Name, health.Critical, 20*time.Minute)),
	} {
		columns, broken := day(all, now.Add(-90*time.Minute), now)
		var got string
		for _, c := range columns[halfHours-5:] {
			got += c.Class + " "
		}
		if got += fmt.Sprint(broken); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRound(t *testing.T) {
	for v, want := range map[float64]float64{1: 1, 9: 10, 11: 20, 60: 80, 81: 100, 230: 250, .3: .5} {
		if got := round(v); got < want*.999 || got > want*1.001 {
			t.Errorf("%v becomes %v, not %v", v, got, want)
		}
	}
}

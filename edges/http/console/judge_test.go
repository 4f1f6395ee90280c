package console

import (
	"strings"
	"testing"
	"time"

	"muster/edges/http/adminapi"
	"muster/monitor"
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
		{"something critical", func(p *picture) { p.Status.Alarms = []monitor.Alarm{{Severity: monitor.Critical}} }, warning, "but", 0},
		{"something small", func(p *picture) { p.Status.Alarms = []monitor.Alarm{{Severity: monitor.Warning}} }, well, "well", 0},
		{"nobody is there yet", func(p *picture) { p.Status.Users, p.Status.Ready = 0, false }, well, "well", 0},
	} {
		v := judge(seen(tt.change))
		if v.Level != tt.level || v.Title != tt.title || v.People != tt.people {
			t.Errorf("%s: %+v", tt.name, v)
		}
		for _, key := range []string{"verdict." + v.Title, "detail." + v.Detail} {
			if languages["en"].lines[key] == "" && key != "detail.cut" { // the server says that one
				t.Errorf("%s: there is no text %s", tt.name, key)
			}
		}
	}
}

// TestTasks: what a node that is down brings with it stands below it.
func TestTasks(t *testing.T) {
	all := tasks([]monitor.Alarm{
		{Name: "installation-incomplete", Severity: monitor.Warning, Nodes: []string{"b"}},
		{Name: "disk-space@a", Severity: monitor.Warning},
		{Name: "node-down/b", Severity: monitor.Critical},
		{Name: "something-new", Severity: monitor.Warning},
	}, languages["en"])
	if len(all) != 3 || all[0].Subject != "b" || len(all[0].Follows) != 1 || all[1].On != "a" || all[2].Kind != "" {
		t.Errorf("%+v", all)
	}
}

func TestChart(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	samples := []sample{{At: now.Add(-time.Hour), Online: 0}, {At: now.Add(-30 * time.Minute), Online: 80}, {At: now, Online: 40, Level: serious}}
	c := charts(samples, now)[0]
	if c.Line != "M0.0,72.0 150.0,0.0 300.0,36.0" || c.Top != "80" || c.Now != "40" || !strings.HasPrefix(c.Area, c.Line) {
		t.Errorf("%+v", c)
	}
	columns, broken := day(samples, now)
	if len(columns) != halfHours || columns[halfHours-1].Class != "bad" || columns[halfHours-2].Class != "ok" || columns[0].Class != "unseen" || broken != time.Minute {
		t.Errorf("%+v, %s", columns[halfHours-3:], broken)
	}
	if !charts(nil, now)[0].Empty {
		t.Error("a line is drawn of nothing")
	}
}

func TestRound(t *testing.T) {
	for v, want := range map[float64]float64{1: 1, 9: 10, 11: 20, 60: 80, 81: 100, 230: 250, .3: .5} {
		if got := round(v); got < want*.999 || got > want*1.001 {
			t.Errorf("%v becomes %v, not %v", v, got, want)
		}
	}
}

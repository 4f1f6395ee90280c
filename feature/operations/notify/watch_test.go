package notify

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/feature/operations/notify/state"
	"muster/monitor/health"
)

// TestChanges: what lasts is noted once, what is over is noted when that lasts, and who is silent takes nothing back.
func TestChanges(t *testing.T) {
	w := &watch{came: map[string]time.Time{}, went: map[string]time.Time{}}
	open := map[string]state.Alarm{}
	warning, critical := state.Alarm{Name: "a", Severity: "warning", Nodes: []string{"n1"}}, state.Alarm{Name: "a", Severity: "critical", Nodes: []string{"n1"}}
	for i, step := range []struct {
		at     int // seconds
		all    []state.Alarm
		silent []string
		want   string
	}{
		{0, []state.Alarm{warning}, nil, ""},
		{5, nil, nil, ""}, // it came and went
		{10, []state.Alarm{warning}, nil, ""},
		{20, []state.Alarm{warning}, nil, "+a warning"},
		{30, []state.Alarm{warning}, nil, ""},
		{31, []state.Alarm{critical}, nil, ""},
		{41, []state.Alarm{critical}, nil, "+a critical"},
		{42, []state.Alarm{warning}, nil, ""},
		{60, nil, []string{"n1"}, ""}, // n1 does not answer
		{80, nil, []string{"n1"}, ""},
		{90, nil, nil, ""},
		{95, []state.Alarm{warning}, nil, ""}, // it was over for too short a time
		{100, nil, nil, ""},
		{110, nil, nil, "-a"},
		{120, []state.Alarm{warning}, nil, ""},
		{130, []state.Alarm{warning}, nil, "+a warning"},
		{140, nil, []string{"n1"}, ""},
		{150, nil, nil, ""}, // n1 has restarted, and has yet to find the fault
		{209, nil, nil, ""},
		{210, nil, nil, "-a"},
		{220, nil, nil, ""},
	} {
		came, went := w.changes(time.Unix(int64(step.at), 0), 10*time.Second, open, step.all, step.silent)
		got := ""
		for _, a := range came {
			got += "+" + a.Name + " " + a.Severity
			open[a.Name] = a
		}
		for _, name := range went {
			got += "-" + name
			delete(open, name)
		}
		if got != step.want {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}

// TestMerge: what several nodes see is one alarm, at its highest severity.
func TestMerge(t *testing.T) {
	text := ""
	for _, a := range merge(map[string][]health.Alarm{
		"n1": {{Name: "certificate@n2", Severity: health.Warning, Reason: "old"}, {Name: "node-down/n3", Severity: health.Warning, Reason: "gone"}},
		"n2": {{Name: "certificate@n2", Severity: health.Warning, Reason: "old"}, {Name: "node-down/n3", Severity: health.Critical, Reason: "down"}},
	}) {
		text += fmt.Sprintf("%s %s %s %v; ", a.Name, a.Severity, a.Reason, a.Nodes)
	}
	if want := "certificate@n2 warning old [n1 n2]; node-down/n3 critical down [n1 n2]; "; text != want {
		t.Errorf("got  %s\nwant %s", text, want)
	}
}

func TestNotificationNames(t *testing.T) {
	own := []health.Alarm{{Name: "certificate", Reason: "old"}, {Name: "services-waiting", Reason: "late"}, {Name: "node-down/n3", Reason: "gone"}}
	var got []string
	for _, a := range named(health.Statement{Node: "n2", Active: own}) {
		got = append(got, a.Name+" "+a.Reason)
	}
	if want := []string{"certificate@n2 on n2: old", "services-waiting late", "node-down/n3 gone"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOwnAlarmOutlastsItsNode(t *testing.T) {
	w := &watch{came: map[string]time.Time{}, went: map[string]time.Time{}}
	open := map[string]state.Alarm{"certificate@n2": {Name: "certificate@n2", Nodes: []string{"n1", "n2", "n3"}}}
	if _, went := w.changes(time.Now(), 0, open, nil, []string{"n2"}); went != nil {
		t.Errorf("cleared %v", went)
	}
}

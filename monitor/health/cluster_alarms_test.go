package health

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

var (
	testDisk = DeclareAlarm(Condition{Name: "test-disk", Scope: Node, Severity: Critical,
		Title: "The disk is full", Effect: "Writes fail.", Remedy: "Free space.", Action: "disk.test"})
	testJob = DeclareAlarm(Condition{Name: "test-job/JOB", Scope: Cluster, Severity: Warning, Escalates: true,
		Title: "Job %s fails", Effect: "Work is late.", Remedy: "Read the error.", Action: "job.list job=JOB"})
	threeNodes = map[string]bool{"a": true, "b": true, "c": true}
)

func alarmsOn(node string) *Alarms { return NewAlarms(node, slog.New(slog.DiscardHandler)) }

func says(node string, alarms ...Alarm) Statement { return Statement{Node: node, Active: alarms} }

// wantView compares a line for each alarm and silent node.
func wantView(t *testing.T, s *Alarms, want ...string) {
	t.Helper()
	var got []string
	for _, a := range s.Active() {
		line := fmt.Sprint(a.Name, " ", a.Severity, " ", a.On)
		if !a.LastHeard.IsZero() {
			line += " stale"
		}
		if a.Action != nil {
			line += " run on " + a.Action.Node
		}
		got = append(got, strings.TrimSpace(line))
	}
	for _, silence := range s.Silent() {
		got = append(got, silence.Node+" silent")
	}
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestScopes(t *testing.T) {
	s, job := alarmsOn("a"), testJob.Of("sync").Alarm("")
	s.Raise(testDisk.Alarm(""))
	s.Hear(threeNodes, []Statement{s.Own(), says("b", testDisk.Alarm(""), job), says("c")})
	wantView(t, s, "test-disk critical [a] run on a", "test-disk@b critical [b] run on b", "test-job/sync warning [b] run on b")

	s.Clear(testDisk.ID())
	s.Hear(threeNodes, []Statement{says("b", job), says("c", job.CriticalIf(true))})
	wantView(t, s, "test-job/sync critical [b c] run on")
}

func TestSilentNode(t *testing.T) {
	s := alarmsOn("a")
	s.Hear(threeNodes, nil)
	wantView(t, s, "b silent", "c silent")

	s.Hear(threeNodes, []Statement{says("b", testDisk.Alarm(""), testJob.Of("sync").Alarm("")), says("c")})
	s.Hear(threeNodes, []Statement{says("c")})
	wantView(t, s, "test-disk@b critical [b] stale", "test-job/sync warning [b] stale", "b silent")

	bDown := map[string]bool{"a": true, "b": false, "c": true}
	s.Hear(bDown, []Statement{says("c")})
	wantView(t, s, "test-disk@b critical [b] stale", "b silent")

	restarted := alarmsOn("c")
	restarted.Hear(bDown, []Statement{s.Own()})
	wantView(t, restarted, "test-disk@b critical [b] stale", "b silent")

	restarted.Hear(threeNodes, []Statement{s.Own(), says("b")}) // a still relays the old statement
	wantView(t, restarted)

	s.Hear(map[string]bool{"a": true, "c": true}, []Statement{says("c")})
	wantView(t, s)
}

func TestAlarmsOfOtherReleases(t *testing.T) {
	s := alarmsOn("a")
	s.Hear(threeNodes, []Statement{says("b", Alarm{Name: "test-disk@c"}), says("c", Alarm{Name: "new-kind/x", Severity: Warning})})
	wantView(t, s, "new-kind/x@c warning [c]")
}

func TestSetClearsOnlyItsOwn(t *testing.T) {
	s := alarmsOn("a")
	s.Raise(testDisk.Alarm(""))
	s.Set([]Alarm{testJob.Of("x").Alarm("1"), testJob.Of("y").Alarm("2")})
	s.Set([]Alarm{testJob.Of("y").Alarm("3")})
	if got := s.Active(); len(got) != 2 || got[1].Reason != "3" {
		t.Errorf("got %+v, want the disk's alarm and y with its new reason", got)
	}

	s.Set(nil)
	wantView(t, s, "test-disk critical [a] run on a")
	if raised, cleared := s.Counts(); raised != 3 || cleared != 2 {
		t.Errorf("%d raised and %d cleared, want 3 and 2", raised, cleared)
	}
}

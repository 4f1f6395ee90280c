package main

import (
	"fmt"
	"strings"
	"testing"

	"muster/cmd/internal/node/operate/operatetest"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

func lacks(t *testing.T, text string, unwanted ...string) {
	t.Helper()
	for _, one := range unwanted {
		if strings.Contains(text, one) {
			t.Errorf("%q must not be in:\n%s", one, text)
		}
	}
}

// upgradedShell returns a cluster of version 6 whose nodes all run this release.
func upgradedShell(t *testing.T) *shell {
	w := operatetest.NewAt(t, 6)
	s := &shell{t: t, w: w, data: w.Serve(t)}
	lacks(t, s.must("upgrade", "status"), "cluster-version", "account.deleted_retention") // node2 cannot run them yet
	s.fails(fault.NotFound, "upgrade all nodes first", "recommendation", "apply", fmt.Sprint("cluster-version-", log.NewestVersion))

	w.Rig.Must(cluster.StartEntry(2, "1.0", log.NewestVersion))
	return s
}

func TestRecommendationsFinishAnUpgrade(t *testing.T) {
	s, raise := upgradedShell(t), fmt.Sprint("cluster-version-", log.NewestVersion)
	status := s.must("upgrade", "status")
	contains(t, status, "the upgrade is not finished", raise, "security fixes", "account.deleted_retention: change from 0s to 30d")
	lacks(t, status, "no upgrade is in progress")
	contains(t, s.must("upgrade", "status", "--json"), `"nodes"`, `"requires": "`+raise)

	s.fails(fault.NotAcceptable, "apply "+raise+" too", "recommendation", "apply", "presence.auto_approve", "search.rate")
	s.fails(fault.NotFound, "nothing was changed", "recommendation", "apply", raise, "archive.max_age")
	s.fails(fault.BadRequest, "--all", "recommendation", "apply")
	if after := s.must("upgrade", "status"); after != status {
		t.Fatalf("a refused request changed something:\n%s", after)
	}

	for range 2 { // a retry succeeds
		s.must("recommendation", "apply", "search.rate", raise)
	}
	s.fails(fault.NotFound, "not among", "recommendation", "dismiss", "search.rate")
	s.must("recommendation", "dismiss", "presence.auto_approve", "backup.deduplicate")
	s.must("recommendation", "restore", "backup.deduplicate")
	s.must("recommendation", "apply", "--all")
	for _, d := range config.All() {
		want := d.Default
		if d.Name == "backup.deduplicate" { // recommended, although new clusters have it off
			want = "true"
		}
		if got, _, _ := config.Effective(s.w.Rig.M, d.Name, 0); d.Advice() != nil && got != want {
			t.Errorf("%s is %s, want %s", d.Name, got, want)
		}
	}

	status = s.must("upgrade", "status")
	contains(t, status, "no upgrade is in progress")
	lacks(t, status, "not finished", "Benefit", "presence.auto_approve")
	contains(t, s.must("recommendation"), "Dismissed recommendations: presence.auto_approve")
}

func TestRecommendationsForEmployees(t *testing.T) {
	s := upgradedShell(t)
	value := func(name string) string {
		got, _, _ := config.Effective(s.w.Rig.M, name, 0)
		return got
	}
	lacks(t, s.must("upgrade", "status"), "presence.auto_approve", "presence.end_times", "--all")
	s.fails(fault.NotAcceptable, "cluster-version", "recommendation", "employees", "--apply")

	s.must("recommendation", "apply", "--all")
	if value("presence.auto_approve") != "true" || value("presence.end_times") != "false" || value("push.web") != "false" {
		t.Error("apply --all has another scope")
	}

	contains(t, s.must("recommendation", "employees"), "presence.end_times", "get no end times")
	s.must("recommendation", "dismiss", "push.web")
	s.must("recommendation", "employees", "--apply")
	for name, want := range map[string]string{"presence.end_times": "true", "presence.away_when_lost": "true", "presence.meeting_alone": "true", "push.web": "false"} {
		if got := value(name); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
}

func TestRecommendationsRespectDecisions(t *testing.T) {
	s := upgradedShell(t)
	s.must("cluster", "version", "raise")
	for _, c := range []struct {
		setting, value string
		node           uint32
		ends           string
	}{
		{"search.rate", "0", 0, "search.rate"},
		{"backup.keep", "90", 2, "backup.retention"},
		{"backup.full_days", "7", 0, "backup.retention"},
		{"files.address", "https://files.example.test", 0, "files.node_urls"},
	} {
		contains(t, s.must("recommendation"), c.ends)
		s.w.Rig.Must(config.SetEntry(c.setting, c.value, c.node))
		lacks(t, s.must("recommendation"), c.ends)
		s.fails(fault.NotFound, "not among", "recommendation", "apply", c.ends)
		s.w.Rig.Must(config.ResetEntry(c.setting, c.node))
	}
}

func TestRecommendationsReplaceSecondDefaults(t *testing.T) {
	for _, d := range config.All() {
		if d.UpgradedDefault() != "" && (d.Since != 7 || d.Advice() == nil) {
			t.Errorf("%s: give it one default and use Recommend instead of OnUpgrade", d.Name)
		}
	}
}

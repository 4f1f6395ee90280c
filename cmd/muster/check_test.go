package main

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/internal/operation"
	"muster/monitor/health"
	"muster/replication"
)

func TestCheckExitStatuses(t *testing.T) { nodetest.Run(t, testCheckExitStatuses) }

func testCheckExitStatuses(t *testing.T) {
	s := newShell(t)
	s.w.Services = nil
	for i, name := range []string{"node1", "node2"} {
		id := uint32(i + 1)
		s.w.Health = append(s.w.Health, replication.NodeHealth{Node: id, Name: name, Reachable: true, Version: "1.0",
			Status: replication.Status{Node: id, Role: "follower", Voter: true, Voters: []uint32{1, 2}, Leader: 1, Commit: 40, Applied: 40}})
	}
	s.w.Messages.Nodes, s.w.Figures = s.w.Health, []adminapi.Figures{{Node: "node2"}}
	expect := func(status int, begins string, args ...string) {
		t.Helper()
		if out, errs, got := s.run(append([]string{"check"}, args...)...); got != status || !strings.HasPrefix(out, begins) {
			t.Errorf("status %d, want %d and %q: %s%s", got, status, begins, out, errs)
		}
	}
	expect(3, "UNKNOWN: node2 did not report its status")
	s.w.NodeAlarms = map[string][]health.Alarm{"node2": nil}
	expect(1, "WARNING: The cluster has two nodes")
	s.must("group", "put", "group-1", "node1", "node2", "--no-ha")
	expect(0, "OK: ")
	s.w.NodeAlarms["node2"] = []health.Alarm{{Name: "backup-failed", Severity: health.Warning}}
	expect(1, "WARNING: Backup failed (alarm backup-failed on node2)")
	s.w.Health[1].Reachable = false
	expect(2, "CRITICAL: node2 is not responding")
	expect(2, "{", "--json")
	expect(3, "", "--no-such-flag")
	s.data = t.TempDir()
	expect(3, "UNKNOWN: no node answers")
}

func TestCheckPassesOnSingleNode(t *testing.T) { nodetest.Run(t, testCheckPassesOnSingleNode) }

func testCheckPassesOnSingleNode(t *testing.T) {
	r := newAccessRig(t)
	var out bytes.Buffer
	defer func() { t.Log(&out) }()
	// These results measure the host that runs the test.
	ignored := func(name string) bool {
		return slices.Contains([]string{"disk-latency", "disk-space"}, name)
	}
	passes := func() bool {
		var report health.Report
		out.Reset()
		run(t.Context(), []string{"--data", r.config.Data, "check", "--json"}, nil, &out, new(bytes.Buffer))
		r.check(json.Unmarshal(out.Bytes(), &report))
		return !slices.ContainsFunc(report.Results, func(one health.Result) bool {
			return one.Status.Bad() && !ignored(one.Name) && !slices.ContainsFunc(one.Alarms, ignored)
		})
	}
	r.shell().must("checklist", "dismiss", "backups")
	r.await("the checks to pass", passes)
	if !strings.Contains(out.String(), "single-node installation has no failover") {
		t.Error("the lack of failover is not listed")
	}
	r.node.Alarms().Raise(health.Alarm{Name: "backup-failed.test", Severity: health.Warning, Reason: "raised by the test"})
	if passes() {
		t.Error("success while an alarm is active")
	}
}

func TestCheckNamesUsersByRole(t *testing.T) { nodetest.Run(t, testCheckNamesUsersByRole) }

func testCheckNamesUsersByRole(t *testing.T) {
	r := newAccessRig(t)
	r.must("user.create", object{"body": []object{{"jid": "twin1@x.test", "password": testSecret, "email": "twin@example.com"},
		{"jid": "twin2@x.test", "password": testSecret, "email": "twin@example.com"}}})
	o, err := r.x.Lookup("system.check")
	r.check(err)

	for _, a := range r.actors {
		_, answer := r.viaREST(a, o, accessCase{})
		if want := (operation.Caller{Role: a.role}).May(operation.HelpDesk); strings.Contains(answer, "twin2@x.test") != want {
			t.Errorf("%q: user names must be shown only to roles that may list users", a.role)
		}
	}
}

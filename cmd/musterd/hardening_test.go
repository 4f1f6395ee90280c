package main

import (
	"net/http"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/monitor/health"
)

func TestHardeningCoversEveryNode(t *testing.T) { nodetest.Run(t, testHardeningCoversEveryNode) }

func testHardeningCoversEveryNode(t *testing.T) {
	r := newRig(t, 3)
	r.voters()
	expect := func(rule, want string) {
		t.Helper()
		var report health.Report
		r.call(0, http.MethodGet, "/check/hardening", nil, &report)
		var got []string
		for _, one := range report.Results {
			if one.Name == rule {
				got = append(got, one.Subject+" "+string(one.Status))
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %q", rule, got, want)
		}
	}
	set := func(value, node string) {
		r.call(0, http.MethodPut, "/settings/hardening.attest_firewall", adminapi.SettingChange{Value: value, Node: node}, nil)
	}
	set("for all nodes", "")
	set("for one node", "n3")
	expect("hardening-firewall", "n1 unknown, n2 unknown, n3 attested")
	nodetest.Stop(t, r.nodes[2])
	expect("hardening-firewall", "n1 unknown, n2 unknown")
	expect("hardening-reported", "n3 unknown")
}

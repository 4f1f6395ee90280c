package main

import (
	"strings"
	"testing"

	"muster/monitor/health"
)

func TestCheckSummaryMentionsOpenItems(t *testing.T) {
	var out strings.Builder
	new(checkCmd).print(&app{out: &out}, health.Report{Status: health.OK, Checklist: []health.Item{{State: "open"}}})

	first, _, _ := strings.Cut(out.String(), "\n")
	contains(t, first, "OK: ", "open items")
}

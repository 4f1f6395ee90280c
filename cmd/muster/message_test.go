package main

import (
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/model/tracing"
)

// TestTraceFindsNothing: what there is not is named: a user's messages, or the one with that id.
func TestTraceFindsNothing(t *testing.T) { nodetest.Run(t, testTraceFindsNothing) }

func testTraceFindsNothing(t *testing.T) {
	s := newShell(t)
	contains(t, s.must("message", "trace", "alice@example.test"), "alice@example.test has sent and received no one-to-one messages since ", "--since", "not traced: messages in MUC rooms")
	contains(t, s.must("message", "trace", "alice@example.test", "--at", "2026-01-02T15:04"),
		"sent and received no one-to-one messages from "+clock(time.Date(2026, 1, 2, 14, 49, 0, 0, time.Local))+" to 2026-01-02 15:19:00")
	contains(t, s.must("message", "trace", "m-1"), "no such message")
}

// TestTraceOfBouncedMessage: a bounced message leaves the queue like a delivered one, and is not called delivered.
func TestTraceOfBouncedMessage(t *testing.T) {
	got := way(&tracing.Trace{Kept: true, Steps: []tracing.TraceStep{{What: "accepted", Number: 1}, {What: "refused", Number: 1}, {What: "confirmed", Number: 1}}})
	if !strings.Contains(got, "bounced:") || strings.Contains(got, "delivered:") || strings.Contains(got, "confirmed") {
		t.Error(got)
	}
}

func TestTraceClaimsDeliveryOnlyOnEvidence(t *testing.T) {
	for steps, want := range map[string]string{
		"accepted,confirmed":            "no longer queued:", // how earlier releases report a discarded message
		"accepted,delivered":            "no longer queued:",
		"left to the archive,confirmed": "left to the archive:",
		"delivered,confirmed":           "delivered:",
	} {
		trace := tracing.Trace{Kept: true}
		for what := range strings.SplitSeq(steps, ",") {
			trace.Steps = append(trace.Steps, tracing.TraceStep{What: what, Number: 1})
		}
		contains(t, way(&trace), want)
	}
	lacks(t, way(&tracing.Trace{Kept: true, Remote: true, Steps: []tracing.TraceStep{{What: "accepted"}}}), "forwarded")
}

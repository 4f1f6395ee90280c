package server

import (
	"context"

	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.Declare(health.Condition{Name: "policy", Title: "Compliance server", Severity: health.Critical,
	Effect: "If no compliance server answers, events are rejected or pass unchecked (policy.on_failure)."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	servers := serversOf(f.r.Live())
	if len(servers) == 0 {
		return nil
	}
	test := func(ctx context.Context, _ *operation.None) (*operation.TestReport, error) {
		report := &operation.TestReport{}
		for _, s := range f.probe(ctx, servers) {
			report.Add(operation.Step{Server: s.Domain, OK: s.OK, Result: s.Result})
		}
		return report, nil
	}
	return []health.Check{health.Test(connectionCheck, operation.Reader, "", test, operation.None{})}
}

package cucm

import (
	"maps"
	"slices"
	"strings"

	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.Declare(health.Condition{Name: "cucm", Title: "Unified CM (CUCM)", Severity: health.Critical,
	Effect: "Changes in CUCM are not synchronized from a server that fails the test."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if f.cm == nil || strings.Join(slices.Collect(maps.Values(f.cm.All())), "") == "" {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, operation.HelpDesk, "", f.preflight, operation.None{})}
}

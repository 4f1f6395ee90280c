package cucm

import (
	"maps"
	"slices"
	"strings"

	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.DeclareConnection(health.Connection{Name: "cucm", Title: "Unified CM (CUCM)", Severity: health.Critical, Role: operation.HelpDesk,
	Effect: "Changes in CUCM are not synchronized from a server that fails the test."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if f.cm == nil || strings.Join(slices.Collect(maps.Values(f.cm.All())), "") == "" {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, "", f.preflight, operation.None{})}
}

package postgres

import (
	"muster/internal/operation"
	checks "muster/monitor/health"
)

var connectionCheck = checks.Declare(checks.Condition{Name: "postgresql", Title: "PostgreSQL archive", Severity: checks.Critical,
	Effect: "Messages are not exported, and old history is unavailable. In blocking mode, users cannot send messages."})

// Checks implements health.Checker.
func (f *Feature) Checks() []checks.Check {
	if !f.configured() {
		return nil
	}
	return []checks.Check{checks.Test(connectionCheck, operation.HelpDesk, "", f.test, operation.None{})}
}

package journal

import (
	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.Declare(health.Condition{Name: "journal", Title: "Journaling", Severity: health.Critical,
	Effect: "The archiving service gets no conversations, and their records do not expire."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if !f.configured() {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, operation.HelpDesk, "", f.test, operation.None{})}
}

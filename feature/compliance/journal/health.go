package journal

import (
	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.DeclareConnection(health.Connection{Name: "journal", Title: "Journaling", Severity: health.Critical, Role: operation.HelpDesk,
	Effect: "The archiving service gets no conversations, and their records do not expire."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if !f.configured() {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, "", f.test, operation.None{})}
}

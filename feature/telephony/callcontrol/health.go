package callcontrol

import (
	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.Declare(health.Condition{Name: "callcontrol", Title: "Remote call control", Severity: health.Critical,
	Effect: "Users may be unable to place or control calls."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if !f.router.Live().Bool(setEnabled) {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, operation.HelpDesk, "", f.test, operation.None{})}
}

package sso

import (
	"muster/feature/identity/sso/state"
	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.Declare(health.Condition{Name: "sso", Title: "Single sign-on", Severity: health.Critical,
	Effect: "Users may be unable to log in through the identity provider."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if state.Config(f.router.State()).Provider == nil && f.router.Live().String(setIssuer) == "" {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, operation.Reader, "", f.check, operation.None{})}
}

package sipfederation

import (
	"muster/internal/operation"
	"muster/internal/sip/sipdomain"
	"muster/monitor/health"
)

var connectionCheck = health.Declare(health.Condition{Name: "sip-federation", Title: "SIP federation", Severity: health.Critical,
	Effect: "Contacts in the affected domain appear offline, and messages to them are queued."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	if set, _ := sipdomain.Parse(settingsOf(f.r.Live())); len(set.Domains) == 0 {
		return nil
	}
	return []health.Check{health.Test(connectionCheck, operation.Reader, "", f.testDomains, TestInput{})}
}

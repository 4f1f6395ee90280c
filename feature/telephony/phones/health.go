package phones

import (
	"context"

	"muster/feature/identity/dialplan"
	"muster/internal/operation"
	"muster/monitor/health"
)

var connectionCheck = health.Declare(health.Condition{Name: "sip", Title: "SIP trunks and gateways", Severity: health.Critical,
	Effect: "Phone presence and line state may be missing."})

var ruleNumbers = health.Declare(health.Condition{Name: "line-numbers", Group: health.Integrations, Severity: health.Warning,
	Passed: "Every line has a unique number", Title: "Users with an ambiguous extension: %d, such as %s",
	Effect: "The extension exists in several CUCM partitions or clusters, so it cannot be used for line state, SIP messages or call control.",
	Remedy: "Add a rule for each partition to sip.dial_rules."})

// Checks implements health.Checker.
func (f *Feature) Checks() (all []health.Check) {
	if health.Configured(f.router.State(), f.router.Node(), "sip.trunks", "sip.trunk_names", "sip.gateways") {
		all = append(all, health.Test(connectionCheck, operation.HelpDesk, "", f.testPeers, operation.None{}))
	}
	if len(all) > 0 || health.Configured(f.router.State(), f.router.Node(), "callcontrol.trunks", "softphone.trunks") {
		all = append(all, health.Check{Name: ruleNumbers.Name, Run: f.checkNumbers})
	}
	return all
}

func (f *Feature) checkNumbers(context.Context) ([]health.Result, error) {
	users, example := dialplan.Of(f.router.State()).Unreachable()
	return []health.Result{ruleNumbers.Result(users == 0, users, example)}, nil
}

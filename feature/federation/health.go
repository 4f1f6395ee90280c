package federation

import (
	"context"
	"muster/internal/operation"
	"muster/monitor/health"
	"slices"
	"strings"
)

// maxTested is the number of partners that a health check tests.
const maxTested = 10

var (
	partnerCheck = health.Declare(health.Condition{Name: "federation", Title: "XMPP federation (%s)", Severity: health.Warning,
		Effect: "Messages to this domain are queued and not delivered."})
	ruleUntested = health.Declare(health.Condition{Name: "federation-untested", Group: health.Integrations, Severity: health.Skipped,
		Title: "XMPP federation: %d further partners were not tested"})
	ruleComponent = health.Declare(health.Condition{Name: "component", Group: health.Integrations, Severity: health.Warning, Page: "integrations/components",
		Passed: "The external component %s is connected", Title: "The external component %s is not connected", Effect: "The component is unavailable to users."})
)

// Checks implements health.Checker.
func (f *Feature) Checks() (all []health.Check) {
	all = append(all, health.Check{Name: ruleNodeRecords.Name, Run: f.checkRecords})

	live := f.r.Live()
	if live.String(componentDomains) != "" {
		all = append(all, health.Check{Name: "components", Run: f.checkComponents})
	}
	if live.String(policy) == closed {
		return all
	}
	domains := slices.DeleteFunc(strings.Fields(live.String(partners)), func(d string) bool { return strings.Contains(d, "*") })
	for _, d := range domains[:min(len(domains), maxTested)] {
		all = append(all, health.Test(partnerCheck, operation.Reader, d, f.testDomain, Domain{Domain: d}))
	}
	if more := len(domains) - maxTested; more > 0 {
		all = append(all, health.Check{Name: ruleUntested.Name, Run: func(context.Context) ([]health.Result, error) {
			return []health.Result{ruleUntested.Result(false, more)}, nil
		}})
	}
	return all
}

func (f *Feature) checkComponents(ctx context.Context) (all []health.Result, _ error) {
	report, err := f.opComponentTest(ctx, nil)
	if err != nil {
		return nil, err
	}
	for _, c := range report.Components {
		all = append(all, ruleComponent.Result(c.OK, c.Domain).Because(c.Result))
	}
	return all, nil
}

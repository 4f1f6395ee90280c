package push

import (
	"context"
	"muster/monitor/health"
)

var ruleServices = health.Declare(health.Condition{Name: "push", Group: health.Integrations, Severity: health.Warning, Page: "integrations/push",
	Passed: "The push service %s is allowed", Title: "The push service %s is not allowed", Effect: "Some clients receive no push notifications."})

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "push", Run: func(ctx context.Context) (all []health.Result, _ error) {
		status, err := f.status(ctx, nil)
		if err != nil {
			return nil, err
		}
		for _, s := range status.Services {
			all = append(all, ruleServices.Result(s.OK, s.Domain).Because(s.Problem))
		}
		return all, nil
	}}}
}

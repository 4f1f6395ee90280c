package jobs

import (
	"context"
	"slices"

	"muster/monitor/health"
)

var ruleWorking = health.Declare(health.Rule{Name: "jobs", Group: health.Services, Severity: health.Warning, Page: "do/job.list",
	Passed: "No background job is failing", Failed: "Background jobs are failing",
	Problem: "The work of these jobs is delayed: %s.", Fix: "See their errors with muster job list, and fix the causes."})

// Checks implements health.Checker. Every role may run the check, so that one without connection tests sees an outage too.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "jobs", Run: func(ctx context.Context) ([]health.Result, error) {
		all, err := f.list(ctx, &Query{})
		if err != nil {
			return nil, err
		}
		failed := failingNames(all.Jobs)
		result := ruleWorking.Result(len(failed) == 0, health.List(failed))
		result.Subject = ""
		return []health.Result{result}, nil
	}}}
}

// failingNames returns the names of the failing ones among jobs that are sorted by name.
func failingNames(all []Job) (names []string) {
	for _, j := range all {
		if j.State == failing {
			names = append(names, j.Job)
		}
	}
	return slices.Compact(names)
}

package jobs

import (
	"context"
	"slices"

	"muster/monitor/health"
)

var ruleReported = health.Declare(health.Condition{Name: "jobs-reported", Group: health.Services, Severity: health.Unknown, Page: "do/job.list",
	Title: "%s did not report its background jobs", Effect: "A failing job on that node may be undetected.", Remedy: "Start the node, check its links, or finish its upgrade."})

// Checks implements health.Checker. Every role may run the check, so that one without connection tests sees an outage too.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "jobs", Run: func(ctx context.Context) (results []health.Result, _ error) {
		all, silent := f.collect(ctx)
		for _, j := range all {
			if j.State == failing {
				r := alarmFailed.Of(j.Job).Result(false).Because(textFailed.Text(j.Job, j.LastError))
				r.On = []string{j.Node}
				results = append(results, r)
			}
		}
		if len(results)+len(silent) == 0 {
			results = append(results, alarmFailed.Result(true))
		}
		for _, node := range silent {
			results = append(results, ruleReported.Result(false, node))
		}
		return results, nil
	}}}
}

// namesIn returns the names of the jobs in a state. The jobs must be sorted by name.
func namesIn(all []Job, state string) (names []string) {
	for _, j := range all {
		if j.State == state {
			names = append(names, j.Job)
		}
	}
	return slices.Compact(names)
}

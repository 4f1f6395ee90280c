package files

import (
	"context"
	"muster/monitor/health"
)

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "files", Run: func(ctx context.Context) ([]health.Result, error) {
		c := f.takeCensus(ctx)
		return append([]health.Result{
			unavailableAlarm.Result(c.unavailable == 0).Because(unavailableText.Text(c.unavailable)),
			aloneAlarm.Result(c.degraded == 0).Because(aloneText.Text(c.degraded)),
		}, f.versioningResults(ctx)...), nil
	}}}
}

package files

import (
	"context"
	"muster/monitor/health"
)

var (
	ruleAvailable = health.Declare(health.Rule{Name: "files-available", Group: health.Data, Severity: health.Critical, Page: "features/file",
		Passed: "All uploaded files are available", Failed: "Some uploaded files cannot be downloaded",
		Problem: "Files without an intact replica on a running node or in the bucket: %d.",
		Cause:   "The nodes that hold them are down or were removed, or every replica is damaged.",
		Fix:     "Start the nodes that are down, or restore the files from a backup."})
	ruleReplicated = health.Declare(health.Rule{Name: "files-replicated", Group: health.Data, Severity: health.Warning, Page: "features/file",
		Passed: "All uploaded files are fully replicated", Failed: "Some uploaded files are under-replicated",
		Problem: "Files on one running node or in one site only: %d.",
		Cause:   "A node or site is down, a disk is full, or re-replication is still running.",
		Fix:     "Start or remove the nodes that are down, and check the disk space of the others."})
)

// Checks implements health.Checker.
func (f *Feature) Checks() []health.Check {
	return []health.Check{{Name: "files", Run: func(ctx context.Context) ([]health.Result, error) {
		c := f.takeCensus(ctx)
		return append([]health.Result{
			ruleAvailable.Result(c.unavailable == 0, c.unavailable).Explaining(unavailableAlarm),
			ruleReplicated.Result(c.degraded == 0, c.degraded),
		}, f.versioningResults(ctx)...), nil
	}}}
}

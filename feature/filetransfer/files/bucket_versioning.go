package files

import (
	"context"
	"time"

	"muster/internal/storage/bucket"
	"muster/monitor/health"
)

// A versioned bucket retains deleted files. Muster reports that, and deletes no versions: they are the only backup of
// the files in a bucket.

const versioningTimeout = 3 * time.Second // within the time limit of a health check

var (
	ruleVersions = health.Declare(health.Condition{Name: "files-versions", Group: health.Data, Severity: health.Warning, Page: "features/file",
		Passed: "Days for which the S3 bucket retains deleted files: %d", Title: "The S3 bucket retains deleted files forever",
		Effect: "Deleted and expired files remain as noncurrent versions.",
		Cause:  "The bucket has versioning, and no lifecycle rule expires all of this cluster's noncurrent versions.",
		Remedy: "Add a lifecycle rule that expires noncurrent versions after the retention period of your backups."})
	ruleVersionsUnknown = health.Declare(health.Condition{Name: "files-versions-unknown", Group: health.Data, Severity: health.Warning,
		Passed: "It is unknown whether the S3 bucket retains deleted files (%s)"})
)

// versioningResults bypasses useBucket, because its permissions are optional and their lack must not stop uploads.
func (f *Feature) versioningResults(ctx context.Context) []health.Result {
	if f.r.Live().String(bucketAt) == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, versioningTimeout)
	defer cancel()

	days := 0
	b, err := f.openBucket()
	if err == nil {
		days, err = b.DeletedRetention(ctx, f.prefix())
	}
	if err != nil {
		return []health.Result{ruleVersionsUnknown.Result(true, words(redacted(err))).AsNotice()}
	}
	return []health.Result{ruleVersions.Result(days != bucket.Forever, days)}
}

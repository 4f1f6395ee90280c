package bucket

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
)

// Forever is the result of DeletedRetention for a versioned bucket in which deleted objects never expire.
const Forever = -1

// DeletedRetention returns for how many days the bucket retains the content of a deleted object below a prefix:
// 0 without versioning, or Forever. After an error, that is unknown.
func (b *Bucket) DeletedRetention(ctx context.Context, prefix string) (days int, err error) {
	versioning, err := b.core.GetBucketVersioning(ctx, b.name)
	if minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented {
		return 0, nil
	}
	if err != nil || versioning.Status == "" { // if it is only suspended, earlier uploads still have versions
		return 0, b.failed("get-versioning", err)
	}

	rules, err := b.core.GetBucketLifecycle(ctx, b.name)
	if minio.ToErrorResponse(err).Code == "NoSuchLifecycleConfiguration" {
		return Forever, nil
	}
	if err != nil {
		return 0, b.failed("get-lifecycle", err)
	}

	var periods []int
	for _, rule := range rules.Rules {
		expiry := rule.NoncurrentVersionExpiration
		if covers(rule, prefix) && expiry.NoncurrentDays > 0 && expiry.NewerNoncurrentVersions == 0 {
			periods = append(periods, int(expiry.NoncurrentDays))
		}
	}
	if periods == nil {
		return Forever, nil
	}
	return slices.Min(periods), nil
}

// covers reports whether a rule applies to all objects below a prefix.
func covers(rule lifecycle.Rule, prefix string) bool {
	f := rule.RuleFilter
	byTag := !f.Tag.IsEmpty() || len(f.And.Tags) > 0
	bySize := max(f.ObjectSizeLessThan, f.ObjectSizeGreaterThan, f.And.ObjectSizeLessThan, f.And.ObjectSizeGreaterThan) > 0
	below := strings.HasPrefix(prefix, cmp.Or(rule.Prefix, f.Prefix, f.And.Prefix))
	return rule.Status == "Enabled" && below && !byTag && !bySize
}

package bucket

import (
	"context"
	"errors"
	"regexp"
	"time"

	"github.com/minio/minio-go/v7"

	"muster/internal/fault"
	"muster/internal/outside"
)

// ErrLocked is in the error of Remove if a retention period or legal hold protects the object.
var ErrLocked = errors.New("the object is locked")

// lockRefusal matches the error codes and messages that name a lock. S3 has no standard code for it,
// and a message may quote a bucket name, so single words count only in the code.
var lockRefusal = regexp.MustCompile(`(?i)^\w*(locked|retention|immutable|hold)|object lock|WORM protected|retention (period|policy)|legal hold`)

// explainLock replaces a refused deletion with ErrLocked if the response or the object's metadata shows a lock.
// Any other refusal, such as a missing permission, does not end by itself and stays a failure.
func (b *Bucket) explainLock(ctx context.Context, key string, err error) error {
	answer, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok || outside.ClassOf(err) == outside.Rejected || answer.StatusCode/100 != 4 {
		return err
	}
	if !lockRefusal.MatchString(answer.Code+" "+answer.Message) && !b.locked(ctx, key) {
		return err
	}
	return outside.Refused.Mark(&fault.Error{Code: fault.Unavailable, Op: "bucket.remove", Subject: key, Err: ErrLocked,
		Text: b.store.Host + ": " + key + " is under Object Lock and cannot be deleted yet"})
}

func (b *Bucket) locked(ctx context.Context, key string) bool {
	info, err := b.core.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
	if err != nil {
		return false
	}
	until, _ := time.Parse(time.RFC3339, info.Metadata.Get("X-Amz-Object-Lock-Retain-Until-Date")) // zero: none
	return until.After(time.Now()) || info.Metadata.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"
}

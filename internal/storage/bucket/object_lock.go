package bucket

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"time"

	"github.com/minio/minio-go/v7"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/security/fips"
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

// Lock is the Object Lock retention of an object. It is zero if the object has none.
type Lock struct {
	mode  minio.RetentionMode
	until time.Time
}

// LockOf returns an object's lock. Only in a versioned bucket does that take the permission s3:GetObjectRetention.
func (b *Bucket) LockOf(ctx context.Context, key string) (Lock, error) {
	info, err := b.core.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
	if err != nil || info.VersionID == "" || info.VersionID == "null" {
		return Lock{}, b.failed("stat", err)
	}
	return b.retention(ctx, key)
}

func (b *Bucket) retention(ctx context.Context, key string) (Lock, error) {
	mode, until, err := b.core.GetObjectRetention(ctx, b.name, key, "")
	switch answer := minio.ToErrorResponse(err); {
	case err == nil && mode != nil && until != nil:
		return Lock{*mode, *until}, nil
	case answer.Code == "InvalidRequest", answer.Code == "NoSuchObjectLockConfiguration",
		answer.Code == "ObjectLockConfigurationNotFoundError", answer.StatusCode == http.StatusNotImplemented:
		return Lock{}, nil // the bucket, the object or the server has no Object Lock
	}
	return Lock{}, b.failed("get-retention", err)
}

// Extend makes an object's lock last at least as long as another one. It never weakens a lock.
func (b *Bucket) Extend(ctx context.Context, key string, to Lock) error {
	have, err := b.retention(ctx, key)
	if err != nil || !have.until.Before(to.until) {
		return err
	}

	if have.mode == minio.Compliance && have.until.After(time.Now()) {
		to.mode = have.mode
	}
	options := minio.PutObjectRetentionOptions{Mode: &to.mode, RetainUntilDate: &to.until}
	fips.S3Checksum.Do(func() { err = b.core.PutObjectRetention(ctx, b.name, key, options) })
	return b.failed("put-retention", err)
}

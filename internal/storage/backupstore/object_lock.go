package backupstore

import (
	"cmp"
	"context"
	"errors"

	"muster/internal/storage/bucket"
)

// ErrUnlocked means that the server does not let this client read or extend the Object Lock of an object.
var ErrUnlocked = errors.New("the Object Lock was not extended")

// ExtendLocks implements Store. A file system has no such locks.
func (Directory) ExtendLocks(context.Context, string, []string) error { return nil }

func (protected) ExtendLocks(context.Context, string, []string) error { return ErrProtected }

// ExtendLocks implements Store.
func (t *transfer) ExtendLocks(ctx context.Context, like string, names []string) error {
	s3, ok := t.backend.(*s3Store)
	if !ok || len(names) == 0 {
		return nil
	}

	var lock bucket.Lock
	err := t.do(ctx, requestRetryTime, func() (err error) {
		lock, err = s3.bucket.LockOf(ctx, s3.prefix+like)
		return err
	})
	for _, name := range names {
		if err != nil || lock == (bucket.Lock{}) {
			break
		}
		err = t.do(ctx, streamRetryTime, func() error { return s3.bucket.Extend(ctx, s3.prefix+name, lock) })
	}

	if err != nil && !t.transient(err) && ctx.Err() == nil {
		return errors.Join(ErrUnlocked, err)
	}
	return err
}

func (t tracked) ExtendLocks(ctx context.Context, like string, names []string) error {
	var refused error // a valid answer, not a failure of the server
	err := t.do(ctx, func(ctx context.Context, _ string) error {
		err := t.Store.ExtendLocks(ctx, like, names)
		if errors.Is(err, ErrUnlocked) {
			refused = err
			return nil
		}
		return err
	})
	return cmp.Or(err, refused)
}

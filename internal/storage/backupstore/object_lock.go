package backupstore

import (
	"context"

	"muster/internal/storage/bucket"
)

// Lock is the result of ExtendLocks.
type Lock int

// The results. Receipts store these numbers.
const (
	LockCovers  Lock = iota // the locks were extended, or there are none
	LockShort               // the bucket locks new objects, but the server has refused to extend a lock
	LockUnknown             // the bucket is versioned, and the server does not tell this client whether it has Object Lock
)

// ExtendLocks implements Store. A file system has no such locks.
func (Directory) ExtendLocks(context.Context, string, []string) (Lock, error) { return LockCovers, nil }

func (protected) ExtendLocks(context.Context, string, []string) (Lock, error) {
	return LockUnknown, ErrProtected
}

// ExtendLocks implements Store.
func (t *transfer) ExtendLocks(ctx context.Context, like string, names []string) (Lock, error) {
	s3, ok := t.backend.(*s3Store)
	if !ok || len(names) == 0 {
		return LockCovers, nil
	}

	var lock bucket.Lock
	err := t.do(ctx, requestRetryTime, func() (err error) {
		lock, err = s3.bucket.LockOf(ctx, s3.prefix+like)
		return err
	})
	if err != nil {
		return LockUnknown, t.unlessRefused(ctx, err)
	}
	if lock == (bucket.Lock{}) {
		return LockCovers, nil
	}

	for _, name := range names {
		if err := t.do(ctx, streamRetryTime, func() error { return s3.bucket.Extend(ctx, s3.prefix+name, lock) }); err != nil {
			return LockShort, t.unlessRefused(ctx, err)
		}
	}
	return LockCovers, nil
}

// unlessRefused drops the server's refusal: a backup with a shorter lock is better than none.
func (t *transfer) unlessRefused(ctx context.Context, err error) error {
	if t.transient(err) {
		return err
	}
	return ctx.Err()
}

func (t tracked) ExtendLocks(ctx context.Context, like string, names []string) (lock Lock, err error) {
	err = t.do(ctx, func(ctx context.Context, _ string) (err error) {
		lock, err = t.Store.ExtendLocks(ctx, like, names)
		return err
	})
	return lock, err
}

package files

import (
	"context"
	"io"
	"time"

	"muster/feature/files/state"
	"muster/fsm"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/router"
)

// setupRestore resumes the work that a restored cluster suspends, as soon as an administrator confirms the restore.
func (f *Feature) setupRestore(reg *router.Registry) {
	confirmed := make(chan struct{}, 1)
	reg.Watch(restore.Table, func(fsm.Change) {
		f.outside.poke()
		select {
		case confirmed <- struct{}{}:
		default:
		}
	})
	reg.Schedule(router.Job{Name: "files-deferred", Run: func(ctx context.Context) {
		for ctx.Err() == nil {
			pause := lookEvery
			if err := f.deleteDeferred(ctx); err != nil && ctx.Err() == nil {
				f.logger().Warn("files_deferred_deletion_failed", "error", err)
				pause = retryEvery
			}
			select {
			case <-time.After(pause):
			case <-confirmed:
			case <-ctx.Done():
			}
		}
	}})
}

// deleteDeferred deletes the objects of files that were deleted while the restore was unconfirmed.
// An object that the bucket refuses to delete does not hold up the others.
func (f *Feature) deleteDeferred(ctx context.Context) (failed error) {
	for after := ""; !restore.Pending(f.r.State()); {
		objects := restore.Deferred(f.r.State(), state.BucketSystem, after)
		if len(objects) == 0 {
			break
		}
		b, err := f.openBucket()
		if err == nil {
			err = b.Reach(ctx)
		}
		if err != nil {
			return err
		}
		var done []string
		for _, after = range objects {
			if err := b.Remove(ctx, after); err != nil {
				failed = err
			} else {
				done = append(done, after)
			}
		}
		if len(done) > 0 {
			if err := f.r.Propose(ctx, restore.DeletedEntry(state.BucketSystem, done...)); err != nil {
				return err
			}
		}
	}
	return failed
}

// OpenForBackup reads a file from whichever node holds it, including a file that the content scanner has
// quarantined. Fault: Gone if the file has been deleted.
func (f *Feature) OpenForBackup(ctx context.Context, name string) (io.ReadCloser, error) {
	file, ok := state.Get(f.r.State(), idOf(name))
	if !ok || file.Copy != name {
		return nil, fault.New(fault.Gone, "file.backup", "", "the file has been deleted")
	}
	r := &reader{f: f, ctx: ctx, file: file}
	if err := r.check(); err != nil {
		return nil, err
	}
	return r, nil
}

// SFTPKeySeed returns the seed of the cluster's Ed25519 client key, whose public half muster file key shows.
func (f *Feature) SFTPKeySeed() []byte { return f.outsideKey().Seed() }

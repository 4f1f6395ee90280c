package files

import (
	"context"
	"sync"
	"time"

	"muster/feature/files/state"
	"muster/internal/blob"
	"muster/router/jobs"
)

const (
	lookEvery   = 5 * time.Minute  // between comparisons of the disk with the rows
	retryEvery  = 30 * time.Second // before files that could not be deleted or copied are tried again
	tendEvery   = time.Minute      // between looks at all rows
	tendShare   = 60               // part of the time that these looks may take
	lastWrite   = 2 * time.Second  // for the log of files, when the node stops
	proposeTime = 20 * time.Second
)

// Begin serves files: clients', and other nodes'. It opens the folder at the first time.
func (f *Feature) Begin() error {
	if f.shelf.Load() == nil {
		shelf, err := blob.Open(f.means.FS, f.means.Dir, f.means.Spare)
		if err != nil {
			return err
		}
		var progress scrubProgress
		shelf.LoadNote(scrubNote, &progress)
		f.scrubber.publish(progress)
		shelf.OnDamage = f.foundDamage
		f.shelf.Store(shelf)
	}
	f.drains.open()
	f.running.Store(true)
	f.serving.Do(func() { go f.serve() })
	return nil
}

// End turns clients and other nodes away.
func (f *Feature) End() {
	f.running.Store(false)
	f.drains.close()
	f.write(lastWrite)
}

// Keep holds this node's disk in line with the rows until ctx ends.
func (f *Feature) Keep(ctx context.Context) {
	var tasks sync.WaitGroup
	go f.watchBucket(ctx)
	tasks.Go(func() { f.repeat(ctx, tendEvery, f.scrubber.wake, f.scrub) })
	f.repeat(ctx, lookEvery, f.poked, f.reconcile)
	tasks.Wait()
}

// tend looks after all rows, on one node of the cluster: it deletes expired files, restores replication and takes the census.
func (f *Feature) tend(ctx context.Context) {
	var tasks sync.WaitGroup
	defer f.census.Store(nil) // another node reports it then
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	tasks.Go(func() { f.repeat(ctx, tendEvery, f.wakeSpread, f.spread) })
	tasks.Go(func() { f.repeat(ctx, tendEvery, f.wakeCensus, f.audit) })
	defer f.count.unconfirmed.Store(0)
	f.count.confirmedTime.Store(time.Now().Unix())
	for peers := f.newClaims(); ; peers.nextRound() {
		began := time.Now()
		if state.Usable(f.r.State()) {
			f.expire(ctx, peers)
			f.overdue(ctx, peers)
			f.forget(ctx)
		}
		jobs.Report(ctx, nil) // each part of a round logs its own errors
		select {
		case <-time.After(max(tendEvery, tendShare*time.Since(began))):
		case <-ctx.Done():
			return
		}
	}
}

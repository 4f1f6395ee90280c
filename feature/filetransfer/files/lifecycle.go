package files

import (
	"cmp"
	"context"
	"time"

	"muster/internal/process/pause"
	"muster/internal/storage/blob"
	"muster/router"
	"muster/router/jobs"
)

const (
	lookEvery    = 5 * time.Minute  // between comparisons of the disk with the rows
	retryEvery   = 30 * time.Second // before files that could not be deleted or copied are tried again
	tendEvery    = time.Minute      // between looks at all rows
	tendShare    = 60               // part of the time that these looks may take
	firstRecount = 5 * time.Second  // after a census that found a problem
	lastWrite    = 2 * time.Second  // for the log of files, when the node stops
	proposeTime  = 20 * time.Second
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

// jobService ties the jobs that tend the disk to Keep.
const jobService = "files"

// Keep holds this node's disk in line with the rows until ctx ends.
func (f *Feature) Keep(ctx context.Context) {
	go f.watchBucket(ctx)
	f.r.Jobs().RunService(ctx, jobService)
}

// scheduleExpiry declares the job that deletes expired and refused files, and old entries of the file log.
func (f *Feature) scheduleExpiry(reg *router.Registry) {
	var peers *claims
	reg.Schedule(router.Job{Name: "files", Every: tendEvery, Paced: true,
		Pause: func(took time.Duration) time.Duration { return max(tendEvery, tendShare*took) },
		Begin: func() func() {
			peers = f.newClaims()
			f.count.confirmedTime.Store(time.Now().Unix())
			return func() { f.count.unconfirmed.Store(0) }
		},
		Step: func(ctx context.Context) (bool, error) {
			peers.nextRound()
			return false, cmp.Or(f.expire(ctx, peers), f.dropRefused(ctx, peers), f.forget(ctx))
		}})
}

// scheduleReplicas declares the jobs that count, copy, repair and verify replicas. The census raises their alarms.
func (f *Feature) scheduleReplicas(reg *router.Registry) {
	var recount time.Duration // grows while the census finds problems; 0: it finds none
	reg.Schedule(router.Job{Name: "files/census", Every: tendEvery, Paced: true, Wake: f.wakeCensus,
		Pause: func(time.Duration) time.Duration { return cmp.Or(recount, tendEvery) },
		Begin: func() func() {
			recount = 0
			return func() { f.census.Store(nil) } // another node reports it then
		},
		Step: func(ctx context.Context) (bool, error) {
			recount = pause.Backoff{First: firstRecount, Max: tendEvery}.Next(recount)
			if f.audit(ctx) {
				recount = 0
			}
			return false, nil
		}})
	reg.Schedule(router.Job{Name: "files/replicate", Every: tendEvery, Paced: true, Wake: f.wakeSpread, Step: f.spread, OwnAlarm: true})
	reg.Schedule(router.Job{Name: "files-repair", Where: jobs.EveryNode, Service: jobService, Every: lookEvery, MaxRetry: lookEvery, Paced: true,
		Wake: f.poked, Step: f.reconcile, OwnAlarm: true})
	reg.Schedule(router.Job{Name: "files-scrub", Where: jobs.EveryNode, Service: jobService, Every: tendEvery, Paced: true, Wake: f.scrubber.wake, Step: f.scrub})
}

// Package searchindex builds each node's search index of the compliance record and the message archives, in the
// background (docs/adr/0021-search-index.md). The state packages of those read it.
//
// Invariants: no search result depends on how far it has come. It writes nothing to the logs. Traces of deleted rows
// leave the index within sweepEvery.
package searchindex

import (
	"context"
	"errors"
	"path"
	"sync"
	"sync/atomic"
	"time"

	message "muster/feature/messaging/message/state"
	records "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/gramindex"
	"muster/router"
	"muster/router/jobs"
)

const (
	// backlog is the number of rows that are worth writing a file for. A search reads that many in about 20 ms.
	backlog = 2048
	// pollEvery is how often the jobs look for work that no new message announces.
	pollEvery = time.Minute
)

// Feature is the builder of the search index.
type Feature struct {
	messages fsm.Reader
	shape    gramindex.Shape
	backlog  uint64
	hasSpace func() bool // on the disk, beyond the reserve

	writing sync.Mutex  // held with a view, so that each writer's is newer than the last one's
	damaged atomic.Bool // from the discovery of damage to the review after its repair
}

// New returns the feature.
func New() *Feature { return &Feature{shape: gramindex.DefaultShape, backlog: backlog} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	env := reg.Env()
	f.messages = reg.Router().Messages()
	if f.messages == nil || env.FS == nil {
		return nil
	}

	f.hasSpace = func() bool {
		usage, err := env.FS.GetDiskUsage(env.DataDir)
		return err != nil || int64(usage.AvailBytes) > env.Reserve()
	}

	wake := jobs.NewSignal()
	count := wakeOnBacklog(wake)
	reg.Watch(message.Messages, count)
	reg.Watch(records.Records, count)

	reg.Schedule(router.Job{Name: "message-index", Where: jobs.EveryNode, Every: pollEvery, Wake: wake, Paced: true,
		Step: func(ctx context.Context) (bool, error) { return false, f.follow(ctx) }})
	reg.Schedule(router.Job{Name: "message-index/review", Where: jobs.EveryNode, Every: pollEvery, Delayed: true,
		Step: func(ctx context.Context) (bool, error) { return false, f.review(ctx, time.Now()) }})
	return nil
}

// wakeOnBacklog returns a watch handler that counts new numbers.
func wakeOnBacklog(wake jobs.Signal) func(fsm.Change) {
	var last uint64
	added := 0
	return func(c fsm.Change) {
		number := message.Messages.KeyOf(c) // records have the same keys
		if c.Before != nil || number == last {
			return
		}

		last = number
		added++
		if added%backlog == 0 {
			wake.Send()
		}
	}
}

// follow indexes the new messages and records, and drops the segments of expired ones.
func (f *Feature) follow(ctx context.Context) error {
	p := newPacer(ctx)
	err := f.repeat(p, func(view fsm.Reader) (bool, error) {
		b := f.logBuilder(view)
		if gramindex.Damaged(b.Files) { // the review is delayed after a start, and can take hours
			f.damaged.Store(true)
		}

		if err := removeOthers(b.Series); err != nil {
			return false, err
		}
		return b.Trim()
	})
	if err != nil {
		return err
	}

	return f.repeat(p, func(view fsm.Reader) (bool, error) { return f.extend(f.logBuilder(view)) })
}

func (f *Feature) logBuilder(view fsm.Reader) gramindex.Builder {
	return gramindex.Builder{Series: records.SearchIndex(view), Shape: f.shape, Rows: logRows(view)}
}

func (f *Feature) importedBuilder(view fsm.Reader, owner string) gramindex.Builder {
	return gramindex.Builder{Series: message.ImportedIndex(view, owner), Shape: f.shape, Rows: importedRows(view, owner)}
}

// extend leaves the disk's reserve alone. The node has its own alarm for that.
func (f *Feature) extend(b gramindex.Builder) (more bool, err error) {
	if !f.hasSpace() {
		return false, jobs.ErrSkipped
	}
	return b.Extend()
}

// removeOthers removes the outdated series beside one.
func removeOthers(s gramindex.Series) (err error) {
	parent, own := path.Split(s.Dir)
	for _, name := range s.Files.List(parent) {
		if name != own {
			err = errors.Join(err, s.Files.Remove(parent+name))
		}
	}
	return err
}

// repeat calls step with a new view each time, until it has no more to do.
func (f *Feature) repeat(p *pacer, step func(view fsm.Reader) (more bool, err error)) error {
	for more := true; more; {
		err := f.withView(func(view fsm.Reader) (err error) {
			more, err = step(view)
			return err
		})
		if err != nil {
			return err
		}

		if err := p.rest(); err != nil {
			return err
		}
	}
	return nil
}

// withView returns jobs.ErrSkipped while the log does not record the changes that outdate an index.
func (f *Feature) withView(fn func(view fsm.Reader) error) error {
	f.writing.Lock()
	defer f.writing.Unlock()

	r, release, err := fsm.Consistent(f.messages)
	if err != nil {
		return err
	}
	defer release()

	view, ok := r.(*fsm.View)
	if !ok || fsm.DerivedOf(view) == nil {
		return jobs.ErrSkipped
	}
	return fn(view)
}

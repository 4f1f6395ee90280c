package capture

import (
	"context"
	"sync"
	"time"

	"muster/feature/records/state"
	"muster/fsm"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router"
)

const (
	lossDelay = 2 * time.Minute  // the longest time between an event and giving up on its record
	lossPause = 10 * time.Second // between two attempts to store the gap
)

// losses are the events that this node could not record.
type losses struct {
	mu       sync.Mutex
	count    int64
	last     time.Time
	unstored time.Time          // the first that no stored gap covers; zero: none
	cancel   context.CancelFunc // of the goroutine that stores gaps; nil: it is not running
}

// after proposes the record of an event that has taken place.
func (rec *Recorder) after(c *router.Ctx, r *state.Record, e *log.Entry) {
	c.ProposeMessage(func(_ *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			rec.Lose(r, res.Err)
		}
	}, e)
}

// Lose counts an event that took place although it could not be recorded, and stores the gap as soon as there is a quorum.
func (rec *Recorder) Lose(r *state.Record, err error) {
	rec.r.Logger().Error("compliance_record_lost", "type", r.Type, "from", r.Sender(), "to", r.Recipient(), "error", err)
	l := &rec.losses
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.count, l.last = l.count+1, time.Now(); l.unstored.IsZero() {
		l.unstored = l.last
	}
	if l.cancel == nil {
		var ctx context.Context
		ctx, l.cancel = context.WithCancel(context.Background())
		go rec.storeLosses(ctx)
	}
}

// storeLosses extends one gap until no further event is lost.
func (rec *Recorder) storeLosses(ctx context.Context) {
	l := &rec.losses
	for done := false; !done; {
		l.mu.Lock()
		gap, count := state.Gap{Kind: state.RecordingFailed, Start: l.unstored.Add(-lossDelay), End: l.last}, l.count
		l.mu.Unlock()
		attempt, cancel := context.WithTimeout(ctx, proposeTime)
		err := rec.r.Propose(attempt, state.GapEntry(gap))
		if cancel(); pause.For(ctx, lossPause) != nil {
			return
		}
		l.mu.Lock()
		if done = err == nil && l.count == count; done {
			l.cancel()
			l.unstored, l.cancel = time.Time{}, nil
		}
		l.mu.Unlock()
	}
}

func (l *losses) stop(context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cancel != nil {
		l.cancel()
	} else {
		l.cancel = func() {} // so that none is started
	}
}

// Lost returns how many events this node could not record, and when it last happened.
func (rec *Recorder) Lost() (count int64, last time.Time) {
	rec.losses.mu.Lock()
	defer rec.losses.mu.Unlock()
	return rec.losses.count, rec.losses.last
}

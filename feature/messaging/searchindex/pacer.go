package searchindex

import (
	"context"
	"time"

	"muster/internal/process/pause"
)

const (
	restShare = 4                     // times as long as the work before it
	minWork   = 10 * time.Millisecond // before a rest
)

// pacer limits a job to a fifth of a core.
type pacer struct {
	ctx   context.Context
	since time.Time // the end of the last rest
}

func newPacer(ctx context.Context) *pacer { return &pacer{ctx, time.Now()} }

// rest fails when the job is to stop.
func (p *pacer) rest() error {
	worked := time.Since(p.since)
	if worked < minWork {
		return p.ctx.Err()
	}

	err := pause.For(p.ctx, restShare*worked)
	p.since = time.Now()
	return err
}

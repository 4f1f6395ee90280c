package load

import (
	"context"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/stat"
	"muster/internal/process/pause"
)

// traffic accounts for the marked stanzas of a scenario.
type traffic struct {
	epoch               time.Time // from which marks count
	latency             stat.Histogram
	measuring, stopping atomic.Bool
	delivered, errors   atomic.Uint64
}

// deliver counts a stanza that has reached a recipient.
func (t *traffic) deliver(m mark) {
	if t.measuring.Load() {
		t.latency.Record(time.Since(t.epoch) - m.sent)
	}
	t.delivered.Add(1)
}

// measure reads the deliveries and the server's CPU time while during runs.
func (t *traffic) measure(e *Env, r *Result, during func() error) error {
	m, err := begin(e.Tree, &t.delivered)
	if err != nil {
		return err
	}

	t.measuring.Store(true)
	if err := during(); err != nil {
		return err
	}
	t.measuring.Store(false)
	return m.end(r)
}

// measureFor is measure for a duration, after a warm-up.
func (t *traffic) measureFor(ctx context.Context, e *Env, r *Result, warmup, duration time.Duration) error {
	if err := pause.For(ctx, warmup); err != nil {
		return err
	}
	return t.measure(e, r, func() error { return pause.For(ctx, duration) })
}

// finish waits for the stanzas that are under way, and counts those that stay missing as errors.
func (t *traffic) finish(ctx context.Context, e *Env, f *fleet, r *Result, missing func() uint64) {
	if !waitFor(ctx, e.Drain, func() bool { return missing() == 0 }) {
		e.Log.Warn("not_delivered", "messages", missing())
	}
	r.Errors = t.errors.Load() + missing() + f.ended.Load()
	r.Latency = t.latency.Latency()
}

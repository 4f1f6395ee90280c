package client

import (
	"math/rand/v2"
	"time"

	"muster/internal/process/pause"
)

// Backoff spaces reconnection attempts. The zero value is ready for use.
type Backoff struct{ mean time.Duration }

// Next returns the next delay, with jitter. Its mean doubles from 250 ms to 4 s.
func (b *Backoff) Next() time.Duration {
	b.mean = pause.Backoff{First: 250 * time.Millisecond, Max: 4 * time.Second}.Next(b.mean)
	return b.mean/2 + rand.N(b.mean)
}

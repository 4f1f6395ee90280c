package client

import (
	"math/rand/v2"
	"time"
)

// Backoff spaces reconnection attempts. The zero value is ready for use.
type Backoff struct{ mean time.Duration }

// Next returns the next delay, with jitter. Its mean doubles from 250 ms to 4 s.
func (b *Backoff) Next() time.Duration {
	b.mean = min(max(2*b.mean, 250*time.Millisecond), 4*time.Second)
	return b.mean/2 + rand.N(b.mean)
}

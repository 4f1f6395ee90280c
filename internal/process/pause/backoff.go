package pause

import (
	"cmp"
	"time"
)

// Backoff is a delay that doubles with each consecutive failure. First defaults to 1 second, and Max to 1 minute.
// It has no state and no jitter.
type Backoff struct{ First, Max time.Duration }

// Delay returns the delay after that many consecutive failures. Fewer than one count as one.
func (b Backoff) Delay(failures int) time.Duration {
	delay := b.Next(0)
	for ; failures > 1 && b.Next(delay) > delay; failures-- {
		delay = b.Next(delay)
	}
	return delay
}

// Next returns the delay that follows previous, or the first delay if previous is 0.
func (b Backoff) Next(previous time.Duration) time.Duration {
	return min(cmp.Or(2*previous, b.First, time.Second), cmp.Or(b.Max, time.Minute))
}

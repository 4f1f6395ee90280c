package pause_test

import (
	"math"
	"testing"
	"time"

	"muster/internal/process/pause"
)

func TestBackoff(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name    string
		backoff pause.Backoff
		want    []time.Duration // ends with the maximum
	}{
		{"defaults", pause.Backoff{}, []time.Duration{s, 2 * s, 4 * s, 8 * s, 16 * s, 32 * s, 60 * s, 60 * s}},
		{"maximum between two steps", pause.Backoff{First: 3 * s, Max: 10 * s}, []time.Duration{3 * s, 6 * s, 10 * s, 10 * s}},
		{"maximum on a step", pause.Backoff{First: s, Max: 4 * s}, []time.Duration{s, 2 * s, 4 * s, 4 * s}},
		{"first above the maximum", pause.Backoff{First: 5 * s, Max: 2 * s}, []time.Duration{2 * s, 2 * s}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var delay time.Duration
			for i, want := range c.want {
				delay = c.backoff.Next(delay)
				if counted := c.backoff.Delay(i + 1); delay != want || counted != want {
					t.Errorf("failure %d: Next is %v and Delay is %v, want %v", i+1, delay, counted, want)
				}
			}

			if got := c.backoff.Delay(0); got != c.want[0] {
				t.Errorf("without a failure: %v, want %v", got, c.want[0])
			}
			if got := c.backoff.Delay(math.MaxInt); got != delay {
				t.Errorf("after any number of failures: %v, want %v", got, delay)
			}
		})
	}
}

func TestBackoffDoublesAShortenedDelay(t *testing.T) {
	if got := (pause.Backoff{First: time.Second}).Next(time.Millisecond); got != 2*time.Millisecond {
		t.Errorf("got %v", got)
	}
}

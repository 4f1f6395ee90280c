package scale

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimeoutFollowsProgress(t *testing.T) {
	for name, c := range map[string]struct {
		follow bool
		left   []int // by minute
		want   error
	}{
		"slow":               {true, []int{5, 4, 3, 2, 1, 0}, nil},
		"slow, not followed": {false, []int{5, 4, 3, 2, 1, 0}, errTimeout},
		"stalled":            {true, []int{5, 4, 4, 4, 4, 0}, errTimeout},
		"coming and going":   {true, []int{4, 5, 4, 5, 4, 0}, errTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, start := run{FollowProgress: c.follow, progress: io.Discard}, time.Now()
			left := func() int { return c.left[time.Since(start)/time.Minute] }
			err := r.awaitProgress(t.Context(), 3*time.Minute, left, func() (string, error) { return unless(left() == 0, "offline"), nil })
			if !errors.Is(err, c.want) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

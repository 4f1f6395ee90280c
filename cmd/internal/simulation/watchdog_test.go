package simulation

import (
	"fmt"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// hangLimit is how long a run's virtual clock may stand still. It does not limit the whole run, which can take any time
// at the lowest priority on a busy machine.
const hangLimit = 20 * time.Minute

var traceTime = regexp.MustCompile(`\n *(\d+\.\d+)s `)

// watchdog reads a run's trace, and calls a function if the virtual time in it has not advanced for hangLimit.
type watchdog struct {
	timer   *time.Timer
	seconds float64
}

func newWatchdog(hung func()) *watchdog {
	return &watchdog{timer: time.AfterFunc(hangLimit, hung)}
}

func (w *watchdog) Write(trace []byte) (int, error) {
	match := traceTime.FindSubmatch(trace)
	if match == nil {
		return len(trace), nil
	}

	seconds, err := strconv.ParseFloat(string(match[1]), 64)
	if err == nil && seconds > w.seconds {
		w.seconds = seconds
		w.timer.Reset(hangLimit)
	}
	return len(trace), nil
}

func (w *watchdog) stop() { w.timer.Stop() }

func TestWatchdogEndsOnlyARunWhoseClockHasStopped(t *testing.T) {
	for _, c := range []struct {
		name  string
		trace func(round int) string
		hung  bool
	}{
		{"slow", func(round int) string { return fmt.Sprintf("end of a line\n%8.3fs next", float64(round)) }, false},
		{"spinning", func(int) string { return "end of a line\n   1.000s next" }, true},
		{"silent", func(int) string { return "" }, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var hung atomic.Bool
			w := newWatchdog(func() { hung.Store(true) })
			defer w.stop()

			for round := range 10 {
				fmt.Fprint(w, c.trace(round))
				time.Sleep(hangLimit / 4)
			}

			if hung.Load() != c.hung {
				t.Errorf("%s run: ended = %v, want %v", c.name, hung.Load(), c.hung)
			}
		})
	}
}

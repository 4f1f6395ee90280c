package presence

import (
	"time"

	"muster/fsm/config"
)

// Window is the time for which MaxUpdates holds.
const Window = 10 * time.Second

// MaxUpdates is how often a session's presence is passed on at once in each
// Window; what comes faster is held back, and only the latest of it is passed on
// when the window ends. Fan-out multiplies each update by the number of watchers.
var MaxUpdates = config.Int("presence.max_updates", 10, 0, 100_000, config.Cluster,
	"Maximum presence updates broadcast per session in ten seconds. Further updates are delayed, and only the latest is sent. 0: no limit.").Since(2)

// Meter counts one session's updates.
type Meter struct {
	start time.Time
	used  int64
}

// Take asks for one update at now, of limit in a window; 0 is no limit. If it has to wait, wait is the time until the window ends.
func (m *Meter) Take(now time.Time, limit int64) (wait time.Duration) {
	if since := now.Sub(m.start); since >= Window || since < 0 {
		m.start, m.used = now, 0
	}
	if m.used < limit || limit == 0 {
		m.used++
		return 0
	}
	return m.start.Add(Window).Sub(now)
}

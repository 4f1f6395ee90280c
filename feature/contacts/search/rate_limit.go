package search

import (
	"maps"
	"sync"
	"time"

	"muster/fsm/config"
	"muster/internal/jid"
)

var searchRate = config.Int("search.rate", 10, 0, 10_000, config.Cluster,
	"Rate limit for user searches and name lookups, in requests per second and user. Burst: 60 times this value. 0: no limit.")

// burstTime is the period whose requests a user may send at once.
const burstTime = time.Minute

// limiter is a token bucket per user.
type limiter struct {
	mu    sync.Mutex
	full  map[jid.JID]time.Time // when each bucket is full again
	swept time.Time
}

func (l *limiter) allow(user jid.JID, perSecond int64, now time.Time) bool {
	if perSecond == 0 {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.swept) > burstTime {
		maps.DeleteFunc(l.full, func(_ jid.JID, full time.Time) bool { return full.Before(now) })
		l.swept = now
	}
	used := max(0, l.full[user].Sub(now)) + time.Second/time.Duration(perSecond)
	if used > burstTime {
		return false
	}
	l.full[user] = now.Add(used)
	return true
}

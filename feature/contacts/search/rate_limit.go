package search

import (
	"time"

	"muster/fsm/config"
	"muster/internal/jid"
)

var searchRate = config.Int("search.rate", 10, 0, 10_000, config.Cluster,
	"Rate limit for user searches and name lookups, in requests per second and user. Burst: 60 times this value. 0: no limit.")

// burstTime is the period whose requests a user may send at once.
const burstTime = time.Minute

// withinRate counts a user's request and reports whether search.rate allows it.
func (f *Feature) withinRate(user jid.JID) bool {
	_, ok := f.limiter.Reserve(user.Bare(), f.r.Live().Int(searchRate), 0, time.Now())
	return ok
}

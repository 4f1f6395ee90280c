package replication

import (
	"slices"
	"sync"
	"time"
)

// Status.DiskP99 covers at most latencySamples writes, none older than latencyWindow.
const (
	latencySamples = 256
	latencyWindow  = 5 * time.Minute
)

// diskLatency records the latencies of the latest log writes.
type diskLatency struct {
	mu     sync.Mutex
	took   [latencySamples]time.Duration // ring buffer
	ended  [latencySamples]time.Time
	writes uint64
}

func (l *diskLatency) observe(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := l.writes % latencySamples
	l.took[i], l.ended[i] = took, time.Now()
	l.writes++
}

// ForgetDiskLatency discards the samples behind Status.DiskP99, for when they have measured something else than the disk.
func (g *Group) ForgetDiskLatency() {
	l := &g.watch.latency
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = 0
}

// p99 returns the 99th percentile of the writes within latencyWindow. For an idle log it returns the median of the
// older writes, so that an outlier expires while a consistently slow disk is still reported.
func (l *diskLatency) p99() time.Duration {
	var recent, older []time.Duration
	since := time.Now().Add(-latencyWindow)
	l.mu.Lock()
	for i := range min(l.writes, latencySamples) {
		if l.ended[i].After(since) {
			recent = append(recent, l.took[i])
		} else {
			older = append(older, l.took[i])
		}
	}
	l.mu.Unlock()
	if len(recent) == 0 {
		return percentile(older, 50)
	}
	return percentile(recent, 99)
}

// percentile sorts samples and returns their nearest-rank percentile, or 0 if there are none.
func percentile(samples []time.Duration, percent int) time.Duration {
	if len(samples) == 0 {
		return 0
	}
	slices.Sort(samples)
	return samples[(len(samples)*percent+99)/100-1]
}

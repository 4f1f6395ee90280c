package replication

import (
	"math/bits"
	"sync"
	"time"
)

// A disk is slow when three of its last eight log writes each took at least SlowWrite. It has recovered once slowHold
// has passed since then and the last three writes were fast.
const (
	SlowWrite  = 500 * time.Millisecond
	slowWrites = 3
	slowHold   = 30 * time.Second
	latestFor  = 10 * time.Second // age up to which LatestWrite reports a write
)

// diskSpeed detects a slow disk from its recent write latencies.
type diskSpeed struct {
	mu        sync.Mutex
	recent    uint8         // one bit per write, set if it was slow; bit 0 is the latest
	last      time.Time     // end of the latest write
	latest    time.Duration // duration of the latest write
	confirmed time.Time     // when a write last showed the disk to be slow
	took      time.Duration // duration of the last write that showed the disk to be slow; 0 if the disk is not slow
}

func (s *diskSpeed) observe(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last, s.latest = time.Now(), took
	s.recent <<= 1
	if took >= SlowWrite {
		s.recent |= 1
		if bits.OnesCount8(s.recent) >= slowWrites {
			s.confirmed, s.took = s.last, took
		}
	} else if s.recent&(1<<slowWrites-1) == 0 && s.last.Sub(s.confirmed) >= slowHold {
		s.took = 0
	}
}

// SlowDisk returns how long a recent write to the log took if the disk is slow, and otherwise 0.
func (g *Group) SlowDisk() time.Duration {
	s := &g.watch.speed
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.took
}

// LatestWrite returns how long the latest write to the log took; 0 if that was more than ten seconds ago.
func (g *Group) LatestWrite() time.Duration {
	s := &g.watch.speed
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.last) > latestFor {
		return 0
	}
	return s.latest
}

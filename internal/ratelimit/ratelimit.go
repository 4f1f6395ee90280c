// Package ratelimit limits the rate of events per key, such as a user or an IP address.
//
// Callers: features and edges. They pass the limit with each event, so a changed setting takes effect at once.
//
// Invariants: a refused event is not counted. A key is deleted only when none of its events counts any more, so a flood
// of keys lifts no limit. Counts are in memory and are not replicated.
package ratelimit

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Limiter counts events per key, either in a sliding window (Allow) or in a token bucket (Reserve). One Limiter uses
// only one of the two. It is safe for concurrent use.
type Limiter[K comparable] struct {
	period  time.Duration
	maxKeys int

	mu    sync.Mutex
	keys  map[K]*usage
	swept time.Time
}

type usage struct {
	idle   time.Time   // when the window is empty or the bucket is full again
	events []time.Time // in the window, oldest first
}

// New returns a limiter. period is the length of the window, or the time in which an empty bucket fills. While maxKeys
// keys are in use, the events of other keys are refused. 0 means no bound, and suits only authenticated keys.
func New[K comparable](period time.Duration, maxKeys int) *Limiter[K] {
	return &Limiter[K]{period: period, maxKeys: maxKeys, keys: map[K]*usage{}}
}

// Allow counts an event and returns true if the key has had fewer than limit events within the period.
func (l *Limiter[K]) Allow(key K, limit int64, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.usageOf(key, now)
	if u == nil {
		return false
	}

	for len(u.events) > 0 && now.Sub(u.events[0]) >= l.period {
		u.events = u.events[1:]
	}
	if int64(len(u.events)) >= limit {
		return false
	}

	u.events = append(u.events, now)
	u.idle = now.Add(l.period)
	return true
}

// Refund removes the event that Allow counted at the given time.
func (l *Limiter[K]) Refund(key K, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.keys[key]
	if u == nil {
		return
	}

	if i := slices.IndexFunc(u.events, at.Equal); i >= 0 {
		u.events = slices.Delete(u.events, i, i+1)
	}
	if len(u.events) == 0 {
		delete(l.keys, key)
	}
}

// Reserve returns the time until the key's bucket has a token, and takes that token if the delay is at most maxWait.
// The bucket gains perSecond tokens per second; 0 means no limit.
func (l *Limiter[K]) Reserve(key K, perSecond int64, maxWait time.Duration, now time.Time) (delay time.Duration, ok bool) {
	if perSecond == 0 {
		return 0, true
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.usageOf(key, now)
	if u == nil {
		return l.period, false
	}

	refill := max(0, u.idle.Sub(now)) + time.Second/time.Duration(perSecond)
	delay = max(0, refill-l.period)
	if delay > maxWait {
		return delay, false
	}

	u.idle = now.Add(refill)
	return delay, true
}

// usageOf returns a key's usage; nil if there is no room for another key. It deletes the idle keys once per period,
// and when it needs room.
func (l *Limiter[K]) usageOf(key K, now time.Time) *usage {
	noRoom := func() bool { return l.maxKeys > 0 && len(l.keys) >= l.maxKeys && l.keys[key] == nil }
	if noRoom() || now.Sub(l.swept) >= l.period {
		maps.DeleteFunc(l.keys, func(_ K, u *usage) bool { return !u.idle.After(now) })
		l.swept = now
	}
	if noRoom() {
		return nil
	}

	if l.keys[key] == nil {
		l.keys[key] = &usage{idle: now}
	}
	return l.keys[key]
}

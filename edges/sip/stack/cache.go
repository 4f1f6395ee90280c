package stack

import (
	"sync"
	"time"
)

// maxCached bounds the entries of a Cache, whose keys come from peers.
const maxCached = 10_000

// Cache holds the results of routing lookups, which each NOTIFY needs. It drops all of them every DNSCacheTime, and
// when it is full. The zero value is ready for use.
type Cache[K comparable, V any] struct {
	mu      sync.Mutex
	since   time.Time
	entries map[K]V
}

// Get returns an entry.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire()
	value, ok = c.entries[key]
	return value, ok
}

// Put adds an entry.
func (c *Cache[K, V]) Put(key K, value V) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire()
	c.entries[key] = value
}

func (c *Cache[K, V]) expire() {
	if now := time.Now(); now.Sub(c.since) > DNSCacheTime || len(c.entries) >= maxCached {
		c.since, c.entries = now, map[K]V{}
	}
}

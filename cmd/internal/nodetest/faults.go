package nodetest

import (
	"strconv"
	"strings"
	"time"
)

// The delay of a local network. Without any, a loop over the network would stop the virtual clock.
const (
	LANDelay  = 100 * time.Microsecond
	LANJitter = 400 * time.Microsecond
)

// wanRoundTrip is the round-trip time between two sites.
const wanRoundTrip = 80 * time.Millisecond

// Cut holds back what a sends to b.
func (c *Cluster) Cut(a, b *Host) {
	c.mesh.trace.notef("cut %s > %s", a.Name, b.Name)
	c.Net.Cut(a.Name, b.Name)
}

// Isolate partitions a host from all others, in both directions.
func (c *Cluster) Isolate(h *Host) {
	for _, other := range c.Hosts() {
		if other != h {
			c.Cut(h, other)
			c.Cut(other, h)
		}
	}
}

// Heal removes all cuts and delays, and ends the stalls of disks.
func (c *Cluster) Heal() {
	c.mesh.trace.notef("heal")
	c.Net.HealAll()
	c.SetDelay(LANDelay, LANJitter)
	for _, h := range c.Hosts() {
		h.SetDisk(Disk{Latency: h.Disk().Latency})
	}
}

// SetDelay gives all bytes between hosts a delay of base to base plus jitter, in addition to that between sites.
func (c *Cluster) SetDelay(base, jitter time.Duration) {
	c.Net.SetDelay(func(from, to string) (time.Duration, time.Duration) {
		if a, b := c.siteOf(from), c.siteOf(to); a != b && a != "" && b != "" {
			return base + wanRoundTrip/2, jitter
		}
		return base, jitter
	})
}

// siteOf returns the site of a node; "" for a node without one and for a client's host.
func (c *Cluster) siteOf(name string) string {
	sites := c.mesh.o.Sites
	if len(sites) == 0 {
		return ""
	}

	i, err := strconv.Atoi(strings.TrimPrefix(name, "n"))
	if err != nil || i < 1 || i > len(sites) {
		return ""
	}
	return sites[i-1]
}

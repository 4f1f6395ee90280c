package simnode

import (
	"strconv"
	"strings"
	"time"
)

// WitnessSite is the entry of Options.Sites that makes its node a witness.
const WitnessSite = "witness"

// wanRoundTrip is the round-trip time between two sites.
const wanRoundTrip = 80 * time.Millisecond

// siteOf returns the site of a node; "" for a node without one and for a client's host.
func (c *Cluster) siteOf(name string) string {
	i, err := strconv.Atoi(strings.TrimPrefix(name, "n"))
	if err != nil || i < 1 || i > len(c.o.Sites) {
		return ""
	}
	return c.o.Sites[i-1]
}

func (c *Cluster) wanDelay(from, to string) time.Duration {
	if a, b := c.siteOf(from), c.siteOf(to); a != b && a != "" && b != "" {
		return wanRoundTrip / 2
	}
	return 0
}

// Site returns the hosts of a site.
func (c *Cluster) Site(site string) []*Host {
	return keep(c.Hosts(), func(h *Host) bool { return c.siteOf(h.Name) == site })
}

package simnode

import (
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/log"
	"muster/replication"
)

// Play plays lines of a script:
//
//	kill NODE             kill -9; what was not synced is lost
//	stop, start NODE      SIGTERM; run the process again
//	isolate NODE          cut it off in both directions
//	cut A B               cut one link
//	heal                  no cuts, delays and stalls any more
//	snapshot NODE         take one, and cut the log
//	failover NODE         its users go to their backups, by order
//	fallback NODE         and come back
//	lead                  hand on the leadership
//	wait DURATION         time passes
func (c *Cluster) Play(lines []string) {
	for _, line := range lines {
		c.Trace.Notef("step: %s", line)
		words := strings.Fields(line)
		switch words[0] {
		case "wait":
			time.Sleep(c.duration(words[1]))
		case "heal":
			c.Heal()
		case "lead":
			c.lead()
		case "cut":
			a, b := c.Host(words[1]), c.Host(words[2])
			c.Cut(a, b)
			c.Cut(b, a)
		default:
			c.nodeStep(words[0], c.Host(words[1]))
		}
	}
}

func (c *Cluster) nodeStep(word string, h *Host) {
	switch word {
	case "kill":
		h.Kill(0)
	case "stop":
		h.Stop()
	case "start":
		h.Start()
	case "isolate":
		c.Isolate(h)
	case "snapshot":
		if n := h.Node(); n != nil {
			ctx, cancel := within(5 * time.Second)
			defer cancel()
			for _, g := range []*replication.Group{n.Group(), n.Messages()} {
				if err := g.Snapshot(ctx); err != nil {
					c.Trace.Notef("no snapshot of the %s log: %v", g.Name(), err) // a node without anything new, or just stalled
				}
			}
		}
	case "failover":
		c.order(h, cluster.FailoverEntry)
	case "fallback":
		c.order(h, cluster.FallbackEntry)
	default:
		c.t.Fatalf("script: unknown verb %q", word)
	}
}

// order proposes an entry about a host through some node that serves; it may be refused.
func (c *Cluster) order(h *Host, entry func(uint32) *log.Entry) {
	for _, via := range c.Ready() {
		res, err := via.Propose(entry(h.ID))
		if err != nil {
			continue
		}
		if res[0].Err != nil {
			c.Trace.Notef("refused: %v", res[0].Err)
		}
		return
	}
}

func (c *Cluster) lead() {
	h := c.Leader()
	if h == nil {
		return
	}
	ctx, cancel := within(5 * time.Second)
	defer cancel()
	for _, g := range []*replication.Group{h.Node().Group(), h.Node().Messages()} { // each leader that this host is
		if err := g.TransferLeadership(ctx); err != nil {
			c.Trace.Notef("leadership of the %s log stays: %v", g.Name(), err) // nobody is there to take it
		}
	}
}

func (c *Cluster) duration(s string) time.Duration {
	c.t.Helper()
	d, err := time.ParseDuration(s)
	if err != nil {
		c.t.Fatalf("script: %v", err)
	}
	return d
}

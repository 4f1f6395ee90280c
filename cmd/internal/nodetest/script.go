package nodetest

import (
	"context"
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/log"
	"muster/replication"
)

// Play plays lines of a script:
//
//	kill NODE             kill -9; what was not synchronized is lost
//	stop, start NODE      SIGTERM; run the process again
//	isolate NODE          partition it in both directions
//	cut A B               cut one link
//	heal                  end all cuts, delays and stalls
//	snapshot NODE         take one, and truncate the log
//	failover NODE         move its users to their backups
//	fallback NODE         move them back
//	lead                  transfer the leadership
//	wait DURATION         let time pass
func (c *Cluster) Play(lines []string) {
	for _, line := range lines {
		c.mesh.trace.notef("step: %s", line)
		words := strings.Fields(line)
		switch words[0] {
		case "wait":
			d, err := time.ParseDuration(words[1])
			check(c.t, err)
			time.Sleep(d)
		case "heal":
			c.Heal()
		case "lead":
			if h := c.Leader(); h != nil {
				c.onBothLogs(h, (*replication.Group).TransferLeadership)
			}
		case "cut":
			a, b := c.Host(words[1]), c.Host(words[2])
			c.Cut(a, b)
			c.Cut(b, a)
		case "kill":
			c.Host(words[1]).Kill(0)
		case "stop":
			c.Host(words[1]).Stop()
		case "start":
			c.Host(words[1]).Start()
		case "isolate":
			c.Isolate(c.Host(words[1]))
		case "snapshot":
			c.onBothLogs(c.Host(words[1]), (*replication.Group).Snapshot)
		case "failover":
			c.order(cluster.FailoverEntry(c.Host(words[1]).ID))
		case "fallback":
			c.order(cluster.FallbackEntry(c.Host(words[1]).ID))
		default:
			c.t.Fatalf("script: unknown verb in %q", line)
		}
	}
}

// order proposes an entry through some node that serves. It may be rejected.
func (c *Cluster) order(entry *log.Entry) {
	for _, via := range c.Ready() {
		if results, err := via.Propose(entry); err == nil {
			c.mesh.trace.notef("result: %v", results[0].Err)
			return
		}
	}
}

// onBothLogs ignores errors: a log may have nothing new for a snapshot, or no other node to lead it.
func (c *Cluster) onBothLogs(h *Host, fn func(*replication.Group, context.Context) error) {
	_ = h.Call(5*time.Second, func(ctx context.Context, n Node) error {
		c.mesh.trace.notef("control log: %v; message log: %v", fn(n.Group(), ctx), fn(n.Messages(), ctx))
		return nil
	})
}

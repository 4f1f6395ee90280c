package nodetest

import (
	"context"
	"time"

	"muster/fsm"
	"muster/replication"
)

// Verify ends all faults and waits for all nodes. It fails the test if their tables differ, or if one has recovered from a panic.
func (c *Cluster) Verify() {
	c.t.Helper()
	c.Heal()
	c.startAll(30 * time.Second)
	time.Sleep(10 * time.Second) // for leadership transfers and fallbacks
	c.converge(10 * time.Second)
	c.checkTables()
	for _, text := range c.mesh.trace.recovered() {
		c.t.Errorf("a node recovered from a panic: %s", text)
	}
}

// converge waits until all running nodes have applied what the leader has committed.
func (c *Cluster) converge(most time.Duration) {
	c.t.Helper()
	c.Until("equal indexes", most, func() bool {
		indexes := map[uint64]bool{}
		for _, h := range c.Hosts() {
			n := h.Node()
			if n == nil {
				continue
			}
			applied := n.State().Applied()
			if n.Group().Commit() > applied || n.Messages().Commit() > n.MessageState().Applied() {
				return false
			}
			indexes[applied] = true
		}
		return len(indexes) == 1 && c.Leader() != nil
	})
}

// checkTables compares the nodes' tables at one index, and each node's tables with its own digests.
func (c *Cluster) checkTables() {
	n := c.Leader().Node()
	for _, g := range []*replication.Group{n.Group(), n.Messages()} {
		ctx, cancel := context.WithTimeout(c.t.Context(), CommandTimeout)
		report, err := g.CompareDigests(ctx)
		cancel()
		switch {
		case err != nil:
			c.t.Errorf("digests of the %s log cannot be compared: %v", g.Name(), err)
		case !report.Equal:
			c.t.Errorf("tables of the %s log differ: %+v", g.Name(), report.Tables)
		case len(report.Missing) > 0:
			c.t.Errorf("no digests of the %s log from %v", g.Name(), report.Missing)
		}
	}
	for _, h := range c.Running() {
		for _, m := range []*fsm.Machine{h.Node().State(), h.Node().MessageState()} {
			if err := m.VerifyDigests(); err != nil {
				c.t.Errorf("%s: %v", h.Name, err)
			}
		}
	}
}

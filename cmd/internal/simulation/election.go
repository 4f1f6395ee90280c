package simulation

import (
	"slices"
	"time"

	"muster/cmd/internal/nodetest"
)

const (
	// electionLimit is the part of a failover's 5 seconds (availability.md) that an election may take.
	electionLimit = 3 * time.Second
	// slowDiskMemory is how long a slow disk still extends the election timeout (health.md).
	slowDiskMemory = 30 * time.Second
)

// voter is a running node that votes in a Raft log, by its own configuration.
type voter struct {
	*machine
	id     uint32
	voters []uint32
	leads  bool
}

// checkElections checks that a quorum whose nodes reach each other elects a leader in time.
func (w *world) checkElections(c *cluster) {
	for i, name := range []string{controlLog: "control", messageLog: "message"} {
		if w.rebuilding != nil || time.Since(w.diskFault) < slowDiskMemory || time.Since(w.shortage) < shortageHold || !w.leaderless(c.voters(i)) {
			c.led[i] = time.Now()
		} else if waited := min(time.Since(c.led[i]), time.Since(w.changed)); waited > electionLimit {
			w.violate("health.leader", "a quorum of %s is connected, but its %s log has had no leader for %v", c.name, name, waited)
		}
	}
}

func (c *cluster) voters(log int) (all []voter) {
	for _, m := range c.machines {
		m.inspect(func(n nodetest.Node) {
			g := logsOf(n)[log]
			all = append(all, voter{m, n.Identity().NodeID, g.Voters(), g.IsLeader()})
		})
	}
	return filter(all, func(v voter) bool { return slices.Contains(v.voters, v.id) })
}

// leaderless reports whether some voters form a quorum, and no voter leads.
func (w *world) leaderless(all []voter) bool {
	return !slices.ContainsFunc(all, func(v voter) bool { return v.leads }) && w.formsQuorum(nil, all)
}

// formsQuorum reports whether members, with some of the candidates, are a quorum for each of them.
func (w *world) formsQuorum(members, candidates []voter) bool {
	if len(candidates) > 0 {
		return w.formsQuorum(members, candidates[1:]) || w.formsQuorum(append(members, candidates[0]), candidates[1:])
	}
	return len(members) > 0 && !slices.ContainsFunc(members, func(a voter) bool {
		return 2*len(members) <= len(a.voters) ||
			slices.ContainsFunc(members, func(b voter) bool { return !slices.Contains(a.voters, b.id) || w.Net.IsCut(a.Address, b.Address) })
	})
}

package replication

import "slices"

// witnessPatience multiplies a witness's election timeouts, so that another voter usually wins first. A witness must
// still be able to win: after the loss of a site it can be the only voter left with the last committed entries.
const witnessPatience = 2

func (g *Group) isWitness(node uint32) bool {
	return g.cfg.Members != nil && slices.ContainsFunc(g.cfg.Members(), func(m Member) bool { return m.ID == node && m.Witness })
}

// noteWitness caches whether this node is a witness, for callers that must not read the node table.
func (g *Group) noteWitness() { g.witness.Store(g.isWitness(g.cfg.NodeID)) }

// yieldAsWitness transfers a witness's leadership to the most advanced voter. The leader is ready by then, so a
// reachable voter has all of its log. A failed transfer is repeated at the next leadership check.
func (g *Group) yieldAsWitness() {
	if !g.witness.Load() || !g.ready.Load() {
		return
	}
	if voters, _ := g.servers(); len(voters) < 2 {
		return
	}
	err := g.within(changeTime, g.raft.LeadershipTransfer())
	g.cfg.Logger.Info("leadership_handed_on", "log", g.cfg.Name, "reason", "this node is a witness", "err", err)
}

package replication

import "slices"

// A witness stands for election like any voter: after the loss of a site it can be the only one left with the last
// committed entries. A longer timeout would delay the others, because a voter refuses pre-votes until its own has run out.

func (g *Group) isWitness(node uint32) bool {
	return g.cfg.Members != nil && slices.ContainsFunc(g.cfg.Members(), func(m Member) bool { return m.ID == node && m.Witness })
}

// yieldAsWitness transfers a witness's leadership to the most advanced voter. The leader is ready by then, so a
// reachable voter has all of its log. A failed transfer is repeated at the next leadership check.
func (g *Group) yieldAsWitness() {
	if !g.ready.Load() || !g.isWitness(g.cfg.NodeID) {
		return
	}
	if voters, _ := g.servers(); len(voters) < 2 {
		return
	}
	err := g.transfer(changeTime, 0)
	g.cfg.Logger.Info("leadership_handed_on", "log", g.cfg.Name, "reason", "this node is a witness", "err", err)
}

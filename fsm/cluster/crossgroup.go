package cluster

import (
	"muster/fsm"
	"muster/fsm/config"
)

var crossGroup = config.Bool("ha.cross_group_failover", true, config.Cluster,
	"Serve users on the remaining nodes while their home node and backup are both down. Applies only to redundancy groups with high availability.")

// CrossGroup reports whether cross-group failover is in effect.
func CrossGroup(r fsm.Reader) bool {
	info, _ := Get(r)
	return info.Version >= SitesSince && crossGroup.Get(r, 0)
}

// ReadSeats is SeatsOf with the cross-group failover setting of r.
func ReadSeats(r fsm.Reader, nodes []Node) Seats {
	s := SeatsOf(nodes)
	s.crossGroup = CrossGroup(r)
	return s
}

// CrossGroup reports whether the seats take users whose home node and backup are both down.
func (s Seats) CrossGroup() bool { return s.crossGroup }

// Nodes returns the IDs of the seats. The caller must not change them.
func (s Seats) Nodes() []uint32 { return s.nodes }

// Resolve is the rule behind EffectiveHome, for callers that keep assignments and nodes in memory. Users with a
// backup, of whose two nodes neither is up, are spread over the seats by slot. Nothing is written for that, and
// it ends when either node starts: the start has a higher index than any epoch before it.
func (s Seats) Resolve(a Assignment, nodes func(uint32) (Node, bool)) (Home, bool) {
	h, ok := Resolve(a, nodes)
	if ok || !s.crossGroup || a.Backup == 0 {
		return h, ok
	}
	if h, ok = s.Home(string([]byte{a.Slot})); !ok {
		return Home{}, false
	}
	h.Epoch = max(h.Epoch, a.Revision)
	return h, true
}

// raiseSeatsEpoch keeps the seats' epoch rising when a node is removed, whose revision may have been the highest.
// The publisher's row carries it, as the publisher is always a member.
func raiseSeatsEpoch(tx *fsm.Tx, publisher uint32) {
	if tx.Version() < SitesSince {
		return
	}
	row, _ := loadNode(tx, "node.remove", publisher)
	row.Revision = tx.Index()
	tx.Save(NodeTable, nodeKey(publisher), row)
}

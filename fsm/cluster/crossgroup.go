package cluster

import (
	"muster/fsm"
	"muster/fsm/config"
)

var crossGroup = config.Bool("ha.cross_group_failover", true, config.Cluster,
	"Fail over users to nodes of other redundancy groups while their home node and backup node are both down. Applies only to redundancy groups with high availability.")

// CrossGroup reports whether cross-group failover is in effect. If so, a user whose home node and backup node are both
// down is served by a node of another redundancy group.
func CrossGroup(r fsm.Reader) bool {
	info, _ := Get(r)
	return info.Version >= SitesSince && crossGroup.Get(r, 0)
}

// ReadPlacement returns the Placement that distributes MUC rooms, s2s links and jobs over the given nodes. Unlike
// PlacementOf, it also reads the setting that lets users fail over to another redundancy group (see CrossGroup).
func ReadPlacement(r fsm.Reader, nodes []Node) Placement {
	s := PlacementOf(nodes)
	s.crossGroup = CrossGroup(r)
	return s
}

// CrossGroup reports whether a user whose home node and backup node are both down fails over to one of the remaining
// nodes.
func (s Placement) CrossGroup() bool { return s.crossGroup }

// Nodes returns the IDs of the nodes that can currently run MUC rooms, s2s links and jobs. The caller must not modify
// the slice.
func (s Placement) Nodes() []uint32 { return s.nodes }

// Resolve returns the node that currently serves a user. It is like EffectiveHome, but the caller supplies the user's
// assignment and the nodes from its own cache.
//
// If the user's home node and backup node are both down, a hash of the JID selects one of the remaining nodes. This
// requires that CrossGroup is on and that the user has a backup node. It needs no log entry. The user moves back when
// the home or backup node restarts.
//
// The version number Home.Epoch must increase whenever the user changes nodes. When the user moves back, it becomes the
// log index of the restart, which is higher than every earlier value.
func (s Placement) Resolve(a Assignment, nodes func(uint32) (Node, bool)) (Home, bool) {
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

// raisePlacementEpoch sets the publisher's Node.Revision to the current log index after another node was removed.
//
// The highest revision of all nodes serves as Home.Epoch, the version of the decision which node runs what. That
// version must never decrease, but the removed node may have had the highest revision. The publisher is used because it
// is always a member.
func raisePlacementEpoch(tx *fsm.Tx, publisher uint32) {
	if tx.Version() < SitesSince {
		return
	}
	row, _ := loadNode(tx, "node.remove", publisher)
	row.Revision = tx.Index()
	NodeTable.Put(tx, publisher, row)
}

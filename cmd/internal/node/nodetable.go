package node

import "muster/fsm/cluster"

// nodeTable is the decoded node table at a log index.
type nodeTable struct {
	index uint64
	nodes []cluster.Node
}

// nodes is cluster.Nodes for duties that run at every heartbeat. The caller must not change the result.
func (n *Node) nodes() []cluster.Node {
	index := n.machine.Applied() // it rises after the rows are written, so the rows are at least as new
	t := n.table.Load()
	if t == nil || t.index != index {
		t = &nodeTable{index, cluster.Nodes(n.machine)}
		n.table.Store(t)
	}
	return t.nodes
}

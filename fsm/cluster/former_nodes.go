package cluster

import (
	"maps"

	"muster/fsm"
	"muster/log"
)

// formerTable has the nodes that were removed, or that belonged to the cluster whose backup was restored.
var formerTable = fsm.NewTable[uint32, string]("cluster.former-nodes", fsm.Impersonal).Since(log.FormerNodeNames) // node ID → name

// rememberNames takes the cluster version that is in force after the entry.
func rememberNames(tx *fsm.Tx, version log.ClusterVersion, nodes ...Node) {
	if version < log.FormerNodeNames {
		return
	}
	for _, n := range nodes {
		formerTable.Put(tx, n.ID, n.Name)
	}
}

// NamesEver returns the names of the present and the former nodes by ID, for records that outlive a node. An ID is never
// used again, not even after a restore.
func NamesEver(r fsm.Reader) map[uint32]string {
	names := maps.Collect(formerTable.All(r))
	for _, n := range Nodes(r) {
		names[n.ID] = n.Name
	}
	return names
}

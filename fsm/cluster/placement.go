package cluster

import "github.com/cespare/xxhash/v2"

// Placement decides which node runs each MUC room, s2s link and job: the stateful work that belongs to no user. The
// mapping is not stored. Each node computes it from a key that names the room, link or job, and from the nodes that the
// log records as up. All nodes therefore agree at the same log index.
type Placement struct {
	nodes []uint32
	epoch uint64

	crossGroup bool // whether a user whose home node and backup node are both down fails over to one of the remaining nodes
}

// PlacementOf returns the Placement that distributes MUC rooms, s2s links and jobs over the given nodes. After a
// failover, a node gets none of this work until all of its users have moved back. Such a node is used earlier only if
// no other node is available.
func PlacementOf(nodes []Node) Placement {
	var s Placement
	var spare []uint32
	for _, n := range nodes {
		s.epoch = max(s.epoch, n.Revision)
		switch {
		case !n.Up || n.Witness:
		case n.Failover != nil:
			spare = append(spare, n.ID)
		default:
			s.nodes = append(s.nodes, n.ID)
		}
	}
	if len(s.nodes) == 0 {
		s.nodes = spare
	}
	return s
}

// Home returns the node that runs the MUC room, s2s link or job with the given key, or false if no node is up. It uses
// rendezvous hashing: each node gets a score for the key, the best node runs the work, and the second best is the
// backup. Adding or removing a node thus moves only the keys that this node gains or loses.
func (s Placement) Home(key string) (Home, bool) {
	h := Home{Epoch: s.epoch}
	var first, second uint64
	for _, n := range s.nodes { // sorted by ID, so the lowest ID wins a tie
		switch r := rank(key, n); {
		case h.Node == 0 || r > first:
			h.Node, h.Backup, first, second = n, h.Node, r, first
		case h.Backup == 0 || r > second:
			h.Backup, second = n, r
		}
	}
	return h, h.Node != 0
}

// rank hashes a node ID together with the key of a MUC room, s2s link or job. The node with the highest result runs
// that work (rendezvous hashing).
func rank(key string, node uint32) uint64 {
	var d xxhash.Digest
	d.Reset()
	_, _ = d.Write([]byte{byte(node >> 24), byte(node >> 16), byte(node >> 8), byte(node)})
	_, _ = d.WriteString(key)
	return d.Sum64()
}

package cluster

import "github.com/cespare/xxhash/v2"

// Seats are the nodes among which everything is spread that has an order and a
// state of its own and is no user: rooms, links to other servers, jobs. Nothing
// is written for them: a place follows from its key and from the nodes that the
// log says are up, so that every node finds the same one at the same index.
type Seats struct {
	nodes []uint32
	epoch uint64

	crossGroup bool // users whose home node and backup are both down are spread over the seats
}

// SeatsOf returns the seats of a cluster. A node that has failed over takes part
// again when it has all of its users back; without any other node it does at once.
func SeatsOf(nodes []Node) Seats {
	var s Seats
	var spare []uint32
	for _, n := range nodes {
		s.epoch = max(s.epoch, n.Revision)
		switch {
		case !n.Up || n.Witness || n.NewestVersion < PlacesSince:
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

// PlacesSince is the cluster version that a node must know to hold places.
const PlacesSince = 2

// Home returns where the place of that key is: the node that ranks first for the
// key, with the second as its backup; false if no node is up. When a node comes
// or goes, only the places move that it held or takes (rendezvous hashing).
func (s Seats) Home(key string) (Home, bool) {
	h := Home{Epoch: s.epoch}
	var first, second uint64
	for _, n := range s.nodes { // in order of id, which decides between equals
		switch r := rank(key, n); {
		case h.Node == 0 || r > first:
			h.Node, h.Backup, first, second = n, h.Node, r, first
		case h.Backup == 0 || r > second:
			h.Backup, second = n, r
		}
	}
	return h, h.Node != 0
}

// rank is how much a node is the one for a key.
func rank(key string, node uint32) uint64 {
	var d xxhash.Digest
	d.Reset()
	_, _ = d.Write([]byte{byte(node >> 24), byte(node >> 16), byte(node >> 8), byte(node)})
	_, _ = d.WriteString(key)
	return d.Sum64()
}

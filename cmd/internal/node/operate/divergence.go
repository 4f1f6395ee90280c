package operate

import (
	"slices"

	"muster/replication"
)

// Outvoted returns the tables of which more than half of all nodes have one
// other content than this one, at the same index. Two nodes cannot outvote each other.
func Outvoted(nodes []replication.NodeHealth, self uint32) (tables []string) {
	i := slices.IndexFunc(nodes, func(n replication.NodeHealth) bool { return n.Node == self })
	if i < 0 {
		return nil
	}
	own := nodes[i]

	// This runs at every health poll, and normally all nodes agree.
	others := map[string][]uint64{} // by table, the digests of the nodes that disagree about any table
	for _, n := range nodes {
		if n.Index != own.Index || slices.Equal(n.Digests, own.Digests) {
			continue
		}
		for _, d := range n.Digests {
			others[d.Table] = append(others[d.Table], d.Digest)
		}
	}

	for _, mine := range own.Digests {
		votes := map[uint64]int{}
		for _, digest := range others[mine.Table] {
			votes[digest]++
		}
		for digest, count := range votes {
			if digest != mine.Digest && 2*count > len(nodes) {
				tables = append(tables, mine.Table)
			}
		}
	}
	return tables
}

package replication

import (
	"sync"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/replication/mesh"
	"muster/replication/pki"
)

// ClusterMembers returns a Config.Members that reads the node table.
func ClusterMembers(r fsm.Reader) func() []Member {
	return func() []Member {
		var out []Member
		primary := cluster.PrimarySite(r)
		for _, n := range cluster.Nodes(r) {
			out = append(out, Member{ID: n.ID, Name: n.Name, Down: !n.Up, Site: n.Site, Primary: primary != "" && n.Site == primary, Witness: n.Witness})
		}
		return out
	}
}

// Directory supplies the mesh with membership and addresses. The node table is authoritative, with one exception: a
// node deleted from it remains a member, at its last address, until no log's Raft configuration lists it. If
// disconnected at once, a removed leader could neither transfer leadership nor be outvoted in a log with two voters.
type Directory struct {
	r      fsm.Reader
	joined []pki.Peer

	mu     sync.Mutex
	groups []*Group
	last   map[uint32]string // each node's address at its last lookup in the node table
	hints  map[uint32]addressHint
}

// NewDirectory returns a Directory that reads the node table from r. For nodes not yet in the table, it uses the member
// list that this node received when it joined (the joined argument).
func NewDirectory(r fsm.Reader, joined []pki.Peer) *Directory {
	return &Directory{r: r, joined: joined, last: map[uint32]string{}, hints: map[uint32]addressHint{}}
}

// Watch adds a group to those whose Raft configuration the directory consults.
func (d *Directory) Watch(g *Group) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.groups = append(d.groups, g)
}

// Listed reports whether a node is in the Raft configuration of the named log, or of any log if name is "".
func (d *Directory) Listed(node uint32, name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, g := range d.groups {
		if (name == "" || g.cfg.Name == name) && g.Lists(node) {
			return true
		}
	}
	return false
}

// Member implements mesh.Config.Member. An ID above the highest one in the local state is Unknown, because this node
// may be lagging.
func (d *Directory) Member(node uint32) mesh.MemberState {
	if _, ok := cluster.NodeByID(d.r, node); ok {
		return mesh.Present
	}
	row, ok := cluster.InfoTable.Get(d.r, fsm.None{})
	switch {
	case !ok || node > row.LastNode:
		return mesh.Unknown
	case d.Listed(node, ""):
		return mesh.Present
	}
	return mesh.Removed
}

// AddrOf implements mesh.Config.AddrOf. It returns a node's address from the node table, unless a newer one was
// announced.
func (d *Directory) AddrOf(node uint32) (string, bool) {
	addr := d.listedAddr(node)
	d.mu.Lock()
	defer d.mu.Unlock()
	if hint, ok := d.hints[node]; ok && hint.Was == addr {
		addr = hint.Addr
	}
	return addr, addr != ""
}

// listedAddr returns a node's address from the node table or the member list received at joining, or "".
func (d *Directory) listedAddr(node uint32) string {
	n, ok := cluster.NodeByID(d.r, node)
	d.mu.Lock()
	defer d.mu.Unlock()
	if ok {
		d.last[node] = n.ClusterAddr
	}
	if addr := d.last[node]; ok || addr != "" {
		return addr
	}
	for _, p := range d.joined {
		if p.ID == node {
			return p.Addr
		}
	}
	return ""
}

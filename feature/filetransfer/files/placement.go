package files

import (
	"math"
	"slices"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/fsm/cluster"
)

const (
	copies   = 2                // replicas of each file, in as many sites
	awayTime = 15 * time.Minute // downtime after which a node's replicas are recreated elsewhere
	forever  = time.Duration(math.MaxInt64)

	serviceName = "files" // of edges/http/files
)

// storeNode is a member that stores files.
type storeNode struct {
	cluster.Node
	stopped  bool // an administrator stopped its file service
	draining bool // it is about to be removed
}

func (n storeNode) serves() bool { return n.Up && !n.stopped }

// layout decides where replicas belong. Uploads, repair, drain and cleanup all use it.
type layout struct {
	nodes    map[uint32]storeNode
	reliable map[uint32]bool // nodes whose replicas count
	targets  []cluster.Node  // nodes that accept new replicas
	replicas int             // that each file can have
	sites    int             // that each file must span; 0 with fewer than two sites
}

// layout returns the current layout. The replicas of a node that has been down for less than grace still count.
func (f *Feature) layout(grace time.Duration) layout {
	var nodes []storeNode
	for _, n := range cluster.Nodes(f.r.State()) {
		nodes = append(nodes, storeNode{n, slices.Contains(cluster.StoppedServices(f.r.State(), n.ID), serviceName), f.drains.leased(n.ID)})
	}
	return newLayout(nodes, time.Now(), grace)
}

func newLayout(nodes []storeNode, now time.Time, grace time.Duration) layout {
	l := layout{nodes: map[uint32]storeNode{}, reliable: map[uint32]bool{}}
	var reliable []uint32
	for _, n := range nodes {
		if n.Witness {
			continue
		}
		l.nodes[n.ID] = n
		if n.draining || !n.serves() && (grace == 0 || !n.Up && now.Sub(n.Since) >= grace) {
			continue
		}
		l.reliable[n.ID], reliable = true, append(reliable, n.ID)
		if n.serves() {
			l.targets = append(l.targets, n.Node)
		}
	}
	l.replicas = min(copies, len(reliable))
	if len(l.sitesOf(reliable)) >= copies {
		l.sites = copies
	}
	return l
}

// sitesOf returns the distinct sites of nodes. A node without a site is in none.
func (l layout) sitesOf(nodes []uint32) (sites []string) {
	for _, id := range nodes {
		if site := l.nodes[id].Site; site != "" && !slices.Contains(sites, site) {
			sites = append(sites, site)
		}
	}
	return sites
}

func (l layout) spansSites(nodes []uint32) bool { return len(l.sitesOf(nodes)) >= l.sites }

// sufficient reports whether replicas on these nodes protect a file as well as the cluster can.
func (l layout) sufficient(nodes []uint32) bool {
	return len(nodes) >= max(l.replicas, 1) && l.spansSites(nodes)
}

func (l layout) serves(node uint32) bool { return l.nodes[node].serves() }

func (l layout) member(node uint32) bool { return l.nodes[node].ID != 0 }

// active reports whether a node is running and is not being drained.
func (l layout) active(node uint32) bool { return l.serves(node) && l.reliable[node] }

func filter(nodes []uint32, keep func(uint32) bool) []uint32 {
	return slices.DeleteFunc(slices.Clone(nodes), func(id uint32) bool { return !keep(id) })
}

// next returns the best node to add to chosen: one in another site first, and a current holder before a new one.
// It returns 0 if no node that is not in tried would improve the file's protection.
func (l layout) next(file state.File, chosen, tried []uint32) uint32 {
	pick := func(fits func(uint32) bool) uint32 {
		for _, usable := range []func(uint32) bool{l.active, func(id uint32) bool { return l.reliable[id] }} {
			for _, id := range file.Holders {
				if usable(id) && fits(id) {
					return id
				}
			}
		}
		if ranked := filter(rank(file.Copy, l.targets), fits); len(ranked) > 0 {
			return ranked[0]
		}
		return 0
	}
	fresh := func(id uint32) bool { return !slices.Contains(chosen, id) && !slices.Contains(tried, id) }
	if sites := l.sitesOf(chosen); len(sites) < l.sites {
		if id := pick(func(id uint32) bool {
			return fresh(id) && l.nodes[id].Site != "" && !slices.Contains(sites, l.nodes[id].Site)
		}); id != 0 {
			return id
		}
	}
	if len(chosen) < l.replicas {
		return pick(fresh)
	}
	return 0
}

// choose returns the nodes that should hold a file. accept is asked about each one that is running, and may refuse it.
func (l layout) choose(file state.File, accept func(node uint32) bool) (chosen []uint32) {
	var tried []uint32
	for id := l.next(file, nil, nil); id != 0; id = l.next(file, chosen, tried) {
		if tried = append(tried, id); !l.serves(id) || accept(id) {
			chosen = append(chosen, id)
		}
	}
	return chosen
}

// move is a change of a file's holders.
type move struct {
	file      string
	add, drop []uint32
}

func (m move) empty() bool { return len(m.add)+len(m.drop) == 0 }

// moveTo returns the change that follows once the chosen nodes that are running have the file. A holder that is down
// stays listed, since it may return with the file. A running holder is dropped only if running nodes suffice without it.
func (l layout) moveTo(file state.File, chosen []uint32) move {
	m, present := move{file: file.ID}, filter(chosen, l.serves)
	if len(present) == 0 {
		return m
	}
	m.add = filter(present, func(id uint32) bool { return !slices.Contains(file.Holders, id) })
	m.drop = filter(file.Holders, func(id uint32) bool {
		return !l.member(id) || l.active(id) && !slices.Contains(chosen, id) && l.sufficient(present)
	})
	return m
}

// plan returns the change that a file needs if every copy succeeds. Without a running holder there is no source to copy from.
func (l layout) plan(file state.File) move {
	if file.Object != "" || !slices.ContainsFunc(file.Holders, l.serves) {
		return move{}
	}
	return l.moveTo(file, l.choose(file, func(uint32) bool { return true }))
}

// sources returns the nodes to read a file from: this node, then holders before others, nearest first.
// A node that is not listed as a holder may have a replica that it has not registered yet.
func (l layout) sources(file state.File, self uint32) []uint32 {
	var others []uint32
	for id := range l.nodes {
		if id != self && l.serves(id) {
			others = append(others, id)
		}
	}
	distance := func(id uint32) (d int) {
		if !slices.Contains(file.Holders, id) {
			d += 2
		}
		if l.nodes[id].Site != l.nodes[self].Site {
			d++
		}
		return d
	}
	slices.Sort(others)
	slices.SortStableFunc(others, func(a, b uint32) int { return distance(a) - distance(b) })
	return append([]uint32{self}, others...)
}

// rank orders nodes for a name, each name in another way.
func rank(name string, nodes []cluster.Node) (ids []uint32) {
	for len(nodes) > 0 {
		seats := cluster.PlacementOf(nodes)
		home, ok := seats.Home(name)
		if !ok {
			break
		}
		ids = append(ids, home.Node)
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(n cluster.Node) bool { return n.ID == home.Node })
	}
	return ids
}

package replication

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/internal/storage/smallfile"
)

// A node with a new address cannot write it to the node table until a leader reaches the node. Nodes therefore also
// announce their addresses to each other outside the log, and relay the announcements that they receive (DESIGN.md,
// "Addresses").

const (
	announceRPC rpc.Member[string, map[uint32]string] = "addresses"

	announceInterval = time.Second
	// announceTTL is how long a node's own announcement takes precedence over any other for that node. This prevents a
	// cloned machine from diverting the traffic of a running node.
	announceTTL = 3 * announceInterval
	maxAddress  = 300 // maximum length of a host:port address, in bytes

	renumberFile = "addresses.json" // file in the data directory that holds new addresses until the node table has them
)

// addressHint overrides a node's address in the node table until the table's address changes.
type addressHint struct {
	Addr string `json:"addr"`
	Was  string `json:"was"` // the node table's address when the hint was recorded

	announced time.Time // when the node itself announced it; zero if another node or an administrator did
}

// recordHint records a node's address and reports whether the effective address changed. The firsthand argument is true
// if the node itself announced the address.
func (d *Directory) recordHint(node uint32, addr string, firsthand bool) (changed bool) {
	if checkAddress(addr) != nil {
		return false
	}
	before, _ := d.AddrOf(node)
	hint := addressHint{Addr: addr, Was: d.listedAddr(node)}
	if firsthand {
		hint.announced = time.Now()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if old := d.hints[node]; time.Since(old.announced) < announceTTL && (!firsthand || old.Addr != addr) {
		return false
	}
	d.hints[node] = hint
	return before != addr
}

// announced returns the addresses that their owners announced directly to this node within the last announceTTL.
func (d *Directory) announced() map[uint32]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := map[uint32]string{}
	for node, hint := range d.hints {
		if time.Since(hint.announced) < announceTTL {
			out[node] = hint.Addr
		}
	}
	return out
}

// Announce sends this node's address to all members and collects theirs until ctx ends. It starts with the addresses
// that Renumber stored in the data directory.
func (d *Directory) Announce(ctx context.Context, g *Group, data, addr string) {
	learn := func(node uint32, addr string, firsthand bool) {
		if node != g.cfg.NodeID && d.recordHint(node, addr, firsthand) {
			g.cfg.Logger.Info("peer_address_learned", "peer", node, "address", addr)
		}
	}
	g.Handle(announceRPC, func(_ context.Context, from uint32, addr string) (map[uint32]string, error) {
		learn(from, addr, true)
		return d.announced(), nil
	})
	path := g.cfg.FS.PathJoin(data, renumberFile)
	renumbered := readHints(g.cfg.FS, path)
	for node, hint := range renumbered {
		if hint.Was == d.listedAddr(node) {
			learn(node, hint.Addr, false)
		}
	}
	var (
		calls sync.WaitGroup
		busy  sync.Map // set of nodes with a call in flight, so that an unreachable node does not delay the others
	)
	defer calls.Wait()
	for {
		for _, node := range d.memberIDs() {
			if _, waiting := busy.LoadOrStore(node, true); waiting || node == g.cfg.NodeID {
				continue
			}
			calls.Go(func() {
				defer busy.Delete(node)
				for other, addr := range announceTo(ctx, g, node, addr) {
					learn(other, addr, false)
				}
			})
		}
		if len(renumbered) > 0 && d.superseded(renumbered) && g.cfg.FS.Remove(path) == nil {
			renumbered = nil
		}
		select {
		case <-pause.Tick(announceInterval):
		case <-ctx.Done():
			return
		}
	}
}

// announceTo sends addr to a node and returns the addresses that were announced directly to that node. It returns nil
// if the node is down or runs an older release.
func announceTo(ctx context.Context, g *Group, node uint32, addr string) map[uint32]string {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	known, _ := g.Call(ctx, node, announceRPC, addr)
	return known
}

// memberIDs returns the IDs in the node table or, while the table is empty, those received when this node joined.
func (d *Directory) memberIDs() (ids []uint32) {
	for _, n := range cluster.Nodes(d.r) {
		ids = append(ids, n.ID)
	}
	if len(ids) == 0 {
		for _, p := range d.joined {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// superseded reports whether the node table has made every hint obsolete.
func (d *Directory) superseded(hints map[uint32]addressHint) bool {
	for node, hint := range hints {
		if n, ok := cluster.NodeByID(d.r, node); ok && n.ClusterAddr == hint.Was && hint.Was != hint.Addr {
			return false
		}
	}
	return true
}

// readHints reads the file written by Renumber. It returns nil if the file is missing or corrupt, since the
// administrator can repeat the command.
func readHints(fs vfs.FS, path string) (hints map[uint32]addressHint) {
	f, err := fs.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	if json.NewDecoder(io.LimitReader(f, maxJoin)).Decode(&hints) != nil {
		return nil
	}
	return hints
}

func checkAddress(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	number, _ := strconv.ParseUint(port, 10, 32) // a non-numeric port yields 0, which is rejected below
	if err != nil || host == "" || net.ParseIP(host).IsUnspecified() || number == 0 || number > 65535 || len(addr) > maxAddress {
		return fault.New(fault.BadRequest, "cluster.renumber", addr, fmt.Sprintf("%q is not a cluster address; use HOST:PORT as in the node's cluster.advertise", addr))
	}
	return nil
}

// Renumber stores new cluster addresses of other nodes in a stopped node's data directory; addrs maps node names to
// addresses. Addresses from earlier calls are retained. It returns all nodes with the addresses that the stopped node
// will use. Faults: Conflict (the node is running), NotFound, BadRequest.
func Renumber(data string, addrs map[string]string) ([]cluster.Node, error) {
	r, err := PlanRecovery(data)
	if err != nil {
		return nil, err
	}
	nodes := append(r.Others, r.Node)
	slices.SortFunc(nodes, func(a, b cluster.Node) int { return int(a.ID) - int(b.ID) })
	path := vfs.Default.PathJoin(data, renumberFile)
	earlier, hints := readHints(vfs.Default, path), map[uint32]addressHint{}
	for name, addr := range addrs {
		if !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Name == name }) {
			return nil, fault.New(fault.NotFound, "cluster.renumber", name, fmt.Sprintf("no node is named %q; the nodes are %s", name, NodeNames(nodes)))
		}
		if err := checkAddress(addr); err != nil {
			return nil, err
		}
	}
	holders := map[string]string{}
	for i := range nodes {
		n := &nodes[i]
		addr, given := addrs[n.Name]
		if hint := earlier[n.ID]; !given && hint.Was == n.ClusterAddr {
			addr, given = hint.Addr, true
		}
		if !given {
			continue
		}
		if other, taken := holders[addr]; taken {
			return nil, fault.New(fault.BadRequest, "cluster.renumber", addr, fmt.Sprintf("%s and %s cannot both have the address %s; give each node its own cluster address", other, n.Name, addr))
		}
		holders[addr], hints[n.ID] = n.Name, addressHint{Addr: addr, Was: n.ClusterAddr}
		n.ClusterAddr = addr
	}
	text, err := json.Marshal(hints)
	if err == nil {
		err = smallfile.WriteAtomic(vfs.Default, path, text)
	}
	return nodes, fault.Wrap(err, fault.Internal, "cluster.renumber", path)
}

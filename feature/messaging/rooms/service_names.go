package rooms

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/jid"
)

// The names at which there are rooms, below each domain: those of the setting,
// and one for each node. A room keeps the address at which it was made, wherever its home is.

var nodeNames = config.Bool("rooms.node_names", false, config.Cluster,
	"Also serve MUC rooms at a per-node alias, such as conference-2-4f1c09ab.example.com, for clients configured for Cisco IM and Presence.")

var meshName = config.String("rooms.mesh_name", "", checkMeshName, config.Cluster,
	"Additional MUC subdomain for rooms that need the same JID on all peer clusters, which OMEMO 2 encryption requires. The value must end with this cluster's peering name: rooms-emea for the cluster emea. Service discovery lists this subdomain first. Empty: none.")

func checkMeshName(s string) error {
	if s != "" && (!labelPattern.MatchString(s) || !strings.Contains(s, "-")) {
		return nameError("enter one lowercase subdomain that ends with this cluster's peer name, such as rooms-emea")
	}
	return nil
}

// MeshDomains returns the service domains of rooms.mesh_name.
func (f *Feature) MeshDomains() []string {
	_, domains := f.r.Subdomains(func() string { return f.r.Live().String(meshName) })
	return domains()
}

// Domains returns the service domains that clients are shown.
func (f *Feature) Domains() []string {
	mesh, primary := f.MeshDomains(), f.domains()
	if slices.Equal(mesh, primary) {
		return primary
	}
	return append(mesh, primary...)
}

var admins = config.String("rooms.administrators", "", checkAdmins, config.Cluster,
	"JIDs of group chat administrators. They own every MUC room and may always create rooms, as cluster administrators do. Empty: none.").List(config.Spaces).Users()

// maxAdmins bounds the list: it is looked through whenever somebody enters.
const maxAdmins = 100

func checkAdmins(s string) error {
	list := strings.Fields(s)
	if len(list) > maxAdmins {
		return fmt.Errorf("give at most %d addresses", maxAdmins)
	}
	for _, name := range list {
		if j, err := jid.Parse(name); err != nil || j.Local == "" || !j.IsBare() {
			return fmt.Errorf("%s is no address of a user: give it as in alice@example.com", name)
		}
	}
	return nil
}

// names puts the labels together, and remembers them until something changes: each stanza asks.
type names struct {
	mu      sync.Mutex
	setting string
	mesh    string
	nodes   bool
	all     string // "": to be put together
}

func (f *Feature) names() string {
	live := f.r.Live()
	setting, mesh, nodes := live.String(hostNames), live.String(meshName), live.Bool(nodeNames)
	n := &f.labels
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.all != "" && n.setting == setting && n.mesh == mesh && n.nodes == nodes {
		return n.all
	}
	n.setting, n.mesh, n.nodes, n.all = setting, mesh, nodes, setting+" "+mesh
	if nodes {
		info, _ := cluster.Get(f.r.State())
		for _, node := range cluster.Nodes(f.r.State()) {
			n.all += " " + nodeName(info.ID, node.ID)
		}
		for _, source := range restore.Get(f.r.State()).Sources { // rooms keep their JIDs after a restore
			for _, node := range source.Nodes {
				n.all += " " + nodeName(source.ClusterID, node)
			}
		}
	}
	return n.all
}

// forget has the names put together anew: there are other nodes.
func (n *names) forget() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.all = ""
}

// nodeName is the name of a node for rooms: it has the cluster in it, so that those of two clusters of a domain differ.
func nodeName(clusterID string, node uint32) string {
	id := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return -1
	}, strings.ToLower(clusterID))
	return fmt.Sprintf("conference-%d-%s", node, id[:min(len(id), 8)])
}

// defaultDomains returns each IM domain's MUC domain for rooms that are named without one.
func (f *Feature) defaultDomains() (all []string) {
	first, _, _ := strings.Cut(strings.TrimSpace(f.r.Live().String(hostNames)), " ")
	for _, domain := range f.r.IMDomains() {
		all = append(all, first+"."+domain)
	}
	return all
}

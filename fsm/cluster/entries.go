package cluster

import (
	"crypto/sha256"
	"encoding/binary"
	"sort"
	"time"
	"unicode/utf8"

	"muster/fsm"
	"muster/fsm/cluster/clusterpb"
	"muster/log"
)

// Member is the description that a node supplies when it creates or joins a cluster.
type Member struct {
	Name          string            // node name, unique within the cluster
	ClusterAddr   string            // host:port at which the other nodes reach this node
	Addrs         map[string]string // listener name → advertised host:port
	Software      string            // software release that the node runs
	NewestVersion log.ClusterVersion
	Site          string // name of the node's site (data center); empty if not set
	Witness       bool
}

// Init holds the parameters for creating a cluster. A restore from a backup also uses it, to give the restored cluster
// a new identity.
type Init struct {
	ID       string             // new cluster id
	Name     string             // cluster name shown to operators
	CACert   []byte             // certificate of the cluster's CA, in PEM format
	Version  log.ClusterVersion // initial cluster version; 0 selects the newest that this binary supports
	Node     Member             // the first node; it becomes the publisher
	Replaces string             // when restoring a backup, the ID of the original cluster, whose nodes are then dropped; otherwise empty
}

// InitEntry bootstraps the cluster. The result is the first node's ID (NodeIDResult).
func InitEntry(i Init) *log.Entry {
	if i.Version == 0 {
		i.Version = log.NewestVersion
	}
	return log.New(log.ClusterInit, &clusterpb.Init{
		Id: fsm.Text(i.ID), Name: fsm.Text(i.Name), CaCert: i.CACert, Version: uint32(i.Version),
		Node: i.Node.encode(), Replaces: fsm.Text(i.Replaces),
	})
}

// VersionEntry returns the log entry that raises the cluster version to v. The entry is rejected if any node's software
// is too old for that version.
func VersionEntry(v log.ClusterVersion) *log.Entry {
	return log.New(log.ClusterVersionSet, &clusterpb.VersionSet{Version: uint32(v)})
}

// HashToken returns the hash of a join token. The log stores only this hash.
func HashToken(token []byte) [sha256.Size]byte { return sha256.Sum256(token) }

// TokenEntry registers a single-use join token that is valid until expires.
func TokenEntry(hash [sha256.Size]byte, expires time.Time) *log.Entry {
	return log.New(log.NodeToken, &clusterpb.Token{Hash: hash[:], Expires: expires.UnixNano()})
}

// JoinEntry returns the log entry that adds a node to the cluster. The token argument is the hash of a single-use join
// token, which the entry consumes. The entry's result is the new node's ID (see NodeIDResult).
func JoinEntry(token [sha256.Size]byte, m Member) *log.Entry {
	return log.New(log.NodeJoin, &clusterpb.Join{TokenHash: token[:], Node: m.encode()})
}

// NodeIDResult decodes the result of InitEntry and JoinEntry. It returns 0 for a malformed value.
func NodeIDResult(value []byte) uint32 {
	if len(value) != 4 {
		return 0
	}
	return binary.BigEndian.Uint32(value)
}

// RemoveEntry ends a node's membership; its users move to other nodes.
func RemoveEntry(node uint32) *log.Entry {
	return log.New(log.NodeRemove, &clusterpb.Remove{Node: node})
}

// StartEntry returns the log entry that records the start of a node's process. The entry's result is a new incarnation
// number, which identifies this run of the process (see IncarnationResult).
func StartEntry(node uint32, software string, newest log.ClusterVersion) *log.Entry {
	return log.New(log.NodeStart, &clusterpb.Start{Node: node, Software: fsm.Text(software), NewestVersion: uint32(newest)})
}

// IncarnationResult decodes the result of StartEntry: the incarnation number, which identifies one run of a node's
// process. It returns 0 for a malformed value.
func IncarnationResult(value []byte) uint64 {
	if len(value) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(value)
}

// DownEntry returns the log entry that marks a node as down because it is unresponsive or has shut down. The
// incarnation number identifies one run of the node's process. The entry is rejected if the node has restarted since
// that run.
func DownEntry(node uint32, incarnation uint64) *log.Entry {
	return log.New(log.NodeDown, &clusterpb.Down{Node: node, Incarnation: incarnation})
}

// UpdateEntry returns the log entry that changes a node's addresses. The second argument is the address at which other
// nodes reach the node; pass "" to keep it. The map replaces all of the node's listener addresses.
func UpdateEntry(node uint32, clusterAddr string, addrs map[string]string) *log.Entry {
	return log.New(log.NodeUpdate, &clusterpb.Update{Node: node, ClusterAddr: fsm.Text(clusterAddr), Addrs: encodeAddrs(addrs)})
}

// SiteEntry returns the log entry that records which site (data center) a node is in. An empty name leaves the node
// without a site.
func SiteEntry(node uint32, site string) *log.Entry {
	return log.New(log.NodeSite, &clusterpb.Site{Node: node, Site: siteKey(site)})
}

// PublisherEntry makes another member the publisher.
func PublisherEntry(node uint32) *log.Entry {
	return log.New(log.PublisherMove, &clusterpb.Publisher{Node: node})
}

// GroupEntry returns the log entry that creates or updates a redundancy group. The listed nodes leave their previous
// groups.
func GroupEntry(g Group) *log.Entry {
	return log.New(log.GroupPut, &clusterpb.GroupPut{Name: fsm.Text(g.Name), Nodes: g.Nodes, Ha: g.HA})
}

// GroupRemoveEntry removes an empty redundancy group.
func GroupRemoveEntry(name string) *log.Entry {
	return log.New(log.GroupRemove, &clusterpb.GroupRemove{Name: fsm.Text(name)})
}

// ModeEntry returns the log entry that sets the user assignment mode. Existing users keep their home nodes until a
// RebalanceEntry moves them.
func ModeEntry(mode string) *log.Entry {
	return log.New(log.AssignMode, &clusterpb.Mode{Mode: fsm.Text(mode)})
}

// AssignEntry returns the log entry that sets the home node of the given users. If the node ID is 0, the cluster picks
// a node for each user according to its assignment mode. In Manual mode it picks lightly loaded nodes, as in Balanced
// mode. Naming a node pins the users to it (Assignment.Pinned).
func AssignEntry(users []string, node uint32) *log.Entry {
	return log.New(log.AssignUsers, &clusterpb.Assign{Users: texts(users), Node: node})
}

// UnassignEntry returns the log entry that clears the users' home node. They cannot log in until they are assigned
// again.
func UnassignEntry(users []string) *log.Entry {
	return log.New(log.AssignUsers, &clusterpb.Assign{Users: texts(users), Unassign: true})
}

// RebalanceEntry moves up to the given number of users to even out the nodes' user counts. The result is the number
// moved (RebalanceResult); 0 means that the nodes are balanced.
func RebalanceEntry(most int) *log.Entry {
	return log.New(log.Rebalance, &clusterpb.Rebalance{Most: uint32(min(max(most, 0), MaxAssign))})
}

// RebalanceResult decodes the result of RebalanceEntry.
func RebalanceResult(value []byte) int { return int(NodeIDResult(value)) }

// BalanceEntry returns the log entry that starts evening out the number of users per node in the background. Pass true
// to cancel that work instead. The leader moves users in rate-limited batches (RebalanceEntry) until the nodes are
// balanced.
func BalanceEntry(stop bool) *log.Entry {
	return log.New(log.BalanceOrder, &clusterpb.Balance{Stop: stop})
}

// FailoverEntry returns the log entry for a manual failover. The node's users move to their backup nodes and stay there
// until an administrator requests a fallback.
func FailoverEntry(node uint32) *log.Entry {
	return log.New(log.HAFailover, &clusterpb.Failover{Node: node})
}

// ServiceFailoverEntry returns the log entry that moves a node's users to their backup nodes because a critical service
// is down. The second argument names the service. The users move back once the node has been healthy for a while.
func ServiceFailoverEntry(node uint32, detail string) *log.Entry {
	detail = fsm.Text(detail)
	if len(detail) > maxDetail {
		detail = fsm.Text(detail[:maxDetail-utf8.UTFMax]) // leave room for the 3-byte U+FFFD that fsm.Text inserts if truncation splits a UTF-8 character
	}
	return log.New(log.HAFailover, &clusterpb.Failover{Node: node, Critical: true, Detail: detail})
}

// FallbackEntry returns the log entry with which an administrator starts a fallback to the given node. The leader then
// moves the users back in batches (FallbackStepEntry).
func FallbackEntry(node uint32) *log.Entry {
	return log.New(log.HAFallback, &clusterpb.Fallback{Node: node, Away: Slots})
}

// FallbackStepEntry returns the log entry that moves one batch of users from their backup nodes back to their home
// node.
//
// Users are divided into 256 buckets by a hash of their JID (see Slot). The second argument says how many buckets stay
// on the backup nodes. For example, 10 leaves buckets 0 to 9 there, and 0 ends the failover. The cause is recorded only
// if this step starts the fallback.
func FallbackStepEntry(node uint32, away int, cause Cause) *log.Entry {
	return log.New(log.HAFallback, &clusterpb.Fallback{Node: node, Away: uint32(min(max(away, 0), Slots)), Cause: uint32(cause)})
}

// SecretEntry returns the log entry that stores a named secret. The caller must encrypt the value first, because it is
// stored as given. An empty value deletes the secret.
func SecretEntry(name string, sealed []byte) *log.Entry {
	return log.New(log.SecretPut, &clusterpb.Secret{Name: fsm.Text(name), Sealed: sealed})
}

// ServiceEntry stops a service on a node, or lets it run again.
func ServiceEntry(node uint32, service string, stopped bool) *log.Entry {
	return log.New(log.ServiceSet, &clusterpb.Service{Node: node, Service: fsm.Text(service), Stopped: stopped})
}

// OverrideEntry returns the log entry that lets a node start its services even though its startup checks fail. The
// override lasts until the given time. A time in the past ends it.
func OverrideEntry(node uint32, until time.Time, reason string) *log.Entry {
	return log.New(log.GateOverride, &clusterpb.Override{Node: node, Until: until.UnixNano(), Reason: fsm.Text(reason)})
}

func (m Member) encode() *clusterpb.Member {
	return &clusterpb.Member{
		Name: fsm.Text(m.Name), ClusterAddr: fsm.Text(m.ClusterAddr), Addrs: encodeAddrs(m.Addrs),
		Software: fsm.Text(m.Software), NewestVersion: uint32(m.NewestVersion), Site: siteKey(m.Site), Witness: m.Witness,
	}
}

// encodeAddrs sorts the addresses by name, so that the encoding is deterministic.
func encodeAddrs(addrs map[string]string) []*clusterpb.Addr {
	out := make([]*clusterpb.Addr, 0, len(addrs))
	// order: map iteration order does not matter, because the result is sorted below
	for name, addr := range addrs {
		out = append(out, &clusterpb.Addr{Name: fsm.Text(name), Addr: fsm.Text(addr)})
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Name < out[j].Name })
	return out
}

func texts(in []string) []string {
	out := make([]string, len(in))
	for i, s := range in {
		out[i] = fsm.Text(s)
	}
	return out
}

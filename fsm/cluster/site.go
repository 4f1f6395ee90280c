package cluster

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"muster/fsm"
	"muster/fsm/cluster/clusterpb"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/log"
)

// SitesSince is the first cluster version that supports sites (data centers), witnesses (nodes that vote but serve no
// clients), and failover to another redundancy group.
const SitesSince log.ClusterVersion = 5

var siteName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

const siteRule = "a site name is 1 to 64 letters (a to z), digits, dots, hyphens and underscores"

var primarySite = config.String("cluster.primary_site", "", checkSiteSetting, config.Cluster,
	"In a two-site cluster without a witness (a node that only votes), the site that keeps quorum if the other site fails. Empty: the site with the most nodes, or on a tie the site of the oldest node.")

func checkSiteSetting(value string) error {
	if site := siteKey(value); site != "" && !siteName.MatchString(site) {
		return errors.New(siteRule)
	}
	return nil
}

// siteKey returns the stored form of a site name. Names are case-insensitive.
func siteKey(name string) string { return fsm.Text(strings.ToLower(strings.TrimSpace(name))) }

// PrimarySite returns the site (data center) that should keep the Raft quorum if the other site fails. It returns "" if
// the administrator has not chosen one.
func PrimarySite(r fsm.Reader) string { return siteKey(primarySite.Get(r, 0)) }

// Serving returns the nodes that can serve clients. It leaves out witnesses, which only vote in Raft and store the
// logs.
func Serving(nodes []Node) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Witness })
}

// checkMemberSite validates a new member's site name. If the cluster version is below SitesSince, it first clears
// m.Site and m.Witness, because nodes of older releases ignore those fields.
func checkMemberSite(op string, version log.ClusterVersion, m *clusterpb.Member) error {
	if version < SitesSince {
		m.Site, m.Witness = "", false
	}
	return checkSite(op, m.Name, m.Site)
}

// CheckFirstNode checks that the node creating a cluster has a valid site name and is not a witness (a node that votes
// but serves no clients). Call it before writing the node's log.
func CheckFirstNode(m Member) error { return checkFirstMember(log.NewestVersion, m.encode()) }

func checkFirstMember(version log.ClusterVersion, m *clusterpb.Member) error {
	if err := checkMemberSite("cluster.init", version, m); err != nil || !m.Witness {
		return err
	}
	return refuseWitness("cluster.init", m.Name, "be the first node of a cluster")
}

func checkSite(op, node, site string) error {
	if site != "" && !siteName.MatchString(site) {
		return fault.New(fault.BadRequest, op, node, siteRule)
	}
	return nil
}

func refuseWitness(op, name, action string) error {
	return fault.New(fault.NotAllowed, op, name, name+" is a witness, which serves no users and cannot "+action)
}

// loadServing loads a node's row for an update. It returns an error if the node is a witness, which votes in Raft but
// serves no clients.
func loadServing(tx *fsm.Tx, op string, id uint32, action string) (*clusterpb.NodeRow, error) {
	row, err := loadNode(tx, op, id)
	if err == nil && row.Witness {
		return nil, refuseWitness(op, row.Name, action)
	}
	return row, err
}

func setSite(tx *fsm.Tx, e *log.Entry, body *clusterpb.Site) error {
	row, err := loadNode(tx, "node.site", body.Node)
	if err != nil {
		return err
	}
	if err := checkSite("node.site", row.Name, body.Site); err != nil || row.Site == body.Site {
		return err
	}
	row.Site = body.Site
	NodeTable.Put(tx, body.Node, row)
	if !row.Witness {
		spreadBackups(tx)
		reconcileFailovers(tx, e.Actor)
	}
	return nil
}

// ApartFrom reports whether two nodes are known to be in different sites.
func (n Node) ApartFrom(other Node) bool {
	return n.Site != "" && other.Site != "" && other.Site != n.Site
}

// borrowable returns the possible backup nodes for a node that is alone in its redundancy group. It returns the nodes
// in other sites (data centers) if there are any, and otherwise all other nodes. Witnesses are left out, because they
// serve no clients.
func borrowable(r fsm.Reader, n Node) []Node {
	var all, remote []Node
	for _, other := range Serving(Nodes(r)) {
		if other.ID == n.ID {
			continue
		}
		all = append(all, other)
		if n.ApartFrom(other) {
			remote = append(remote, other)
		}
	}
	if len(remote) > 0 {
		return remote
	}
	return all
}

// spreadBackups tries to put each user's backup node in a different site than the home node. Once every node has a
// site, it swaps nodes between redundancy groups until as many groups as possible span two sites. Users keep their home
// nodes.
func spreadBackups(tx *fsm.Tx) {
	nodes := Serving(Nodes(tx))
	if !slices.ContainsFunc(nodes, func(n Node) bool { return n.Site == "" }) {
		for exchangeNodes(tx) {
		}
	}
	for _, n := range nodes {
		repairBackups(tx, n.ID)
	}
}

// exchangeNodes tries to make one more redundancy group span two sites, and reports whether it did. It looks for a
// group with both nodes in one site, and for another group with no node in that site. It then swaps the last nodes of
// the two groups. The first node of a pair never moves, because it is the active node in active-standby mode.
func exchangeNodes(tx *fsm.Tx) bool {
	siteOf := func(id uint32) string {
		n, _ := NodeByID(tx, id)
		return n.Site
	}
	groups := slices.DeleteFunc(Groups(tx), func(g Group) bool { return !g.HA || len(g.Nodes) == 0 })
	for _, g := range groups {
		site := siteOf(g.Nodes[0])
		if len(g.Nodes) < MaxGroup || siteOf(g.Nodes[1]) != site {
			continue
		}
		for _, other := range groups {
			if slices.ContainsFunc(other.Nodes, func(id uint32) bool { return siteOf(id) == site }) {
				continue
			}
			last := len(other.Nodes) - 1
			g.Nodes[1], other.Nodes[last] = other.Nodes[last], g.Nodes[1]
			saveMembers(tx, g)
			saveMembers(tx, other)
			return true
		}
	}
	return false
}

// saveMembers saves a redundancy group and sets the group name in the row of each of its nodes.
func saveMembers(tx *fsm.Tx, g Group) {
	saveGroup(tx, g)
	for _, id := range g.Nodes {
		row, _ := loadNode(tx, "group.put", id)
		row.Group = g.Name
		NodeTable.Put(tx, id, row)
	}
}

// Package cluster stores the replicated cluster topology: the cluster's identity, its nodes and whether they are up,
// the redundancy groups, and each user's home node and backup node.
//
// Callers: cmd and replication propose node entries. The router calls EffectiveHome, or Resolve with its own node
// cache. fsm/user assigns new users within the entry that creates them. cmd/internal/node proposes failovers and
// fallback steps.
//
// Invariants:
//   - The publisher is always a member, so the last node can never be removed.
//   - A witness is in no redundancy group and has no users. Any other node is in exactly one group, and a group has at
//     most MaxGroup nodes.
//   - Node IDs are never reused.
//   - A user's home node and backup node are different members.
//   - The per-node user counts match the assignments.
//   - A node that is up stays failed over only while one of its backups is up, and only in a group with high
//     availability. A user is therefore served whenever the home node or the backup node is up (ADR 11).
package cluster

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"muster/fsm"
	"muster/fsm/cluster/clusterpb"
	"muster/log"
)

// Limits of the cluster.
const (
	MaxNodes   = 6        // maximum number of nodes, not counting the witness: three redundancy groups of two
	MaxGroup   = 2        // maximum number of nodes in a redundancy group
	MaxGroups  = 6        // maximum number of redundancy groups; any beyond MaxNodes would be empty
	MaxTokens  = 64       // maximum number of join tokens that are valid at the same time
	MaxSecret  = 64 << 10 // maximum size of one encrypted secret, in bytes
	MaxSecrets = 256      // maximum number of stored secrets
	MaxAssign  = 10_000   // maximum number of users that one log entry may assign or move
	maxCA      = 64 << 10 // maximum size of the CA certificate, in bytes
	maxReason  = 256      // maximum length in bytes of the reason for overriding a node's startup checks, and of a software release name
	maxStopped = 64       // maximum number of services that can be marked as stopped on one node
	maxAddrs   = 16       // maximum number of listener addresses per node
	maxAddr    = 256 + 8  // maximum length of a host:port address, in bytes
)

// The keys of the client listeners in Node.Addrs.
const (
	ClientListener = "client"     // XMPP client listener that uses STARTTLS
	DirectListener = "client-tls" // XMPP client listener that uses direct TLS
)

// Tables of this module. A uint32 key is a node ID.
var (
	InfoTable        = fsm.NewTable[fsm.None, *clusterpb.InfoRow]("cluster.info", fsm.Impersonal)
	NodeTable        = fsm.NewTable[uint32, *clusterpb.NodeRow]("cluster.nodes", fsm.Impersonal)
	TokenTable       = fsm.NewTable[[]byte, *clusterpb.TokenRow]("cluster.tokens", fsm.Impersonal) // by SHA-256 hash of the join token
	GroupTable       = fsm.NewTable[string, *clusterpb.GroupRow]("cluster.groups", fsm.Impersonal)
	AssignmentTable  = fsm.NewTable[string, *clusterpb.AssignmentRow]("cluster.assignments", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)) // by bare JID
	countTable       = fsm.NewTable[uint32, *clusterpb.CountRow]("cluster.counts", fsm.Impersonal)                                        // ID 0 counts the unassigned users
	usersByNodeTable = fsm.NewTable[nodeUser, fsm.None]("cluster.holders", fsm.Naming(fsm.WithAccount, fsm.Internal))
	SecretTable      = fsm.NewTable[string, []byte]("cluster.secrets", fsm.Impersonal)                   // name → encrypted value
	StoppedTable     = fsm.NewTable[nodeService, fsm.None]("cluster.stopped", fsm.Impersonal)            // services that an administrator stopped
	OverrideTable    = fsm.NewTable[uint32, *clusterpb.OverrideRow]("cluster.overrides", fsm.Impersonal) // overrides of the startup checks
)

// What a node is to a user. Pinned users are listed apart, so that a rebalancing does not read past them at every step.
const (
	asHome       = 'h'
	asPinnedHome = 'p'
	asBackup     = 'b'
)

type nodeUser struct {
	Role byte // asHome, asPinnedHome or asBackup
	Node uint32
	User string
}

type nodeService struct {
	Node    uint32
	Service string
}

// Module returns the state machine module that stores the cluster topology.
func Module() fsm.Module {
	return fsm.Module{
		Name: "fsm/cluster",
		Tables: []fsm.AnyTable{InfoTable, NodeTable, TokenTable, GroupTable, AssignmentTable,
			countTable, usersByNodeTable, SecretTable, StoppedTable, OverrideTable, historyTable, formerTable, variableTable},
		Handlers: map[log.Kind]fsm.Handler{
			log.ClusterInit:       fsm.Handle(initCluster),
			log.ClusterVersionSet: fsm.Handle(setVersion),
			log.NodeToken:         fsm.Handle(addToken),
			log.NodeJoin:          fsm.HandleEntry(joinNode),
			log.NodeRemove:        fsm.HandleEntry(removeNode),
			log.NodeStart:         fsm.HandleEntry(startNode),
			log.NodeDown:          fsm.HandleEntry(downNode),
			log.NodeUpdate:        fsm.Handle(updateNode),
			log.NodeSite:          fsm.HandleEntry(setSite),
			log.PublisherMove:     fsm.Handle(movePublisher),
			log.GroupPut:          fsm.HandleEntry(putGroup),
			log.GroupRemove:       fsm.Handle(removeGroup),
			log.AssignMode:        fsm.Handle(setMode),
			log.AssignUsers:       fsm.Handle(assignUsers),
			log.Rebalance:         fsm.Handle(rebalance),
			log.SecretPut:         fsm.Handle(putSecret),
			log.VariableSet:       fsm.Handle(setVariable),
			log.ServiceSet:        fsm.Handle(setService),
			log.GateOverride:      fsm.Handle(setOverride),
			log.HAFailover:        fsm.HandleEntry(failOver),
			log.HAFallback:        fsm.HandleEntry(fallBack),
			log.BalanceOrder:      fsm.HandleEntry(requestBalance),
			log.TimeRepair:        repairTime,
			log.TimeConfirm:       confirmTime,
		},
		Redate:   redate,
		Upgraded: moveRecoveryID,
	}
}

// The user assignment modes.
const (
	Balanced      = "balanced"       // new users go to the group with the fewest users per node
	Manual        = "manual"         // new users have no home node until an administrator assigns one
	ActiveStandby = "active-standby" // new users go to the first node of a group, the second is their backup
)

// Info is the cluster's identity.
type Info struct {
	ID        string
	Name      string
	Publisher uint32             // ID of the node that holds the publisher role
	Version   log.ClusterVersion // active cluster version, which determines how entries are applied
	CACert    []byte             // PEM certificate of the only CA that is trusted for node certificates
	Created   time.Time
	Upgraded  time.Time // time of the first upgrade to cluster version 6 or later, or zero; used to report gaps in older compliance records
}

// Node is a member of the cluster.
type Node struct {
	ID            uint32
	Name          string
	ClusterAddr   string            // host:port at which the other nodes reach this node
	Addrs         map[string]string // listener name → advertised host:port
	Group         string            // name of the node's redundancy group
	Up            bool
	Incarnation   uint64 // identifies the node's server process and changes on each restart; it is the log index of the last start, or 0 if the node never started
	Revision      uint64 // log index of the node's last state change: join, start, down, failover or fallback step
	Software      string // software release that the node runs
	NewestVersion log.ClusterVersion
	Joined        time.Time
	Since         time.Time // when Up last changed
	Failover      *Failover // current failover of the node's users; nil if they are not failed over
	Site          string    // name of the node's site (data center); empty if not set
	Witness       bool      // whether the node is a witness, which votes in Raft and stores the logs but serves no clients
}

// Group is a redundancy group: up to two nodes, each of which takes over the other's users in a failover.
type Group struct {
	Name  string
	Nodes []uint32 // IDs of up to MaxGroup nodes; in active-standby mode the first is the active node
	HA    bool     // whether high availability is on; if not, the group's users have no backup node and never fail over
}

// Assignment holds a user's assigned home node and backup node.
type Assignment struct {
	Home     uint32 // ID of the home node; 0 if the user is unassigned
	Backup   uint32 // ID of the backup node; 0 if there is none
	Revision uint64 // log index of the assignment's last change
	Slot     uint8  // hash of the user's JID, used to move users in batches during fallback; see Slot
	Pinned   bool   // whether an administrator or CUCM named the home node, so that no automatic rebalancing changes it
}

// Home identifies the node that currently serves a user, or a service such as a MUC room. That node runs the actor: the
// object that holds the user's or service's live state and handles its stanzas.
type Home struct {
	Node   uint32 // ID of the node that currently serves the user or service
	Backup uint32 // ID of the standby node, which may be down; 0 if there is none
	Epoch  uint64 // number that increases whenever a different node takes over the user or service; the higher value is the more recent
}

// The decoded tables that are read at every heartbeat or health poll.
var (
	keptInfo    = fsm.NewMemo(readInfo)
	keptNodes   = fsm.NewMemo(readNodes)
	keptGroups  = fsm.NewMemo(readGroups)
	keptCounts  = fsm.NewMemo(readCounts)
	keptHistory = fsm.NewMemo(readHistory)
	keptMoves   = fsm.NewMemo(countMoves)
)

// Get returns the cluster's identity, or false if the cluster has not been initialized yet.
func Get(r fsm.Reader) (Info, bool) {
	if info := keptInfo.Get(r); info != nil {
		return *info, true
	}
	return Info{}, false
}

func readInfo(r fsm.Reader) *Info {
	row, ok := InfoTable.Get(r, fsm.None{})
	if !ok {
		return nil
	}
	info := &Info{
		ID: row.Id, Name: row.Name, Publisher: row.Publisher, Version: log.ClusterVersion(row.Version),
		CACert: row.CaCert, Created: time.Unix(0, row.Created).UTC(),
	}
	if row.Upgraded != 0 {
		info.Upgraded = time.Unix(0, row.Upgraded).UTC()
	}
	return info
}

// AtLeast reports whether the cluster version is v or later. It is false before the cluster is created.
func AtLeast(r fsm.Reader, v log.ClusterVersion) bool { return Version(r) >= v }

// decodedVersion is the version in an encoded row of InfoTable.
type decodedVersion struct {
	row     []byte
	version log.ClusterVersion
}

// lastVersion saves decoding the row, with its certificate, for nearly every stanza.
var lastVersion atomic.Pointer[decodedVersion]

var encodedInfo = InfoTable.Bytes()

// Version returns the cluster version, or 0 before the cluster is created.
func Version(r fsm.Reader) log.ClusterVersion {
	encoded := encodedInfo.Value(r, nil)
	if last := lastVersion.Load(); last != nil && bytes.Equal(last.row, encoded) {
		return last.version
	}

	row := InfoTable.Decode(encoded)
	lastVersion.Store(&decodedVersion{bytes.Clone(encoded), log.ClusterVersion(row.Version)})
	return log.ClusterVersion(row.Version)
}

// Mode returns the user assignment mode.
func Mode(r fsm.Reader) string { return cmp.Or(InfoTable.Value(r, fsm.None{}).Mode, Balanced) }

// Nodes returns all cluster members, sorted by ID. The caller must not modify their Addrs or Failover.
func Nodes(r fsm.Reader) []Node { return slices.Clone(keptNodes.Get(r)) }

func readNodes(r fsm.Reader) []Node { return NodeTable.Range(r).Map(decodeNode) }

// NodeByID returns the cluster member with the given ID.
func NodeByID(r fsm.Reader, id uint32) (Node, bool) {
	if _, kept := r.(*fsm.Machine); kept {
		for _, n := range keptNodes.Get(r) {
			if n.ID == id {
				return n, true
			}
		}
		return Node{}, false
	}

	row, ok := NodeTable.Get(r, id)
	if !ok {
		return Node{}, false
	}
	return decodeNode(id, row), true
}

// NodeByName returns the cluster member with the given name.
func NodeByName(r fsm.Reader, name string) (Node, bool) {
	for _, n := range Nodes(r) {
		if n.Name == name {
			return n, true
		}
	}
	return Node{}, false
}

// Groups returns all redundancy groups, sorted by name.
func Groups(r fsm.Reader) []Group {
	groups := slices.Clone(keptGroups.Get(r))
	for i := range groups {
		groups[i].Nodes = slices.Clone(groups[i].Nodes)
	}
	return groups
}

func readGroups(r fsm.Reader) []Group { return GroupTable.Range(r).Map(decodeGroup) }

// GroupByName returns one redundancy group.
func GroupByName(r fsm.Reader, name string) (Group, bool) {
	row, ok := GroupTable.Get(r, name)
	if !ok {
		return Group{}, false
	}
	return decodeGroup(name, row), true
}

// AssignmentOf returns a user's assignment, or false if the user is unknown or has no home node.
func AssignmentOf(r fsm.Reader, user string) (Assignment, bool) {
	a, ok := assignment(r, user)
	return a, ok && a.Home != 0
}

// EffectiveHome returns the node that currently serves a user, or false if there is none. In order of preference:
//  1. The home node, if it is up and the user is not failed over.
//  2. The backup node, if it is up.
//  3. The home node, if it is up, even though the user is failed over.
//  4. A node of another redundancy group (see Placement.Resolve).
func EffectiveHome(r fsm.Reader, user string) (Home, bool) {
	a, ok := AssignmentOf(r, user)
	if !ok {
		return Home{}, false
	}
	return Resolver(r, Nodes(r))(a)
}

// Resolver returns a function that maps a user's assignment to the node currently serving the user. It is a cheaper
// alternative to calling EffectiveHome for many users. The nodes slice must be sorted by ID.
func Resolver(r fsm.Reader, nodes []Node) func(Assignment) (Home, bool) {
	placement := ReadPlacement(r, nodes)
	byID := func(id uint32) (Node, bool) {
		if i := slices.IndexFunc(nodes, func(n Node) bool { return n.ID == id }); i >= 0 {
			return nodes[i], true
		}
		return Node{}, false
	}
	return func(a Assignment) (Home, bool) { return placement.Resolve(a, byID) }
}

// Resolve decides whether the home node or the backup node currently serves a user. It returns false if both are down.
// Home.Epoch in the result is the log index of the latest change to the user's assignment or to either node's state.
func Resolve(a Assignment, nodes func(uint32) (Node, bool)) (Home, bool) {
	home, haveHome := nodes(a.Home)
	backup, haveBackup := nodes(a.Backup)
	h := Home{Epoch: max(a.Revision, home.Revision, backup.Revision)}
	backupUp := haveBackup && backup.Up
	switch {
	case haveHome && home.Up && !(backupUp && home.Failover.covers(a)):
		h.Node, h.Backup = a.Home, a.Backup
	case backupUp:
		h.Node, h.Backup = a.Backup, a.Home
	default:
		return Home{}, false
	}
	return h, true
}

// Counts returns the number of users per home node, including nodes without users. Key 0 counts the unassigned users.
func Counts(r fsm.Reader) map[uint32]int { return maps.Clone(keptCounts.Get(r)) }

func readCounts(r fsm.Reader) map[uint32]int {
	out := map[uint32]int{}
	for _, n := range Nodes(r) {
		out[n.ID] = 0
	}
	for id, row := range countTable.All(r) {
		out[id] = int(row.Homes)
	}
	return out
}

// HomeOf calls fn for each user with the given home node until fn returns false: in JID order, but pinned users last.
func HomeOf(r fsm.Reader, node uint32, fn func(user string) bool) {
	usersOf(r, node, fn, asHome, asPinnedHome)
}

// BackupOf calls fn for each user with the given backup node, in JID order, until fn returns false.
func BackupOf(r fsm.Reader, node uint32, fn func(user string) bool) { usersOf(r, node, fn, asBackup) }

func usersOf(r fsm.Reader, node uint32, fn func(user string) bool, roles ...byte) {
	for _, role := range roles {
		for key := range usersByNodeTable.Range(r).Under(role).Under(node).Keys() {
			if !fn(key.User) {
				return
			}
		}
	}
}

// Secret returns the named secret in its encrypted form. This package never decrypts secrets.
func Secret(r fsm.Reader, name string) ([]byte, bool) { return SecretTable.Get(r, name) }

// StoppedServices returns the sorted names of the services that an operator stopped on the given node.
func StoppedServices(r fsm.Reader, node uint32) []string {
	return StoppedTable.Range(r).Under(node).Map(func(key nodeService, _ fsm.None) string { return key.Service })
}

// GateOverrideInfo describes an administrator's override that lets a node start its services even though its startup
// checks (gates) fail.
type GateOverrideInfo struct {
	Until  time.Time // when the override expires
	Reason string    // free text from the operator
}

// Override returns the latest permission that an administrator gave a node to start despite failed startup checks. The
// permission may have expired.
func Override(r fsm.Reader, node uint32) (GateOverrideInfo, bool) {
	row, ok := OverrideTable.Get(r, node)
	if !ok {
		return GateOverrideInfo{}, false
	}
	return GateOverrideInfo{Until: time.Unix(0, row.Until).UTC(), Reason: row.Reason}, true
}

// DecodeNode decodes a row change in NodeTable. It returns the node's ID and its old and new state. The old state is
// nil if the node joined, and the new state is nil if it was removed. The last result is false if c belongs to another
// table.
func DecodeNode(c fsm.Change) (id uint32, before, after *Node, ok bool) {
	if c.Table != NodeTable {
		return 0, nil, nil, false
	}
	id = NodeTable.KeyOf(c)
	if row, ok := NodeTable.Before(c); ok {
		before = new(decodeNode(id, row))
	}
	if row, ok := NodeTable.After(c); ok {
		after = new(decodeNode(id, row))
	}
	return id, before, after, true
}

// DecodeAssignment decodes a row change in AssignmentTable. It returns the user's JID and the old and new assignment of
// home and backup node. An assignment is nil if the row did not exist or was deleted. The last result is false if c
// belongs to another table.
func DecodeAssignment(c fsm.Change) (user string, before, after *Assignment, ok bool) {
	if c.Table != AssignmentTable {
		return "", nil, nil, false
	}
	user = AssignmentTable.KeyOf(c)
	if row, ok := AssignmentTable.Before(c); ok {
		before = new(decodeAssignment(user, row))
	}
	if row, ok := AssignmentTable.After(c); ok {
		after = new(decodeAssignment(user, row))
	}
	return user, before, after, true
}

func assignment(r fsm.Reader, user string) (Assignment, bool) {
	row, ok := AssignmentTable.Get(r, user)
	if !ok {
		return Assignment{}, false
	}
	return decodeAssignment(user, row), true
}

func decodeAssignment(user string, row *clusterpb.AssignmentRow) Assignment {
	return Assignment{row.Home, row.Backup, row.Revision, Slot(user), row.Pinned}
}

func decodeGroup(name string, row *clusterpb.GroupRow) Group { return Group{name, row.Nodes, row.Ha} }

func decodeNode(id uint32, row *clusterpb.NodeRow) Node {
	n := Node{
		ID: id, Name: row.Name, ClusterAddr: row.ClusterAddr, Addrs: map[string]string{},
		Group: row.Group, Up: row.Up, Incarnation: row.Incarnation, Revision: row.Revision, Software: row.Software,
		NewestVersion: log.ClusterVersion(row.NewestVersion),
		Joined:        time.Unix(0, row.Joined).UTC(), Since: time.Unix(0, row.Since).UTC(), Failover: decodeFailover(row.Failover),
		Site: row.Site, Witness: row.Witness,
	}
	for _, a := range row.Addrs {
		n.Addrs[a.Name] = a.Addr
	}
	return n
}

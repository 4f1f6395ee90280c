// Package state stores a cluster's peers, its invitations and the directory of the peers' users.
//
// Callers: feature/peering proposes and reads.
//
// Invariants: peer names are unique and differ from the local name; an invitation admits one
// cluster; a JID is in user.remote exactly while a peer lists it and it has no local account.
package state

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"time"

	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Since is the cluster version that introduces peering.
const Since log.ClusterVersion = 5

// RotationSince is the cluster version from which the peering CA can be replaced.
const RotationSince log.ClusterVersion = 6

// Limits.
const (
	MaxPeers       = 29 // a mesh of 30 clusters
	MaxInvitations = 64 // unexpired ones
	maxNodes       = 32
	maxDomains     = 2000
	caSize         = 32 // bytes
)

// Tables of this module.
var (
	PeerTable       = fsm.NewTable[string, *peeringpb.Cluster]("peering.peers", fsm.Impersonal).Since(Since)             // by peer ID
	LocalTable      = fsm.NewTable[fsm.None, string]("peering.local", fsm.Impersonal).Since(Since)                       // this cluster's name
	invitationTable = fsm.NewTable[[]byte, *peeringpb.InvitationRow]("peering.invitations", fsm.Impersonal).Since(Since) // by SHA-256 of the secret
)

// Module returns the module of peering.
func Module() fsm.Module {
	return fsm.Module{
		Name: "feature/identity/peers/state",
		Tables: []fsm.AnyTable{PeerTable, LocalTable, invitationTable, UserTable, nameTable, bucketTable, duplicateTable, countTable, UnconfirmedTable, removedTable,
			ownIdentities, listedIdentities, identityBuckets, grantees},
		Handlers: map[log.Kind]fsm.Handler{
			log.PeerInvite: fsm.Handle(invite), log.PeerAdd: fsm.Handle(add), log.PeerUpdate: fsm.HandleEntry(update), log.PeerRemove: fsm.HandleEntry(remove), log.PeerDirectory: fsm.HandleEntry(applyDirectory),
		},
		UserCreated:     userCreated,
		UserDeleted:     userDeleted,
		UserRenamed:     userRenamed,
		PeerDirectory:   directory{},
		UserDeparted:    userDeparted,
		ContactRenamed:  fsm.ForContacts(moveGrantee),
		ContactRenaming: revokeReplaced,
		RightsShelved:   moveGrantee,
		ContactDeleted:  fsm.AsForUsers(deleteGrantee),
	}
}

// InviteEntry stores an invitation and sets this cluster's name.
func InviteEntry(hash []byte, expires time.Time, localName string) *log.Entry {
	return log.New(log.PeerInvite, &peeringpb.Invite{Hash: hash, Expires: expires.Unix(), LocalName: fsm.Text(localName)})
}

// AddEntry adds a peer or replaces its description. With a hash it consumes that invitation,
// which the same peer may use again until it expires.
func AddEntry(peer *peeringpb.Cluster, localName string, hash []byte) *log.Entry {
	return log.New(log.PeerAdd, &peeringpb.Add{Peer: peer, LocalName: fsm.Text(localName), Hash: hash})
}

// UpdateEntry replaces the description of an existing peer.
func UpdateEntry(peer *peeringpb.Cluster) *log.Entry { return log.New(log.PeerUpdate, peer) }

// RemoveEntry removes a peer. Its users remain in the directory until DirectoryEntry removes them; see Orphans.
func RemoveEntry(id string) *log.Entry {
	return log.New(log.PeerRemove, &peeringpb.Remove{Id: fsm.Text(id)})
}

// ID returns the peer ID of a valid description.
func ID(c *peeringpb.Cluster) string { return hex.EncodeToString(c.Ca[:8]) }

// Peer returns a peer's description, or nil.
func Peer(r fsm.Reader, id string) *peeringpb.Cluster {
	if c, ok := PeerTable.Get(r, id); ok {
		return c
	}
	return nil
}

// Peers returns all peers in order of ID.
func Peers(r fsm.Reader) []*peeringpb.Cluster { return slices.Collect(PeerTable.Values(r)) }

// SchemesDiffer reports whether a peer uses another IM address scheme. One person then has a different JID on each cluster.
func SchemesDiffer(r fsm.Reader) bool {
	own := user.Scheme.Get(r, 0)
	return slices.ContainsFunc(Peers(r), func(c *peeringpb.Cluster) bool { return c.Scheme != own })
}

// LocalName returns this cluster's name in the mesh; "" before the first invitation or peer.
func LocalName(r fsm.Reader) string { return LocalTable.Value(r, fsm.None{}) }

var label = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$`)

// CheckLocalName returns an error unless this cluster may take the name.
func CheckLocalName(r fsm.Reader, name string) error {
	if !label.MatchString(name) {
		return fault.New(fault.BadRequest, "peer.name", name, "a cluster's peering name must be 1 to 32 lowercase letters, digits and inner hyphens, such as emea")
	}
	if old := LocalName(r); old != name && len(Peers(r)) > 0 {
		return fault.New(fault.Conflict, "peer.name", name, "this cluster's peers know it as "+old+"; the name can change only while it has no peers")
	}
	return nil
}

// CheckRoom returns an error if the peer would exceed MaxPeers.
func CheckRoom(r fsm.Reader, id string) error {
	if Peer(r, id) == nil && len(Peers(r)) >= MaxPeers {
		return fault.New(fault.TooLarge, "peer.add", "", fmt.Sprintf("cluster %s already has %d peers, the maximum; remove one first", LocalName(r), MaxPeers))
	}
	return nil
}

var (
	hostPort = regexp.MustCompile(`^(?:[\w.-]{1,253}|\[[\w.:%-]{2,64}\]):(\d+)$`)
	word     = regexp.MustCompile(`^[[:graph:]]{1,253}$`)
)

// ValidAddress reports whether an address has the form host:port.
func ValidAddress(address string) bool {
	m := hostPort.FindStringSubmatch(address)
	if m == nil {
		return false
	}
	port, err := strconv.ParseUint(m[1], 10, 16)
	return err == nil && port > 0
}

// Check validates a description, which comes from another cluster.
func Check(c *peeringpb.Cluster) error {
	bad := func(what string) error {
		return fault.New(fault.BadRequest, "peer.check", "", "the cluster description has an invalid "+what)
	}
	switch {
	case len(c.GetCa()) != caSize:
		return bad("CA fingerprint")
	case !label.MatchString(c.Name):
		return bad("name")
	case !word.MatchString(c.Scheme):
		return bad("IM address scheme")
	case len(c.Nodes) == 0 || len(c.Nodes) > maxNodes:
		return bad("number of nodes")
	case len(c.Domains) > maxDomains:
		return bad("number of IM domains")
	}
	for _, n := range c.Nodes {
		if !word.MatchString(n.Name) || !ValidAddress(n.Address) {
			return bad("node name or address")
		}
	}
	for _, d := range c.Domains {
		if j, err := jid.Parse(d); err != nil || j.Domain != d {
			return bad("IM domain")
		}
	}
	return nil
}

func setLocalName(tx *fsm.Tx, name string) error {
	if err := CheckLocalName(tx, name); err != nil {
		return err
	}
	LocalTable.Put(tx, fsm.None{}, name)
	return nil
}

// dropInvitations deletes the expired invitations and those that match, and returns how many remain.
func dropInvitations(tx *fsm.Tx, match func(*peeringpb.InvitationRow) bool) (left int) {
	for key, row := range invitationTable.All(tx) {
		if row.Expires <= tx.Time().Unix() || match(row) {
			invitationTable.Delete(tx, key)
		} else {
			left++
		}
	}
	return left
}

func invite(tx *fsm.Tx, body *peeringpb.Invite) error {
	if dropInvitations(tx, func(*peeringpb.InvitationRow) bool { return false }) >= MaxInvitations {
		return fault.New(fault.TooLarge, "peer.invite", "", "too many unexpired peering tokens; use one of them or wait until one expires")
	}
	invitationTable.Put(tx, body.Hash, &peeringpb.InvitationRow{Expires: body.Expires})
	return setLocalName(tx, body.LocalName)
}

// CheckInvitation returns an error unless the peer may use the invitation at that time.
func CheckInvitation(r fsm.Reader, hash []byte, id string, now time.Time) error {
	switch row, ok := invitationTable.Get(r, hash); {
	case !ok || row.Expires <= now.Unix():
		return fault.New(fault.Forbidden, "peer.add", "", "the peering token is unknown or has expired; create a new one with muster peer invite")
	case row.UsedBy != "" && row.UsedBy != id:
		return fault.New(fault.Forbidden, "peer.add", "", "the peering token was already used by another cluster; create a new one with muster peer invite")
	}
	return nil
}

func add(tx *fsm.Tx, body *peeringpb.Add) error {
	if err := Check(body.Peer); err != nil {
		return err
	}
	id := ID(body.Peer)
	if len(body.Hash) > 0 {
		if err := CheckInvitation(tx, body.Hash, id, tx.Time()); err != nil {
			return err
		}
		row := invitationTable.Value(tx, body.Hash)
		row.UsedBy = id
		invitationTable.Put(tx, body.Hash, row)
	}
	if err := CheckRoom(tx, id); err != nil {
		return err
	}
	if err := setLocalName(tx, body.LocalName); err != nil {
		return err
	}
	return save(tx, body.Peer)
}

func save(tx *fsm.Tx, c *peeringpb.Cluster) error {
	local := LocalName(tx)
	if c.Name == local {
		return fault.New(fault.Conflict, "peer.add", c.Name, "both clusters are named "+local+"; choose another name with --local-name")
	}
	for _, other := range Peers(tx) {
		if !bytes.Equal(other.Ca, c.Ca) && (other.Name == c.Name || ID(other) == ID(c)) {
			return fault.New(fault.Conflict, "peer.add", c.Name, "cluster "+local+" already has another peer named "+other.Name+"; remove that peer, or choose another name with --local-name")
		}
	}
	PeerTable.Put(tx, ID(c), c)
	return nil
}

func update(tx *fsm.Tx, e *log.Entry, c *peeringpb.Cluster) error {
	if err := Check(c); err != nil {
		return err
	}
	switch old := Peer(tx, ID(c)); {
	case old == nil:
		return noPeer(e, c.Name)
	case c.Generation < old.Generation:
		return fault.New(fault.Stale, "peer.update", c.Name, "the description predates the peer's latest restore")
	case tx.Version() >= RotationSince && !bytes.HasPrefix(c.CaChain, old.CaChain):
		return fault.New(fault.Stale, "peer.update", c.Name, "the description predates the peer's latest CA rotation")
	case c.Name != old.Name:
		return fault.New(fault.Conflict, "peer.update", c.Name, "peer "+old.Name+" is now named "+c.Name+"; pair the clusters again")
	}
	return save(tx, c)
}

func remove(tx *fsm.Tx, e *log.Entry, body *peeringpb.Remove) error {
	if Peer(tx, body.Id) == nil {
		return noPeer(e, body.Id)
	}
	if tx.Version() >= user.SinceHandover {
		removedTable.Put(tx, body.Id, peerName(tx, body.Id))
	}
	PeerTable.Delete(tx, body.Id)
	Confirm(tx, body.Id, math.MaxUint64)
	dropInvitations(tx, func(row *peeringpb.InvitationRow) bool { return row.UsedBy == body.Id }) // or it could pair again
	return nil
}

func noPeer(e *log.Entry, subject string) error {
	return fault.New(fault.NotFound, e.Kind.String(), subject, "no such peer")
}

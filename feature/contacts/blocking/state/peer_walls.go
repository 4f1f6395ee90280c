package state

import (
	"slices"
	"strings"

	"muster/feature/contacts/blocking/state/blockingpb"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/log"
)

// SincePeerWalls is the cluster version from which the walls of peer clusters are stored.
const SincePeerWalls log.ClusterVersion = 6

// Tables with the copies of the peer clusters' walls. PeerWalls is keyed by peer ID. A row of PeerWallMembers has the
// member's former JIDs, one per line.
var (
	PeerWalls       = fsm.NewTable[string, *blockingpb.PeerWalls]("blocking.peer-walls", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(SincePeerWalls)
	PeerWallMembers = fsm.NewTable[peerMemberKey, string]("blocking.peer-wall-members", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(SincePeerWalls)
)

type peerMemberKey struct{ JID, PeerID, Party string }

// Key identifies a party's group: a wall group within its cluster, and an LDAP group in the whole mesh.
func (p Party) Key() string {
	if p.Kind == LDAPGroup {
		return p.Kind + ":" + p.ID
	}
	return p.String()
}

// PeerCopy is the stored copy of a peer cluster's walls. It outlives the peering.
type PeerCopy struct {
	ID, Name string // of the peer
	Walls    []Wall
}

// PeerMember is a member of a group, as a peer cluster reports it.
type PeerMember struct {
	Party string // Party.Key
	JID   string
}

func (k peerMemberKey) member() PeerMember { return PeerMember{Party: k.Party, JID: k.JID} }

// PeerCopies returns the copies in order of peer ID.
func PeerCopies(r fsm.Reader) (all []PeerCopy) {
	for id, row := range PeerWalls.All(r) {
		c := PeerCopy{ID: id, Name: row.Name}
		for _, w := range row.Walls {
			c.Walls = append(c.Walls, decodeWall(w))
		}
		all = append(all, c)
	}
	return all
}

// EachPeerMember calls fn for the members of all peers' groups. former has the member's JIDs before renames that the peer has not reported yet.
func EachPeerMember(r fsm.Reader, fn func(peerID string, m PeerMember, former []string)) {
	for key, former := range PeerWallMembers.All(r) {
		fn(key.PeerID, key.member(), strings.Fields(former))
	}
}

// PeerWallsEntry replaces the copy of a peer's walls, and keeps the members. A copy without a name is deleted.
func PeerWallsEntry(c PeerCopy) *log.Entry {
	row := &blockingpb.PeerWalls{Name: c.Name}
	for _, w := range c.Walls {
		row.Walls = append(row.Walls, encodeWall(w))
	}
	return log.New(log.WallPeer, &blockingpb.PeerWallsChange{Peer: c.ID, Walls: row})
}

// PeerMembersEntry changes the members of a peer's groups. Adding a member again clears its former JIDs.
func PeerMembersEntry(peerID string, add, remove []PeerMember) *log.Entry {
	encode := func(members []PeerMember) (all []*blockingpb.PeerMember) {
		for _, m := range members {
			all = append(all, &blockingpb.PeerMember{Party: fsm.Text(m.Party), Jid: fsm.Text(m.JID)})
		}
		return all
	}
	return log.New(log.WallPeer, &blockingpb.PeerWallsChange{Peer: peerID, Add: encode(add), Remove: encode(remove)})
}

func changePeerWalls(tx *fsm.Tx, body *blockingpb.PeerWallsChange) error {
	if body.Peer == "" || len(body.Walls.GetWalls()) > MaxWalls {
		return fault.New(fault.BadRequest, "wall.peer", body.Peer, "a list of a peer cluster's ethical walls needs the peer's name and may have at most 1000 walls")
	}
	for _, m := range body.Add {
		if !user.IsAccountJID(m.Jid) {
			return fault.New(fault.BadRequest, "wall.peer", m.Jid, "a member must be a bare JID")
		}
		notePeriod(tx, body.Peer, m, true)
		PeerWallMembers.Add(tx, peerMemberKey{m.Jid, body.Peer, m.Party})
	}
	for _, m := range body.Remove {
		notePeriod(tx, body.Peer, m, false)
		PeerWallMembers.Delete(tx, peerMemberKey{m.Jid, body.Peer, m.Party})
	}
	if body.Walls != nil {
		notePeerWalls(tx, body.Peer, body.Walls.Walls)
		PeerWalls.PutOrDelete(tx, body.Peer, body.Walls, body.Walls.Name != "")
	}
	return nil
}

// PresumedSuffix follows the Party.Key under which a peer reports presumed members.
const PresumedSuffix = "\npresumed"

// PeriodID returns the groups.Period.Group of a party that a peer reports.
func PeriodID(peerID, partyKey string) string {
	if id, shared := strings.CutPrefix(partyKey, LDAPGroup+":"); shared {
		return id
	}
	return "peer:" + peerID + ":" + partyKey
}

// notePeriod precedes the change of a reported membership. A presumed one, which is reported twice, is recorded too.
func notePeriod(tx *fsm.Tx, peerID string, m *blockingpb.PeerMember, joins bool) {
	had := PeerWallMembers.Has(tx, peerMemberKey{m.Jid, peerID, m.Party})
	if had != joins && !strings.HasSuffix(m.Party, PresumedSuffix) {
		groups.NotePeriod(tx, m.Jid, PeriodID(peerID, m.Party), joins)
	}
}

// notePeerWalls precedes the replacement of a peer's walls.
func notePeerWalls(tx *fsm.Tx, peerID string, next []*blockingpb.Wall) {
	before := PeerWalls.Value(tx, peerID)
	for _, w := range slices.Concat(before.Walls, next) {
		same := func(other *blockingpb.Wall) bool { return other.Name == w.Name }
		if stays := slices.ContainsFunc(next, same); stays != slices.ContainsFunc(before.Walls, same) {
			noteWall(tx, peerID, w.Name, stays)
		}
	}
}

// extendPeerMemberships puts a user's new JID behind the peers' walls at once, because a peer may be unreachable.
// The old JID stays until the peer no longer reports it.
func extendPeerMemberships(tx *fsm.Tx, from, to string) {
	for key := range PeerWallMembers.Keys(tx, from) {
		copyPeerMembership(tx, key, to, from)
	}
}

// copyPeerMembership copies a row of PeerWallMembers to another JID. names begins with the row's JID, and is appended
// to its former JIDs.
func copyPeerMembership(tx *fsm.Tx, key peerMemberKey, to string, names ...string) {
	former := PeerWallMembers.Value(tx, key) + strings.Join(names, "\n") + "\n"
	key.JID = to
	PeerWallMembers.Put(tx, key, former)
}

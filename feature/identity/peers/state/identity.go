package state

import (
	"encoding/binary"
	"time"

	"muster/fsm"
	"muster/fsm/user"
)

// An identity distinguishes the accounts that have had one JID. It survives renames, moves and restores, and is part of
// the protocol. The high bits are the creation time in Unix milliseconds. The low tagBits are a nonzero hash of the
// first JID, or zero if the identity is inexact: the account was created or moved before cluster version 6, so the time
// may be that of a move. The identity 0 is unknown.
const tagBits = 20

var (
	ownIdentities    = fsm.NewTable[string, uint64]("peering.own-identities", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(user.SinceHandover) // by local user
	listedIdentities = fsm.NewTable[string, uint64]("peering.identities", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(user.SinceHandover)          // by peer ID + JID
	identityBuckets  = fsm.NewTable[bucketKey, uint64]("peering.identity-buckets", fsm.Impersonal).Since(user.SinceHandover)                         // digests
)

func inexactIdentity(created time.Time) uint64 { return uint64(created.UnixMilli()) << tagBits }

func isExact(identity uint64) bool { return identity%(1<<tagBits) != 0 }

// Replaces reports whether next is certainly another account than previous.
func Replaces(next, previous uint64) bool {
	switch {
	case previous == 0 || next == 0 || next == previous:
		return false
	case isExact(next):
		return isExact(previous) || next > previous
	}
	return isExact(previous) && next>>tagBits < previous>>tagBits // a move cannot precede the creation
}

// Identity returns the identity of a local account, or 0 if there is no account.
func Identity(r fsm.Reader, name string) uint64 {
	if identity := ownIdentities.Value(r, name); identity != 0 {
		return identity
	}
	if u, ok := user.Get(r, name); ok {
		return inexactIdentity(u.Created)
	}
	return 0
}

// SetIdentity stores the identity of a local account. It does nothing before cluster version 6.
func SetIdentity(tx *fsm.Tx, name string, identity uint64) {
	putIdentity(tx, ownIdentities, name, identity)
}

func newIdentity(tx *fsm.Tx, name string) uint64 {
	_, hash := Hash(name)
	return inexactIdentity(tx.Time()) | hash%(1<<tagBits) | 1
}

func putIdentity(tx *fsm.Tx, t *fsm.Table[string, uint64], key string, identity uint64) {
	if t.Value(tx, key) != identity && tx.Version() >= user.SinceHandover {
		t.PutOrDelete(tx, key, identity, identity != 0)
	}
}

// ListedIdentity returns the identity that a peer has reported for a user, or 0.
func ListedIdentity(r fsm.Reader, id, name string) uint64 { return listedIdentities.Value(r, id+name) }

// KnownIdentity is ListedIdentity, or else the identity of the peer's user who has the JID's rights here.
func KnownIdentity(r fsm.Reader, id, name string) uint64 {
	if identity := ListedIdentity(r, id, name); identity != 0 {
		return identity
	}
	return grantees.Value(r, name)
}

// PassesToDuplicate reports whether a JID would be routed to another account if a peer no longer listed it.
func PassesToDuplicate(r fsm.Reader, id, name string) bool {
	homes, identity := Homes(r, name), ListedIdentity(r, id, name)
	return len(homes) > 1 && homes[0] == id && Replaces(ListedIdentity(r, homes[1], name), identity)
}

// HolderIdentity returns the identity of the local or peer account that has a JID, or 0.
func HolderIdentity(r fsm.Reader, name string) uint64 {
	if identity := Identity(r, name); identity != 0 {
		return identity
	}
	if homes := Homes(r, name); len(homes) > 0 {
		return ListedIdentity(r, homes[0], name)
	}
	return 0
}

// Reassigned reports whether a JID is known to have passed to another account since HolderIdentity returned identity.
func Reassigned(r fsm.Reader, name string, identity uint64) bool {
	switch now := HolderIdentity(r, name); {
	case identity == 0 || now == identity:
		return false
	case now == 0: // the peer reports no identities, or none since it deleted the user
		return user.QueueCutoff(r, name).After(time.UnixMilli(int64(identity >> tagBits)))
	default:
		return user.Exists(r, name) || Replaces(now, identity)
	}
}

// IdentityTerm returns what a user adds to the identity digest of the user's bucket.
func IdentityTerm(name string, identity uint64) uint64 {
	if identity == 0 {
		return 0
	}
	_, term := Hash(string(binary.BigEndian.AppendUint64([]byte(name), identity)))
	return term
}

// IdentityDigests returns the digest of the identities in each bucket of a peer's directory.
func IdentityDigests(r fsm.Reader, id string) []uint64 { return digestsIn(r, identityBuckets, id) }

func setListedIdentity(tx *fsm.Tx, id, name string, identity uint64) {
	if old := ListedIdentity(tx, id, name); old != identity {
		bucket, _ := Hash(name)
		addTo(tx, identityBuckets, bucketKey{id, bucket}, IdentityTerm(name, identity)-IdentityTerm(name, old))
		putIdentity(tx, listedIdentities, id+name, identity)
	}
}

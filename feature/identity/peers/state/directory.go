package state

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Transport is the name under which the peers' users are listed in user.remote.
const Transport = user.PeerTransport

// A directory is divided into buckets by a hash of the JID. A bucket's digest is the sum of the hashes of its JIDs
// and display names, so two clusters find their differences by comparing digests. Both are part of the protocol.
const (
	Buckets    = 1024
	MaxUsers   = 250_000 // of one peer: over three full clusters
	MaxChanges = 1000    // JIDs in one entry, which keeps it from delaying the control log
)

var (
	// UserTable has the IDs of the peers that list a JID, earliest first and separated by spaces.
	UserTable      = fsm.NewTable[UserKey, string]("peering.users", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(Since)
	bucketTable    = fsm.NewTable[bucketKey, uint64]("peering.buckets", fsm.Impersonal).Since(Since) // digests
	duplicateTable = fsm.NewTable[string, fsm.None]("peering.duplicates", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(Since)
	countTable     = fsm.NewTable[string, uint64]("peering.counts", fsm.Impersonal).Since(Since) // peer ID → users; "" → duplicates
)

// Hash returns a JID's bucket and its term of that bucket's digest.
func Hash(name string) (bucket int, term uint64) {
	sum := sha256.Sum256([]byte(name))
	return int(binary.BigEndian.Uint16(sum[:])) % Buckets, binary.BigEndian.Uint64(sum[8:])
}

type bucketKey struct {
	peer   string
	bucket int
}

// EncodeStored implements fsm.Encoding.
func (k *bucketKey) EncodeStored() []byte {
	return binary.BigEndian.AppendUint16([]byte(k.peer), uint16(k.bucket))
}

// DecodeStored implements fsm.Encoding.
func (k *bucketKey) DecodeStored(b []byte) {
	k.peer, k.bucket = string(b[:len(b)-2]), int(binary.BigEndian.Uint16(b[len(b)-2:]))
}

// UserKey is the key of UserTable.
type UserKey struct {
	Bucket [2]byte
	JID    string
}

func bucketBytes(bucket int) [2]byte { return [2]byte{byte(bucket >> 8), byte(bucket)} }

func userKey(name string) UserKey {
	bucket, _ := Hash(name)
	return UserKey{bucketBytes(bucket), name}
}

// Homes returns the IDs of the peers that list a bare JID, earliest first. Removed peers may be among them.
func Homes(r fsm.Reader, name string) []string {
	return strings.Fields(UserTable.Value(r, userKey(name)))
}

// Digests returns the digest of each bucket of a peer's directory.
func Digests(r fsm.Reader, id string) []uint64 { return digestsIn(r, bucketTable, id) }

func digestsIn(r fsm.Reader, t *fsm.Table[bucketKey, uint64], id string) []uint64 {
	digests := make([]uint64, Buckets)
	for key, digest := range t.Range(r).StartingWith(id).All() {
		digests[key.bucket] = digest
	}
	return digests
}

// Bucket returns a peer's JIDs in one bucket, sorted.
func Bucket(r fsm.Reader, id string, bucket int) (names []string) {
	for key, homes := range UserTable.Range(r).Under(bucketBytes(bucket)).All() {
		if strings.Contains(homes, id) { // IDs have one length, and spaces separate them
			names = append(names, key.JID)
		}
	}
	return names
}

// Count returns the number of a peer's users.
func Count(r fsm.Reader, id string) int { return int(countTable.Value(r, id)) }

// CountDuplicates returns the number of JIDs that exist on more than one cluster.
func CountDuplicates(r fsm.Reader) int { return Count(r, "") }

// Duplicates calls fn for those JIDs in order, starting at from, until it returns false.
func Duplicates(r fsm.Reader, from string, fn func(name string) bool) {
	for name := range duplicateTable.Range(r).From(from).Keys() {
		if !fn(name) {
			return
		}
	}
}

// Orphans returns the IDs of removed peers that still have users in the directory.
func Orphans(r fsm.Reader) (ids []string) {
	for id := range countTable.Keys(r) {
		if id != "" && !PeerTable.Has(r, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// DirectoryEntry adds and removes at most MaxChanges of a peer's users. It is idempotent.
func DirectoryEntry(id string, add, remove []string) *log.Entry {
	return log.New(log.PeerDirectory, &peeringpb.Directory{Id: id, Add: add, Remove: remove})
}

// ValidUser reports whether name is a normalized bare JID in one of the domains.
func ValidUser(name string, domains []string) bool {
	j, err := jid.Parse(name)
	return err == nil && j.Local != "" && j.IsBare() && j.String() == name && slices.Contains(domains, j.Domain)
}

// addTo adds modulo 2^64. Zero is stored as no row.
func addTo[K any](tx *fsm.Tx, t *fsm.Table[K, uint64], key K, delta uint64) {
	sum := t.Value(tx, key) + delta
	t.PutOrDelete(tx, key, sum, sum != 0)
}

func applyDirectory(tx *fsm.Tx, e *log.Entry, body *peeringpb.Directory) error {
	peer := Peer(tx, body.Id)
	switch {
	case len(body.Add)+len(body.Remove) > MaxChanges:
		return fault.New(fault.TooLarge, "peer.directory", body.Id, "too many users in one entry")
	case peer == nil && len(body.Add) > 0:
		return noPeer(e, body.Id)
	}
	var digests [Buckets]uint64
	var count uint64
	// Identities are comparable only if this cluster has applied exactly the renames and deletions that they reflect.
	identified := tx.Version() >= user.SinceHandover && body.Identities != nil && body.Identities.RenameCursor == user.RenameCursor(tx, body.Id)
	for _, name := range body.Remove {
		renamePossible := peer != nil && !identified && ListedIdentity(tx, body.Id, name) != 0
		if err := (directory{}).Unlist(tx, body.Id, name); err != nil {
			return err
		}
		if renamePossible {
			user.AwaitJournal(tx, name)
		}
	}
	for i, name := range body.Add {
		if !ValidUser(name, peer.Domains) {
			return fault.New(fault.BadRequest, "peer.directory", name, "a peer's user must be a normalized bare JID in one of its IM domains")
		}
		display := At(body.DisplayNames, i)
		if len(display) > user.MaxDisplayName {
			return fault.New(fault.BadRequest, "peer.directory", name, "the display name is too long")
		}
		bucket, term := Hash(name)
		digests[bucket] += setName(tx, body.Id, name, display)
		if identified {
			setListedIdentity(tx, body.Id, name, At(body.Identities.Added, i))
		}
		if homes := Homes(tx, name); !slices.Contains(homes, body.Id) {
			if err := setHomes(tx, name, append(homes, body.Id)); err != nil {
				return err
			}
			digests[bucket] += term
			count++
		} else if err := handOver(tx, name, homes); err != nil {
			return err
		}
	}
	for bucket, delta := range digests {
		if delta != 0 {
			addTo(tx, bucketTable, bucketKey{body.Id, bucket}, delta)
		}
	}
	if count != 0 {
		addTo(tx, countTable, body.Id, count)
	}
	if len(body.Add) > 0 && Count(tx, body.Id) > MaxUsers {
		return fault.New(fault.TooLarge, "peer.directory", peer.Name, fmt.Sprintf("the peer lists more than %d users", MaxUsers))
	}
	return nil
}

// directory implements fsm.PeerDirectory.
type directory struct{}

func (directory) Identity(r fsm.Reader, name string) uint64 { return grantees.Value(r, name) }

func (directory) Unlist(tx *fsm.Tx, id, name string) error {
	homes := Homes(tx, name)
	i := slices.Index(homes, id)
	if i < 0 {
		return nil
	}
	setListedIdentity(tx, id, name, 0)
	if err := setHomes(tx, name, slices.Delete(homes, i, i+1)); err != nil {
		return err
	}
	bucket, term := Hash(name)
	addTo(tx, bucketTable, bucketKey{id, bucket}, -(term + deleteName(tx, id, name)))
	addTo(tx, countTable, id, ^uint64(0))
	return nil
}

func setHomes(tx *fsm.Tx, name string, homes []string) error {
	if err := handOver(tx, name, homes); err != nil {
		return err
	}
	UserTable.PutOrDelete(tx, userKey(name), strings.Join(homes, " "), len(homes) > 0)
	route(tx, name, len(homes), user.Exists(tx, name))
	return nil
}

// route updates user.remote and the duplicates for a JID that a number of peers list.
func route(tx *fsm.Tx, name string, peers int, local bool) {
	if peers > 0 && !local {
		user.RemoteTable.Put(tx, name, Transport)
	} else if user.RemoteTable.Value(tx, name) == Transport {
		user.RemoteTable.Delete(tx, name)
	}
	was := duplicateTable.Has(tx, name)
	switch is := peers > 1 || peers == 1 && local; {
	case is && !was:
		duplicateTable.Add(tx, name)
		addTo(tx, countTable, "", 1)
	case was && !is:
		duplicateTable.Delete(tx, name)
		addTo(tx, countTable, "", ^uint64(0))
	}
}

func userCreated(tx *fsm.Tx, name string) error {
	if user.Moving(tx, name) {
		putIdentity(tx, grantees, name, 0) // the rights are now a local account's
	} else {
		SetIdentity(tx, name, newIdentity(tx, name))
	}
	return reroute(tx, name, true)
}

func userRenamed(tx *fsm.Tx, from, to string) error {
	SetIdentity(tx, to, ownIdentities.Value(tx, from))
	return nil
}

func userDeparted(tx *fsm.Tx, name string) error {
	putIdentity(tx, grantees, name, Identity(tx, name))
	SetIdentity(tx, name, 0)
	return reroute(tx, name, false)
}

func userDeleted(tx *fsm.Tx, name string) error {
	SetIdentity(tx, name, 0)
	if err := deleteGrantee(tx, name); err != nil {
		return err
	}
	return reroute(tx, name, false)
}

func reroute(tx *fsm.Tx, name string, local bool) error {
	if peers := len(Homes(tx, name)); peers > 0 {
		route(tx, name, peers, local)
	}
	return nil
}

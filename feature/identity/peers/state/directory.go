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
	// UserTable maps a bucket and a JID to the IDs of the peers that list the JID, earliest first.
	UserTable      = fsm.NewTable[[]byte, []byte]("peering.users", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(Since)
	bucketTable    = fsm.NewTable[[]byte, []byte]("peering.buckets", fsm.Impersonal).Since(Since)                               // peer ID, bucket → digest
	duplicateTable = fsm.NewTable[[]byte, []byte]("peering.duplicates", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(Since) // JID → empty
	countTable     = fsm.NewTable[[]byte, []byte]("peering.counts", fsm.Impersonal).Since(Since)                                // peer ID → users; "" → duplicates
)

// Hash returns a JID's bucket and its term of that bucket's digest.
func Hash(name string) (bucket int, term uint64) {
	sum := sha256.Sum256([]byte(name))
	return int(binary.BigEndian.Uint16(sum[:])) % Buckets, binary.BigEndian.Uint64(sum[8:])
}

func bucketKey(prefix []byte, bucket int) []byte {
	return binary.BigEndian.AppendUint16(prefix, uint16(bucket))
}

func userKey(name string) []byte {
	bucket, _ := Hash(name)
	return append(bucketKey(nil, bucket), name...)
}

// UserOf returns the JID in a key of UserTable.
func UserOf(key []byte) string { return string(key[2:]) }

// Homes returns the IDs of the peers that list a bare JID, earliest first. Removed peers may be among them.
func Homes(r fsm.Reader, name string) []string {
	v, _ := r.Get(UserTable, userKey(name))
	return strings.Fields(string(v))
}

// Digests returns the digest of each bucket of a peer's directory.
func Digests(r fsm.Reader, id string) []uint64 { return digestsIn(r, bucketTable, id) }

func digestsIn(r fsm.Reader, t fsm.AnyTable, id string) []uint64 {
	digests := make([]uint64, Buckets)
	r.Scan(t, []byte(id), nil, func(k, v []byte) bool {
		digests[binary.BigEndian.Uint16(k[len(id):])] = binary.BigEndian.Uint64(v)
		return true
	})
	return digests
}

// Bucket returns a peer's JIDs in one bucket, sorted.
func Bucket(r fsm.Reader, id string, bucket int) (names []string) {
	r.Scan(UserTable, bucketKey(nil, bucket), nil, func(k, v []byte) bool {
		if strings.Contains(string(v), id) { // IDs have one length, and spaces separate them
			names = append(names, UserOf(k))
		}
		return true
	})
	return names
}

// Count returns the number of a peer's users.
func Count(r fsm.Reader, id string) int { return int(number(r, countTable, []byte(id))) }

// CountDuplicates returns the number of JIDs that exist on more than one cluster.
func CountDuplicates(r fsm.Reader) int { return Count(r, "") }

// Duplicates calls fn for those JIDs in order, starting at from, until it returns false.
func Duplicates(r fsm.Reader, from string, fn func(name string) bool) {
	r.Scan(duplicateTable, nil, []byte(from), func(k, _ []byte) bool { return fn(string(k)) })
}

// Orphans returns the IDs of removed peers that still have users in the directory.
func Orphans(r fsm.Reader) (ids []string) {
	for _, key := range fsm.Keys(r, countTable, nil) {
		if _, ok := r.Get(PeerTable, key); !ok && len(key) > 0 {
			ids = append(ids, string(key))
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

func number(r fsm.Reader, t fsm.AnyTable, key []byte) uint64 {
	if v, ok := r.Get(t, key); ok {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

// addTo adds modulo 2^64. Zero is stored as no row.
func addTo(tx *fsm.Tx, t fsm.AnyTable, key []byte, delta uint64) {
	if sum := number(tx, t, key) + delta; sum == 0 {
		tx.Delete(t, key)
	} else {
		tx.Put(t, key, binary.BigEndian.AppendUint64(nil, sum))
	}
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
			addTo(tx, bucketTable, bucketKey([]byte(body.Id), bucket), delta)
		}
	}
	if count != 0 {
		addTo(tx, countTable, []byte(body.Id), count)
	}
	if len(body.Add) > 0 && Count(tx, body.Id) > MaxUsers {
		return fault.New(fault.TooLarge, "peer.directory", peer.Name, fmt.Sprintf("the peer lists more than %d users", MaxUsers))
	}
	return nil
}

// directory implements fsm.PeerDirectory.
type directory struct{}

func (directory) Identity(r fsm.Reader, name string) uint64 { return number(r, grantees, []byte(name)) }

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
	addTo(tx, bucketTable, bucketKey([]byte(id), bucket), -(term + deleteName(tx, id, name)))
	addTo(tx, countTable, []byte(id), ^uint64(0))
	return nil
}

func setHomes(tx *fsm.Tx, name string, homes []string) error {
	if err := handOver(tx, name, homes); err != nil {
		return err
	}
	if len(homes) == 0 {
		tx.Delete(UserTable, userKey(name))
	} else {
		tx.Put(UserTable, userKey(name), []byte(strings.Join(homes, " ")))
	}
	route(tx, name, len(homes), user.Exists(tx, name))
	return nil
}

// route updates user.remote and the duplicates for a JID that a number of peers list.
func route(tx *fsm.Tx, name string, peers int, local bool) {
	if peers > 0 && !local {
		tx.Put(user.RemoteTable, []byte(name), []byte(Transport))
	} else if old, _ := tx.Get(user.RemoteTable, []byte(name)); string(old) == Transport {
		tx.Delete(user.RemoteTable, []byte(name))
	}
	_, was := tx.Get(duplicateTable, []byte(name))
	switch is := peers > 1 || peers == 1 && local; {
	case is && !was:
		tx.Put(duplicateTable, []byte(name), []byte{})
		addTo(tx, countTable, nil, 1)
	case was && !is:
		tx.Delete(duplicateTable, []byte(name))
		addTo(tx, countTable, nil, ^uint64(0))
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
	SetIdentity(tx, to, number(tx, ownIdentities, []byte(from)))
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

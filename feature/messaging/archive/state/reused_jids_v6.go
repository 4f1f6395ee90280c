package state

import (
	"bytes"
	"cmp"
	"time"

	peers "muster/feature/identity/peers/state"
	"muster/fsm"
	"muster/fsm/user"
)

// reusedJIDs lists the JIDs under which archives may have messages of an account that left at cluster version 6. From
// version 7, no row is added, and a row moves with the JID's holder, whose messages keep their tag. A move to a peer cluster adds no row. Rows outlive deleted users, so JIDs are hashed.
var reusedJIDs = fsm.NewTable[[]byte, holderChange]("archive.reused-jids", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(user.SinceHandover)

type holderChange struct {
	Time      int64  // Unix nanoseconds
	RenamedTo []byte // hash of the new JID, if the JID's only holder so far was renamed
}

// merges are the rows of reusedJIDs at mergeKey. Release 1.6 reads them.
var merges = reusedJIDs.As[[]byte, merge]()

type merge struct {
	Index  uint64 // of the latest rename onto the reused JID
	Author uint64
}

// HolderChanged returns when a JID last changed its holder, or the zero time if no change is recorded.
func HolderChanged(r fsm.Reader, name string) time.Time {
	if row, ok := reusedJIDs.Get(r, user.ReleaseKey(name)); ok {
		return time.Unix(0, row.Time)
	}
	return time.Time{}
}

func putHolderChange(tx *fsm.Tx, name string, at time.Time, renamedTo []byte) {
	if last := HolderChanged(tx, name); !at.After(last) { // the time distinguishes holders, also within one entry
		at = last.Add(1)
	}
	if tx.Version() >= user.SinceHandover && !user.IsPlaceholder(name) {
		reusedJIDs.Put(tx, user.ReleaseKey(name), holderChange{at.UnixNano(), renamedTo})
	}
}

func mergeKey(name string) []byte { return append(user.ReleaseKey(name), 'm') }

// Author identifies an account with a reused JID. An identity is the same on all clusters, but earlier releases report none.
func Author(identity uint64, holderChanged time.Time) uint64 {
	return cmp.Or(identity, uint64(holderChanged.UnixNano()))
}

func putMerge(tx *fsm.Tx, from, to string, firstHolder bool) {
	author := tx.Index() // no account's: the untagged messages are a predecessor's
	if firstHolder {
		author = Author(peers.RenamedIdentity(tx, from, to), tx.Time())
	}
	merges.Put(tx, mergeKey(to), merge{tx.Index(), author})
}

func holderLeft(tx *fsm.Tx, name string) error {
	deleteSeed(tx, name)
	if tx.Version() >= user.SinceAccountIDs {
		reusedJIDs.Delete(tx, user.ReleaseKey(name))
	} else {
		putHolderChange(tx, name, tx.Time(), nil)
	}
	return nil
}

// moveTag reports whether the cluster has version 7, and then moves an account's row.
func moveTag(tx *fsm.Tx, from, to string) bool {
	if tx.Version() < user.SinceAccountIDs {
		return false
	}
	reusedJIDs.Delete(tx, user.ReleaseKey(to))
	reusedJIDs.Move(tx, user.ReleaseKey(from), user.ReleaseKey(to))
	return true
}

func holderRenamed(tx *fsm.Tx, from, to string) {
	if _, held := storedSeed(tx, to, 0); held && !user.Exists(tx, to) {
		// A restored peer repeats a rename. Another account with the new JID would have lost its seed with its rights.
		_ = holderLeft(tx, from) // it cannot fail
		return
	}
	if renameSeed(tx, from, to); moveTag(tx, from, to) {
		return
	}
	changed := HolderChanged(tx, from)
	switch row, reused := reusedJIDs.Get(tx, user.ReleaseKey(to)); {
	case reused && changed.IsZero() && bytes.Equal(row.RenamedTo, user.ReleaseKey(from)): // the rename is undone
		reusedJIDs.Delete(tx, user.ReleaseKey(to))
	case reused:
		putMerge(tx, from, to, changed.IsZero())
		putHolderChange(tx, to, tx.Time(), nil)
	case !changed.IsZero(): // in correspondents' archives, the predecessor's messages get the new JID too
		putHolderChange(tx, to, changed, nil)
	}
	var renamedTo []byte
	if changed.IsZero() {
		renamedTo = user.ReleaseKey(to)
	}
	putHolderChange(tx, from, tx.Time(), renamedTo)
}

// refuseRedate refuses if a JID changed its holder after now: new messages would count as the previous holder's.
func refuseRedate(tx *fsm.Tx, now time.Time) (bool, error) {
	holderKey := len(user.ReleaseKey(""))
	for key, row := range reusedJIDs.All(tx) {
		if len(key) == holderKey && row.Time > now.UnixNano() {
			return false, tx.CannotRedate(user.HolderChangeAhead)
		}
	}
	return false, nil
}

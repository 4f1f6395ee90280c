package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"time"

	peers "muster/feature/identity/peers/state"
	"muster/fsm"
	"muster/fsm/user"
)

// reusedJIDs lists the JIDs under which archives may have messages of an account that left at cluster version 6. From
// version 7, no row is added, and a row moves with the JID's holder, whose messages keep their tag. A move to a peer cluster adds no row. Rows outlive deleted users, so JIDs are hashed.
//
// The value is a time in Unix nanoseconds. If the JID's only holder so far was renamed, the hash of its new JID follows.
// Under mergeKey, the value is the log index of the latest rename onto the reused JID, and an author, for release 1.6.
var reusedJIDs = fsm.NewTable[[]byte, []byte]("archive.reused-jids", fsm.Naming(fsm.NeverDeleted, fsm.Internal)).Since(user.SinceHandover)

// HolderChanged returns when a JID last changed its holder, or the zero time if no change is recorded.
func HolderChanged(r fsm.Reader, name string) time.Time {
	if v, ok := r.Get(reusedJIDs, user.ReleaseKey(name)); ok {
		return time.Unix(0, int64(binary.BigEndian.Uint64(v)))
	}
	return time.Time{}
}

func putHolderChange(tx *fsm.Tx, name string, at time.Time, renamedTo []byte) {
	if last := HolderChanged(tx, name); !at.After(last) { // the time distinguishes holders, also within one entry
		at = last.Add(1)
	}
	if tx.Version() >= user.SinceHandover && !user.IsPlaceholder(name) {
		tx.Put(reusedJIDs, user.ReleaseKey(name), append(binary.BigEndian.AppendUint64(nil, uint64(at.UnixNano())), renamedTo...))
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
	tx.Put(reusedJIDs, mergeKey(to), binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, tx.Index()), author))
}

func holderLeft(tx *fsm.Tx, name string) error {
	deleteSeed(tx, name)
	if tx.Version() >= user.SinceAccountIDs {
		tx.Delete(reusedJIDs, user.ReleaseKey(name))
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
	tx.Delete(reusedJIDs, user.ReleaseKey(to))
	tx.Move(reusedJIDs, user.ReleaseKey(from), user.ReleaseKey(to))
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
	switch v, reused := tx.Get(reusedJIDs, user.ReleaseKey(to)); {
	case reused && changed.IsZero() && bytes.Equal(v[8:], user.ReleaseKey(from)): // the rename is undone
		tx.Delete(reusedJIDs, user.ReleaseKey(to))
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
func refuseRedate(tx *fsm.Tx, now time.Time) (_ bool, err error) {
	holderKey := len(user.ReleaseKey(""))
	tx.Scan(reusedJIDs, nil, nil, func(k, v []byte) bool {
		if len(k) == holderKey && int64(binary.BigEndian.Uint64(v)) > now.UnixNano() {
			err = tx.CannotRedate(user.HolderChangeAhead)
		}
		return err == nil
	})
	return false, err
}

package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"time"

	"muster/fsm"
	"muster/fsm/user"
)

// reusedJIDs lists the JIDs under which archives and clients may have messages of an earlier account, local or on a peer
// cluster. A move to a peer cluster adds no row. Rows outlive deleted users, so JIDs are hashed.
//
// The value is a time in Unix nanoseconds. If the JID's only holder so far was renamed, the hash of its new JID follows.
var reusedJIDs = fsm.NewTable("archive.reused-jids").Since(user.SinceHandover)

func hashJID(name string) []byte {
	sum := sha256.Sum256([]byte(name))
	return sum[:16]
}

// HolderChanged returns when a JID last changed its holder, or the zero time if no change is recorded.
func HolderChanged(r fsm.Reader, name string) time.Time {
	if v, ok := r.Get(reusedJIDs, hashJID(name)); ok {
		return time.Unix(0, int64(binary.BigEndian.Uint64(v)))
	}
	return time.Time{}
}

func putHolderChange(tx *fsm.Tx, name string, at time.Time, renamedTo []byte) {
	if tx.Version() >= user.SinceHandover && !user.IsPlaceholder(name) {
		tx.Put(reusedJIDs, hashJID(name), append(binary.BigEndian.AppendUint64(nil, uint64(at.UnixNano())), renamedTo...))
	}
}

func holderLeft(tx *fsm.Tx, name string) error {
	putHolderChange(tx, name, tx.Time(), nil)
	return nil
}

func holderRenamed(tx *fsm.Tx, from, to string) {
	changed := HolderChanged(tx, from)
	switch v, reused := tx.Get(reusedJIDs, hashJID(to)); {
	case reused && changed.IsZero() && bytes.Equal(v[8:], hashJID(from)): // the rename is undone
		tx.Delete(reusedJIDs, hashJID(to))
	case reused:
		putHolderChange(tx, to, tx.Time(), nil)
	case !changed.IsZero(): // in correspondents' archives, the predecessor's messages get the new JID too
		putHolderChange(tx, to, changed, nil)
	}
	var renamedTo []byte
	if changed.IsZero() {
		renamedTo = hashJID(to)
	}
	putHolderChange(tx, from, tx.Time(), renamedTo)
}

package state

import (
	"encoding/binary"
	"strings"

	"muster/fsm"
	"muster/fsm/user"
)

// A peer grants rights to a JID until it learns that the account was deleted or renamed (feature/peering/move). Until it
// confirms that, it gets no stanzas from the JID's next holder. Nor does it get the directory after a deletion: it needs
// its old copy to tell whether it routed the JID to this cluster or to a duplicate.

// UnconfirmedTable maps a peer ID and a JID to a journal position, followed by a byte after a deletion. From cluster
// version 7, the account's ID follows if the first unconfirmed row is its deletion.
var UnconfirmedTable = fsm.NewTable[[]byte, []byte]("peering.unconfirmed", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(Since)

const deletedSize = 9 // of a value without the ID

// AwaitConfirmation records that an account has given up a JID, at a position of the journal that a peer has yet to apply.
// account is the ID of a deleted account, or nil.
func AwaitConfirmation(tx *fsm.Tx, id, name string, position uint64, deleted bool, account []byte) {
	value := binary.BigEndian.AppendUint64(nil, position)
	switch old, earlier := tx.Get(UnconfirmedTable, fsm.Key(id, name)); {
	case len(old) > len(value):
		value = append(value, old[len(value):]...)
	case deleted && earlier:
		value = append(value, 1)
	case deleted:
		value = append(append(value, 1), account...)
	}
	tx.Put(UnconfirmedTable, fsm.Key(id, name), value)
}

// StillKnownAs returns the JID by which a peer knows a deleted account, or "" once it has confirmed the deletion or
// if it takes that JID for an earlier account.
func StillKnownAs(r fsm.Reader, id, alias string) (name string) {
	match := func(k, v []byte) bool {
		if candidate := fsm.SplitKey(k)[1]; len(v) > deletedSize && user.Alias(candidate, user.ID(v[deletedSize:])) == alias {
			name = strings.Clone(candidate)
		}
		return name == ""
	}
	if r.Scan(UnconfirmedTable, fsm.Key(id, user.OriginalJID(alias)), nil, match); name == "" { // not every alias contains the JID
		r.Scan(UnconfirmedTable, fsm.Prefix(id), nil, match)
	}
	return name
}

// Confirm records that a peer has applied the journal up to a position.
func Confirm(tx *fsm.Tx, id string, position uint64) {
	for _, key := range fsm.Keys(tx, UnconfirmedTable, fsm.Prefix(id)) {
		if v, _ := tx.Get(UnconfirmedTable, key); binary.BigEndian.Uint64(v) <= position {
			tx.Delete(UnconfirmedTable, key)
		}
	}
}

// Unconfirmed reports whether a peer may still attribute the rights of an earlier account to a JID.
func Unconfirmed(r fsm.Reader, id, name string) bool {
	_, ok := r.Get(UnconfirmedTable, fsm.Key(id, name))
	return ok
}

// Confirmable reports whether Confirm would change anything.
func Confirmable(r fsm.Reader, id string, position uint64) bool {
	return anyUnconfirmed(r, id, func(v []byte) bool { return binary.BigEndian.Uint64(v) <= position })
}

// DeletionsUnconfirmed reports whether a peer has yet to confirm the deletion of a user.
func DeletionsUnconfirmed(r fsm.Reader, id string) bool {
	return anyUnconfirmed(r, id, func(v []byte) bool { return len(v) > 8 })
}

func anyUnconfirmed(r fsm.Reader, id string, match func(value []byte) bool) (found bool) {
	r.Scan(UnconfirmedTable, fsm.Prefix(id), nil, func(_, v []byte) bool {
		found = match(v)
		return !found
	})
	return found
}

package state

import (
	"strings"

	"muster/fsm"
	"muster/fsm/user"
)

// A peer grants rights to a JID until it learns that the account was deleted or renamed (feature/peering/move). Until it
// confirms that, it gets no stanzas from the JID's next holder. Nor does it get the directory after a deletion: it needs
// its old copy to tell whether it routed the JID to this cluster or to a duplicate.

// UnconfirmedTable lists those JIDs.
var UnconfirmedTable = fsm.NewTable[unconfirmedKey, unconfirmedRow]("peering.unconfirmed", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(Since)

type unconfirmedKey struct{ Peer, JID string }

type unconfirmedRow struct {
	Position uint64 // in the journal

	// Deletion is deletedMark after a deletion. From cluster version 7, the account's ID follows if the first
	// unconfirmed row is its deletion.
	Deletion string
}

const deletedMark = "\x01"

// AwaitConfirmation records that an account has given up a JID, at a position of the journal that a peer has yet to apply.
// account is the ID of a deleted account, or nil.
func AwaitConfirmation(tx *fsm.Tx, id, name string, position uint64, deleted bool, account []byte) {
	row, earlier := UnconfirmedTable.Get(tx, unconfirmedKey{id, name})
	row.Position = position
	if deleted && row.Deletion == "" {
		row.Deletion = deletedMark
		if !earlier {
			row.Deletion += string(account)
		}
	}
	UnconfirmedTable.Put(tx, unconfirmedKey{id, name}, row)
}

// StillKnownAs returns the JID by which a peer knows a deleted account, or "" once it has confirmed the deletion or
// if it takes that JID for an earlier account.
func StillKnownAs(r fsm.Reader, id, alias string) string {
	for _, start := range []string{user.OriginalJID(alias), ""} { // not every alias contains the JID
		for key, row := range UnconfirmedTable.Range(r, id).StartingWith(start).All() {
			if account := strings.TrimPrefix(row.Deletion, deletedMark); account != "" && user.Alias(key.JID, user.ID(account)) == alias {
				return key.JID
			}
		}
	}
	return ""
}

// Confirm records that a peer has applied the journal up to a position.
func Confirm(tx *fsm.Tx, id string, position uint64) {
	for key, row := range UnconfirmedTable.All(tx, id) {
		if row.Position <= position {
			UnconfirmedTable.Delete(tx, key)
		}
	}
}

// Unconfirmed reports whether a peer may still attribute the rights of an earlier account to a JID.
func Unconfirmed(r fsm.Reader, id, name string) bool {
	return UnconfirmedTable.Has(r, unconfirmedKey{id, name})
}

// Confirmable reports whether Confirm would change anything.
func Confirmable(r fsm.Reader, id string, position uint64) bool {
	return UnconfirmedTable.Range(r, id).Any(func(row unconfirmedRow) bool { return row.Position <= position })
}

// DeletionsUnconfirmed reports whether a peer has yet to confirm the deletion of a user.
func DeletionsUnconfirmed(r fsm.Reader, id string) bool {
	return UnconfirmedTable.Range(r, id).Any(func(row unconfirmedRow) bool { return row.Deletion != "" })
}

package fsm

import (
	"bytes"
	"slices"
	"strings"

	"muster/log"
)

// RenameHook is called in the transaction that renames a user, while both the old and the new account exist.
// Module.UserDeleted then runs for the old JID, so the hook only needs to copy rows.
type RenameHook func(tx *Tx, from, to string) error

// ContactHook is called in the transaction that applies the rename of a peer cluster's user. The contacts argument
// lists the local users in that user's roster.
type ContactHook func(tx *Tx, from, to string, contacts []string) error

// ForContacts adapts a RenameHook to handle renames of peer clusters' users. The hook must work for a JID that has no
// local account.
func ForContacts(rename RenameHook) ContactHook {
	return func(tx *Tx, from, to string, _ []string) error { return rename(tx, from, to) }
}

// DeletionHook is called in the transaction that applies the deletion of a peer cluster's user. The contacts argument
// lists the local users in that user's roster.
type DeletionHook func(tx *Tx, user string, contacts []string) error

// AsForUsers adapts a Module.UserDeleted hook to handle deletions of peer clusters' users. The hook must work for a JID
// that has no local account.
func AsForUsers(deleted func(tx *Tx, user string) error) DeletionHook {
	return func(tx *Tx, user string, _ []string) error { return deleted(tx, user) }
}

// PeerDirectory is the stored copy of the peer clusters' directories.
type PeerDirectory interface {
	// Identity returns the identity of the peer's user whose rights are stored under a JID, or 0.
	Identity(r Reader, name string) uint64
	// Unlist removes a JID from one peer's directory, if it is listed there.
	Unlist(tx *Tx, peerID, name string) error
}

// LeaveRows is a RenameHook that does nothing.
func LeaveRows(*Tx, string, string) error { return nil }

// KeepRows is a Module.UserDeparted hook that does nothing. Use it if a module's rows stay valid after the user moves
// to a peer cluster.
func KeepRows(*Tx, string) error { return nil }

// MoveRows returns a RenameHook that moves a user's rows to the new JID in the given tables. Their keys must start with
// the JID, and their values must not contain it.
func MoveRows(tables ...AnyTable) RenameHook {
	return func(tx *Tx, from, to string) error {
		for _, t := range tables {
			tx.MovePrefix(t, from, to)
		}
		return nil
	}
}

// DeleteRows returns a Module.UserDeleted hook for tables whose keys are the user's JID or start with it.
func DeleteRows(tables ...AnyTable) func(tx *Tx, user string) error {
	return func(tx *Tx, user string) error {
		for _, t := range tables {
			rows := t.Bytes()
			rows.Delete(tx, []byte(user))
			rows.DeleteAll(tx, user)
		}
		return nil
	}
}

// Move changes the key of a row, if the row exists. It overwrites any row that already has the new key.
func (tx *Tx) Move(t AnyTable, from, to []byte) {
	if value, ok := tx.Get(t, from); ok {
		tx.Delete(t, from)
		tx.Put(t, to, bytes.Clone(value))
	}
}

// MovePrefix replaces the first component of row keys, typically a JID. For example, MovePrefix(t, "a", "b") moves the
// row at Key("a") to Key("b"), and every row at Key("a", x) to Key("b", x).
func (tx *Tx) MovePrefix(t AnyTable, from, to string) {
	tx.Move(t, []byte(from), []byte(to))
	for _, key := range Keys(tx, t, Prefix(from)) {
		tx.Move(t, key, append([]byte(to), key[len(from):]...))
	}
}

// Keys returns the keys that start with prefix, in order.
func Keys(r Reader, t AnyTable, prefix []byte) (keys [][]byte) {
	r.Scan(t, prefix, nil, func(k, _ []byte) bool {
		keys = append(keys, bytes.Clone(k))
		return true
	})
	return keys
}

// Mentions is a reverse index from a bare JID to the rows of a table that refer to it. Renaming a user needs the index
// to find rows such as other users' block list items.
//
// The table may have rows that are older than the index, so the index is built from all rows: by Tx.BuildMentions, or
// below log.RenameIndexes by the first lookup. From then on, Tx updates it on every write.
type Mentions struct {
	Table *Table[[]byte, None] // the index, keyed by (bare JID, key of the referring row); it must be listed in Module.Tables

	of   AnyTable
	jids func(key, value []byte) []string
}

// indexBuiltKey is the key of the row that marks an index as complete.
var indexBuiltKey = []byte("/built")

// NewMentions declares a reverse index from JIDs to the rows of a table. The jids function returns the bare or full
// JIDs that a row refers to.
func NewMentions(name string, since log.ClusterVersion, of AnyTable, jids func(key, value []byte) []string) *Mentions {
	of.storage().index = &Mentions{NewTable[[]byte, None](name, ByKey(1, WithAccount, Internal)).Since(since), of, jids}
	return of.storage().index
}

// Rows returns the keys of the rows that refer to the given user.
func (m *Mentions) Rows(tx *Tx, user string) [][]byte {
	m.build(tx)
	keys := Keys(tx, m.Table, Prefix(user))
	for i, key := range keys {
		keys[i] = key[len(user)+1:]
	}
	return keys
}

// BuildMentions builds the reverse indexes that do not exist yet, so that no rename or deletion reads a whole table.
func (tx *Tx) BuildMentions() {
	for _, t := range tx.m.tables {
		if t.index != nil {
			t.index.build(tx)
		}
	}
}

func (m *Mentions) build(tx *Tx) {
	if _, built := tx.Get(m.Table, indexBuiltKey); built {
		return
	}

	tx.Put(m.Table, indexBuiltKey, nil)
	tx.Scan(m.of, nil, nil, func(k, v []byte) bool {
		for _, key := range m.keys(k, v) {
			tx.Put(m.Table, key, nil)
		}
		return true
	})
}

// keys returns the index keys of a row.
func (m *Mentions) keys(key, value []byte) (all [][]byte) {
	for _, j := range m.jids(key, value) {
		if bare, _, _ := strings.Cut(j, "/"); strings.Contains(bare, "@") {
			all = append(all, slices.Concat(Prefix(bare), key))
		}
	}
	return all
}

// update adjusts the index for a row that is about to be written. A nil value means that the row is being deleted.
func (m *Mentions) update(tx *Tx, key, value []byte) {
	if tx.Version() < m.Table.s.since {
		return
	}
	if _, ok := tx.Get(m.Table, indexBuiltKey); !ok {
		return
	}
	if old, ok := tx.Get(m.of, key); ok {
		for _, k := range m.keys(key, old) {
			tx.Delete(m.Table, k)
		}
	}
	if value != nil {
		for _, k := range m.keys(key, value) {
			tx.Put(m.Table, k, nil)
		}
	}
}

package fsm

import "bytes"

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

func (tx *Tx) move(t *Storage, from, to []byte) {
	if value, ok := tx.Get(t, from); ok {
		tx.write(t, from, nil, false)
		tx.put(t, to, bytes.Clone(value), false)
	}
}

// MovePrefix replaces the first field of row keys, typically a JID: it moves the row at from, and every row whose key
// begins with that field.
func (tx *Tx) MovePrefix(t AnyTable, from, to string) {
	rows := t.Bytes()
	rows.Move(tx, []byte(from), []byte(to))
	for key := range rows.Keys(tx, from) {
		rows.Move(tx, key, append([]byte(to), key[len(from):]...))
	}
}

package user

import (
	"bytes"
	"encoding/binary"

	"muster/fsm"
)

// A deleted account's own rows move to its alias. Its memberships would be visible there, as in a room's member list,
// so modules set them aside in this table, and check at a restore whether they still apply.
var kept = fsm.NewTable[[]byte, []byte]("user.kept", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceAccountIDs) // alias, kind, key → tick, value

// Kept is a value that a module has set aside for a deleted account.
type Kept struct {
	Key   string
	Value []byte

	tick uint64
}

// Keep sets a value aside until the account is restored or purged. kind names the module's use.
func Keep(tx *fsm.Tx, alias, kind, key string, value []byte) {
	tx.Put(kept, append(fsm.Prefix(alias, kind), key...), append(binary.BigEndian.AppendUint64(nil, Tick(tx)), value...))
}

// TakeKept removes and returns an account's values of one kind, in order of key.
func TakeKept(tx *fsm.Tx, alias, kind string) (all []Kept) {
	prefix := fsm.Prefix(alias, kind)
	for _, key := range fsm.Keys(tx, kept, prefix) {
		v, _ := tx.Get(kept, key)
		all = append(all, Kept{string(key[len(prefix):]), bytes.Clone(v[8:]), binary.BigEndian.Uint64(v)})
		tx.Delete(kept, key)
	}
	return all
}

// KeptKeys returns the keys of an account's values of one kind, sorted.
func KeptKeys(r fsm.Reader, alias, kind string) (all []string) {
	prefix := fsm.Prefix(alias, kind)
	for _, key := range fsm.Keys(r, kept, prefix) {
		all = append(all, string(key[len(prefix):]))
	}
	return all
}

// EachKept calls fn for the values of one kind of all deleted accounts, including those of peer clusters. The value is
// valid only during the call.
func EachKept(r fsm.Reader, kind string, fn func(alias, key string, value []byte)) {
	for alias := nextKeptAlias(r, nil); alias != ""; alias = nextKeptAlias(r, []byte(alias+"\x01")) {
		prefix := fsm.Prefix(alias, kind)
		r.Scan(kept, prefix, nil, func(k, v []byte) bool {
			fn(alias, string(k[len(prefix):]), v[8:])
			return true
		})
	}
}

// nextKeptAlias returns the alias of the first row from a key on, or "".
func nextKeptAlias(r fsm.Reader, from []byte) (alias string) {
	r.Scan(kept, nil, from, func(k, _ []byte) bool {
		alias = fsm.SplitKey(k)[0]
		return false
	})
	return alias
}

// PresentJID returns the JID, alias or placeholder of the account whose JID was the key when the value was set aside.
func (k Kept) PresentJID(r fsm.Reader) string { return Follow(r, k.Key, k.tick) }

func dropKept(tx *fsm.Tx, alias string) {
	for _, key := range fsm.Keys(tx, kept, fsm.Prefix(alias)) {
		tx.Delete(kept, key)
	}
}

// KeepRow returns a hook for fsm.Module.UserRetained that sets aside the row of a table whose key is the JID.
func KeepRow(t fsm.AnyTable) fsm.RenameHook {
	return func(tx *fsm.Tx, name, alias string) error {
		if row, ok := tx.Get(t, []byte(name)); ok {
			Keep(tx, alias, t.Name(), name, row)
		}
		return nil
	}
}

// RestoreRow is the counterpart of KeepRow. It drops the row if the account returns under another JID.
func RestoreRow(t fsm.AnyTable) fsm.RenameHook {
	return func(tx *fsm.Tx, alias, name string) error {
		for _, k := range TakeKept(tx, alias, t.Name()) {
			if k.Key == name {
				tx.Put(t, []byte(name), k.Value)
			}
		}
		return nil
	}
}

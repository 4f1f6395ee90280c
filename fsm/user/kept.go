package user

import "muster/fsm"

// A deleted account's own rows move to its alias. Its memberships would be visible there, as in a room's member list,
// so modules set them aside in this table, and check at a restore whether they still apply.
var kept = fsm.NewTable[keptKey, keptRow]("user.kept", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceAccountIDs)

type keptKey struct{ Alias, Kind, Key string }

type keptRow struct {
	Tick  uint64
	Value []byte
}

// Kept is a value that a module has set aside for a deleted account.
type Kept struct {
	Key   string
	Value []byte

	tick uint64
}

// Keep sets a value aside until the account is restored or purged. kind names the module's use.
func Keep(tx *fsm.Tx, alias, kind, key string, value []byte) {
	kept.Put(tx, keptKey{alias, kind, key}, keptRow{Tick(tx), value})
}

// TakeKept removes and returns an account's values of one kind, in order of key.
func TakeKept(tx *fsm.Tx, alias, kind string) (all []Kept) {
	for key, row := range kept.All(tx, alias, kind) {
		all = append(all, Kept{key.Key, row.Value, row.Tick})
		kept.Delete(tx, key)
	}
	return all
}

// KeptKeys returns the keys of an account's values of one kind, sorted.
func KeptKeys(r fsm.Reader, alias, kind string) (all []string) {
	for key := range kept.Keys(r, alias, kind) {
		all = append(all, key.Key)
	}
	return all
}

// EachKept calls fn for the values of one kind of all deleted accounts, including those of peer clusters.
func EachKept(r fsm.Reader, kind string, fn func(alias, key string, value []byte)) {
	next, _, ok := kept.Range(r).First()
	for ok {
		for key, row := range kept.All(r, next.Alias, kind) {
			fn(key.Alias, key.Key, row.Value)
		}
		next, _, ok = kept.Range(r).From(keptKey{Alias: next.Alias + "\x01"}).First() // the next account's first row
	}
}

// PresentJID returns the JID, alias or placeholder of the account whose JID was the key when the value was set aside.
func (k Kept) PresentJID(r fsm.Reader) string { return Follow(r, k.Key, k.tick) }

// KeepRow returns a hook for fsm.Module.UserRetained that sets aside the row of a table whose key is the JID.
func KeepRow(t fsm.AnyTable) fsm.RenameHook {
	return func(tx *fsm.Tx, name, alias string) error {
		if row, ok := t.Bytes().Get(tx, []byte(name)); ok {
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
				t.Bytes().Put(tx, []byte(name), k.Value)
			}
		}
		return nil
	}
}

package state

import (
	"slices"

	"muster/feature/contacts/blocking/state/blockingpb"
	"muster/fsm"
	"muster/fsm/user"
)

const keptBlockers = "blockers" // user who blocks the bare JID → that JID

// retainUser sets a deleted user's lists aside. Other users' lists keep the JID, apart from moveAllowances.
func retainUser(tx *fsm.Tx, name, alias string) error {
	for _, key := range blockers.Rows(tx, name) {
		if parts := fsm.SplitKey(key); parts[1] == name {
			user.Keep(tx, alias, keptBlockers, parts[0], []byte(name))
		}
	}
	return moveLists(tx, name, alias)
}

// restoreUser also extends to a new JID the blocks of the old one that have lasted since before the deletion.
func restoreUser(tx *fsm.Tx, alias, name string) error {
	restorePeerWalls(tx, alias, name)
	for _, k := range user.TakeKept(tx, alias, keptBlockers) {
		blocker := k.PresentJID(tx)
		row, blocks := tx.Get(Lists, fsm.Key(blocker, string(k.Value)))
		if _, has := tx.Get(Lists, fsm.Key(blocker, name)); blocks && !has {
			tx.Put(Lists, fsm.Key(blocker, name), slices.Clone(row))
			tx.Save(countTable, []byte(blocker), &blockingpb.CountRow{Count: count(tx, blocker) + 1})
		}
	}
	return moveLists(tx, alias, name)
}

func moveLists(tx *fsm.Tx, from, to string) error {
	return fsm.MoveRows(Lists, countTable, PrivacyTable)(tx, from, to)
}

package state

import (
	"muster/feature/contacts/blocking/state/blockingpb"
	"muster/fsm"
	"muster/fsm/user"
)

const keptBlockers = "blockers" // user who blocks the bare JID → that JID

// retainUser sets a deleted user's lists aside. Other users' lists keep the JID, apart from moveAllowances.
func retainUser(tx *fsm.Tx, name, alias string) error {
	for _, key := range blockers.Rows(tx, name) {
		if key.JID == name {
			user.Keep(tx, alias, keptBlockers, key.User, []byte(name))
		}
	}
	return moveLists(tx, name, alias)
}

// restoreUser also extends to a new JID the blocks of the old one that have lasted since before the deletion.
func restoreUser(tx *fsm.Tx, alias, name string) error {
	restorePeerWalls(tx, alias, name)
	for _, k := range user.TakeKept(tx, alias, keptBlockers) {
		blocker := k.PresentJID(tx)
		origin, blocks := Lists.Get(tx, ListKey{blocker, string(k.Value)})
		if blocks && !Lists.Has(tx, ListKey{blocker, name}) {
			Lists.Put(tx, ListKey{blocker, name}, origin)
			countTable.Put(tx, blocker, &blockingpb.CountRow{Count: count(tx, blocker) + 1})
		}
	}
	return moveLists(tx, alias, name)
}

func moveLists(tx *fsm.Tx, from, to string) error {
	return fsm.MoveRows(Lists, countTable, PrivacyTable)(tx, from, to)
}

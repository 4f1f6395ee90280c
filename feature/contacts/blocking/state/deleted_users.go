package state

import (
	"slices"

	"muster/feature/contacts/blocking/state/blockingpb"
	"muster/fsm"
	"muster/fsm/user"
)

const (
	keptWalls    = "walls"
	keptBlockers = "blockers" // user who blocks the bare JID → that JID
)

// retainUser sets a deleted user's lists and wall group memberships aside. Other users' lists keep the JID.
func retainUser(tx *fsm.Tx, name, alias string) error {
	keepWalls(tx, name, alias)
	for _, key := range blockers.Rows(tx, name) {
		if parts := fsm.SplitKey(key); parts[1] == name {
			user.Keep(tx, alias, keptBlockers, parts[0], []byte(name))
		}
	}
	return moveLists(tx, name, alias)
}

// restoreUser also extends to a new JID the blocks of the old one that have lasted since before the deletion.
func restoreUser(tx *fsm.Tx, alias, name string) error {
	restoreWalls(tx, alias, name)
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

func keepWalls(tx *fsm.Tx, name, alias string) {
	for _, group := range Groups(tx) {
		if value, ok := tx.Get(WallMembers, fsm.Key(group, name)); ok {
			user.Keep(tx, alias, keptWalls, group, value)
		}
	}
}

func restoreWalls(tx *fsm.Tx, alias, name string) {
	groups := Groups(tx)
	for _, k := range user.TakeKept(tx, alias, keptWalls) {
		if slices.Contains(groups, k.Key) {
			tx.Put(WallMembers, fsm.Key(k.Key, name), k.Value)
		}
	}
	if original := user.OriginalJID(alias); original != name { // until the peers list the new JID
		renamePeerMember(tx, original, name)
	}
}

func moveLists(tx *fsm.Tx, from, to string) error {
	return fsm.MoveRows(Lists, countTable, PrivacyTable)(tx, from, to)
}

package state

import (
	"slices"

	"muster/feature/contacts/blocking/state/blockingpb"
	"muster/fsm"
	"muster/fsm/user"
	"muster/log"
)

const (
	keptBlockers  = "blockers"   // user who blocks the bare JID → that JID
	keptPeerWalls = "peer-walls" // key in PeerWallMembers; the empty key asks for the list
)

// retainUser sets a deleted user's lists aside. Other users' lists keep the JID, apart from moveAllowances.
func retainUser(tx *fsm.Tx, name, alias string) error {
	for _, key := range blockers.Rows(tx, name) {
		if parts := fsm.SplitKey(key); parts[1] == name {
			user.Keep(tx, alias, keptBlockers, parts[0], []byte(name))
		}
	}
	markRestorable(tx, alias)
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

// markRestorable makes keepPeerWalls apply to a deleted account. Nothing would remove its rows for an erased one.
func markRestorable(tx *fsm.Tx, alias string) {
	if tx.Version() >= log.RestoredPeerWalls {
		user.Keep(tx, alias, keptPeerWalls, "", nil)
	}
}

// setAside implements fsm.Module.MessagesSetAside.
func setAside(tx *fsm.Tx, from, to string) error {
	keepPeerWalls(tx, to)
	return moveAllowances(tx, from, to)
}

// keepPeerWalls records which of the peers' groups list a deleted account's JID when it passes to another account.
func keepPeerWalls(tx *fsm.Tx, alias string) {
	if len(user.KeptKeys(tx, alias, keptPeerWalls)) == 0 {
		return
	}

	for _, key := range peerMemberships(tx, user.OriginalJID(alias)) {
		user.Keep(tx, alias, keptPeerWalls, string(key), nil)
	}
}

// restorePeerWalls covers a user who returns under a new JID, until the peers list that JID. If the old JID has passed
// to another account, the groups that it has joined since are that account's. No peer would ever list the restored user
// in them, and so end the cover.
func restorePeerWalls(tx *fsm.Tx, alias, name string) {
	kept := user.TakeKept(tx, alias, keptPeerWalls)
	original := user.OriginalJID(alias)
	if original == name {
		return
	}

	memberships := peerMemberships(tx, original)
	reused := user.OwnerName(tx, original) != alias
	if reused && len(kept) > 0 {
		memberships = slices.DeleteFunc(memberships, func(key []byte) bool {
			return !slices.ContainsFunc(kept, func(k user.Kept) bool { return k.Key == string(key) })
		})
	}
	extendPeerMemberships(tx, memberships, original, name)
}

func moveLists(tx *fsm.Tx, from, to string) error {
	return fsm.MoveRows(Lists, countTable, PrivacyTable)(tx, from, to)
}

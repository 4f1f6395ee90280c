package state

import (
	"slices"

	"muster/feature/contacts/blocking/state/blockingpb"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/log"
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

// setAside implements fsm.Module.MessagesSetAside. When a deleted account's JID passes to another account, its alias
// gets the JID's memberships, because a peer may not have reported the alias yet.
func setAside(tx *fsm.Tx, from, to string) error {
	if tx.Version() >= log.RestoredPeerWalls && user.IsAlias(to) {
		extendPeerMemberships(tx, user.OriginalJID(from), to)
	}
	return moveAllowances(tx, from, to)
}

// migratePeerWalls does the same for the JIDs that passed on at an earlier cluster version.
func migratePeerWalls(tx *fsm.Tx, from log.ClusterVersion) {
	if from >= log.RestoredPeerWalls || !cluster.AtLeast(tx, log.RestoredPeerWalls) {
		return
	}

	user.ScanDeleted(tx, func(d user.Deleted) bool {
		if d.MessageName(tx) == d.Alias {
			extendPeerMemberships(tx, d.Name, d.Alias)
		}
		return true
	})
}

// restorePeerWalls covers a restored user until the peers have applied the restore. Once the old JID has passed to
// another account, its memberships may be that account's, so only those of the alias count.
func restorePeerWalls(tx *fsm.Tx, alias, name string) {
	byAlias := tx.Version() >= log.RestoredPeerWalls
	original := user.OriginalJID(alias)
	reused := byAlias && user.OwnerName(tx, original) != alias
	if original != name && !reused {
		extendPeerMemberships(tx, original, name)
	}
	if !byAlias {
		return
	}

	extendPeerMemberships(tx, alias, name)
	for _, key := range fsm.Keys(tx, PeerWallMembers, fsm.Prefix(alias)) {
		tx.Delete(PeerWallMembers, key)
	}
}

func moveLists(tx *fsm.Tx, from, to string) error {
	return fsm.MoveRows(Lists, countTable, PrivacyTable)(tx, from, to)
}

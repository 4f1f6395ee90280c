package state

import (
	peering "muster/feature/identity/peers/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/log"
)

// keepForRecipients leaves an erased user's files under the account's alias, because the messages with their links stay.
// The next holder of the JID does not own them.
func keepForRecipients(tx *fsm.Tx, name string) error {
	if tx.Version() < log.LastingFiles || hasEnded(tx, name) {
		return forget(tx, name)
	}

	account, exists := user.Get(tx, name)
	if !exists { // they are under an alias already, or have a new JID
		return nil
	}
	return renameUser(tx, name, user.Alias(name, account.ID()))
}

func purgeUser(tx *fsm.Tx, name string) error {
	if tx.Version() < log.LastingFiles {
		return nil // keepForRecipients follows
	}
	return forget(tx, name)
}

// forget deletes a user's files. What protects one depends on the message log and on peer clusters, so they become orphans if anything may.
func forget(tx *fsm.Tx, name string) error {
	ids, remove := idsOf(tx, name), drop
	if len(ids) > 0 && (compliance.MayLinkFiles(tx) || tx.Version() >= compliance.GuardSince && len(peering.Peers(tx)) > 0) {
		remove = withdraw
	}
	for _, id := range ids {
		remove(tx, id)
	}
	ended.Delete(tx, name)
	return nil
}

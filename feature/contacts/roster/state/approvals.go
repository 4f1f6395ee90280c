package state

import (
	"muster/fsm"
	"muster/internal/jid"
)

// approvals indexes subscription pre-approvals by contact. The contact's own roster has no item for one,
// so deleting the contact would otherwise leave it to the next account with that name.
var approvals = fsm.NewTable[[]byte, []byte]("roster.approvals", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(5) // contact, user → empty

// indexApproval records a change of Item.Approved.
func indexApproval(tx *fsm.Tx, owner, contact jid.JID, before, after bool) {
	switch {
	case tx.Version() < 5:
	case after:
		tx.Put(approvals, itemKey(contact, owner), nil)
	case before:
		tx.Delete(approvals, itemKey(contact, owner))
	}
}

// dropApprovals removes a deleted user from the rosters of those who pre-approved it.
func dropApprovals(tx *fsm.Tx, deleted jid.JID) {
	prefix := rosterPrefix(deleted)
	tx.Scan(approvals, prefix, nil, func(k, _ []byte) bool {
		owner := jid.MustParse(string(k[len(prefix):]))
		if item, ok := Own(tx, owner, deleted); ok {
			openBook(tx, owner).drop(item)
		}
		return true
	})
}

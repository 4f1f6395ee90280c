package state

import (
	"muster/fsm"
	"muster/internal/jid"
)

// approvals indexes subscription pre-approvals by contact. The contact's own roster has no item for one,
// so deleting the contact would otherwise leave it to the next account with that name.
var approvals = fsm.NewTable[holderKey, fsm.None]("roster.approvals", fsm.Naming(fsm.WithAccount, fsm.Internal)).Since(5)

// indexApproval records a change of Item.Approved.
func indexApproval(tx *fsm.Tx, owner, contact jid.JID, before, after bool) {
	switch {
	case tx.Version() < 5:
	case after:
		approvals.Add(tx, keyOf(owner, contact).byContact())
	case before:
		approvals.Delete(tx, keyOf(owner, contact).byContact())
	}
}

// dropApprovals removes a deleted user from the rosters of those who pre-approved it.
func dropApprovals(tx *fsm.Tx, deleted jid.JID) {
	for key := range approvals.Keys(tx, rosterKey(deleted)) {
		owner := mustParse(key.User)
		if item, ok := Own(tx, owner, deleted); ok {
			openBook(tx, owner).drop(item)
		}
	}
}

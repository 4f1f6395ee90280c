package user

import (
	"time"

	"muster/fsm"
	"muster/fsm/user/userpb"
)

// Stored messages keep a deleted account's JID until that passes to another account. The entry that passes it on evicts
// the deleted account: it queues a rename of the messages to the account's alias. The new account gets no sessions and
// no messages until that rename has finished (docs/adr/0018-reused-jids.md).

// Unsettled reports whether this node's message log may name an earlier account by a JID. Nothing may be read for the
// JID's present holder until it returns false. messages is nil on a node without a message log.
func Unsettled(control, messages fsm.Reader, name string, now time.Time) bool {
	if messages == nil {
		return false
	}
	return TombstoneTable.Has(control, name) || Vacating(control, name) || ReleaseOf(control, name).Lags(messages, now)
}

// UnsettledReason says why an account has to wait for Unsettled.
const UnsettledReason = "the messages of this JID's previous holder are still being moved or purged"

// evict runs before a JID passes to another account.
func (h Hooks) evict(tx *fsm.Tx, name string) error {
	if tx.Version() < SinceAccountIDs {
		return nil
	}
	t := lastTenure(tx, name)
	if !t.GetVacant() {
		return nil
	}
	occupy(tx, t)
	return h.setAside(tx, name, t.next())
}

func occupy(tx *fsm.Tx, t tenure) {
	t.Vacant = false
	tenures.Put(tx, tenureKeyOf(t.name, t.tick), t.Tenure)
}

// evictForLocal is evict for a new or renamed local account. It also evicts a holder that left before cluster version 7.
func (h Hooks) evictForLocal(tx *fsm.Tx, name string) error {
	if tx.Version() < SinceAccountIDs {
		return nil
	}
	handedOver, _ := handoverOf(tx, name)
	purging := TombstoneTable.Has(tx, name)
	if (purging || handedOver != 0 || ReleaseOf(tx, name).Index != 0) && lastTenure(tx, name).Tenure == nil {
		endTenure(tx, name, &userpb.Tenure{Account: []byte(deriveID(name, tx.Time(), tx.Index())), Vacant: true})
	}
	return h.evict(tx, name)
}

// setAside queues a rename of messages for which no module has run its rename hooks.
func (h Hooks) setAside(tx *fsm.Tx, from, to string) error {
	queueRename(tx, from, to, nil)
	return runRename(tx, from, to, h.MoveMessages)
}

// transfer records that an account leaves an alias or a placeholder, or gets a placeholder, and queues the rename of its
// messages. original is the JID that an account with an alias had.
func (h Hooks) transfer(tx *fsm.Tx, original, from, to string) error {
	if tx.Version() < SinceAccountIDs {
		return nil
	}
	endTenure(tx, from, &userpb.Tenure{RenamedTo: to})
	if t := lastTenure(tx, original); t.GetVacant() && t.next() == from { // it was never evicted
		if occupy(tx, t); original == to {
			queueRename(tx, from, to, nil) // no message names the alias, but a rename also renews federated subscriptions
			return nil
		}
		from = original
	}
	if err := h.evict(tx, to); err != nil {
		return err
	}
	return h.setAside(tx, from, to)
}

// Listed runs when a peer cluster lists a JID that has no local account. identity is the account's, or 0 if it is unknown.
func Listed(tx *fsm.Tx, name string, identity uint64) error {
	if tx.Version() < SinceAccountIDs {
		return nil
	}
	switch t := lastTenure(tx, name); {
	case !t.GetVacant():
		return nil
	case identity != 0 && t.Identity == identity: // the peer was restored from a backup that has the account
		return HooksOf(tx.Modules()...).moveRights(tx, t.next(), name)
	}
	return HooksOf(tx.Modules()...).evict(tx, name)
}

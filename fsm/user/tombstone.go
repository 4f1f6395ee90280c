package user

import (
	"time"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/log"
)

// Accounts are stored in the control log, and messages in the separate message log. One log entry therefore cannot
// delete both. Deleting an account leaves a tombstone: a record of the work that the message log's leader has yet to do.

// Tables of tombstones. Their keys are JIDs or aliases.
var (
	TombstoneTable = fsm.NewTable[string, tombstoneRow]("user.tombstones", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceEpochs)
	ClosingTable   = fsm.NewTable[string, tombstoneRow]("user.closing", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceAccountIDs) // those with Tombstone.KeepMessages, all plain
)

// Tombstone marks a deleted user whose JID is not fenced yet, whose federated subscriptions are not cancelled, and whose
// messages are not purged.
type Tombstone struct {
	Name  string
	Index uint64

	KeepMessages bool // the account can be restored, or its messages await the purge under its alias
	KeepQueue    bool // whether to keep the JID's outbound queue, whose messages must still be sent to the peer cluster that hosts the user
	Final        bool // an explicit purge: the external archive retains nothing for a restore of the cluster

	MessageIndex uint64 // for PurgedEntry: the message log's index after the purge
}

type tombstoneRow struct {
	Index uint64 // of the deletion
	Kind  tombstoneKind
}

type tombstoneKind string

const (
	plainTombstone     tombstoneKind = ""
	keepQueueTombstone tombstoneKind = "\x01"
	finalTombstone     tombstoneKind = "\x02"
)

func putTombstone(tx *fsm.Tx, name string, kind tombstoneKind) {
	TombstoneTable.Put(tx, name, tombstoneRow{tx.Index(), kind})
	release(tx, name)
}

func putClosing(tx *fsm.Tx, name string) {
	ClosingTable.Put(tx, name, tombstoneRow{Index: tx.Index()})
	release(tx, name)
}

// moveTombstone runs when a rename of a JID's messages is queued.
func moveTombstone(tx *fsm.Tx, from, to string) {
	if row, ok := TombstoneTable.Get(tx, from); ok && tx.Version() >= SinceAccountIDs {
		ClosingTable.Put(tx, from, tombstoneRow{Index: row.Index})
		TombstoneTable.Move(tx, from, to)
	}
}

// Tombstones lists up to limit tombstones, those with KeepMessages first.
func Tombstones(r fsm.Reader, limit int) (all []Tombstone) {
	for _, t := range []*fsm.Table[string, tombstoneRow]{ClosingTable, TombstoneTable} {
		for name, row := range t.Range(r).Limit(limit - len(all)).All() {
			all = append(all, Tombstone{Name: name, Index: row.Index, KeepMessages: t == ClosingTable,
				KeepQueue: row.Kind == keepQueueTombstone, Final: row.Kind == finalTombstone})
		}
	}
	return all
}

// purgedAt reports whether the record at an index has left a tombstone with Final.
func purgedAt(r fsm.Reader, name string, index uint64) bool {
	return TombstoneTable.Value(r, name) == tombstoneRow{index, finalTombstone}
}

// Purging reports whether a JID's queue may still hold offline messages of a deleted account.
func Purging(r fsm.Reader, name string) bool {
	row, ok := TombstoneTable.Get(r, name)
	return ok && row.Kind != keepQueueTombstone
}

type contactKey struct{ User, Contact string }

var federatedContacts = fsm.NewTable[contactKey, fsm.None]("user.federated-contacts", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceHandover)

// AddFederatedContact records, until the tombstone is removed, that a remote server has a subscription with a deleted user.
func AddFederatedContact(tx *fsm.Tx, name, contact string) {
	federatedContacts.Add(tx, contactKey{name, contact})
}

// FederatedContacts returns the contacts that AddFederatedContact has recorded for a deleted user.
func FederatedContacts(r fsm.Reader, name string) (all []string) {
	for key := range federatedContacts.Keys(r, name) {
		all = append(all, key.Contact)
	}
	return all
}

// MessagesSince returns the creation time of an account whose JID still has a deleted account's messages, and otherwise
// the zero time. That is possible only below cluster version 7.
func MessagesSince(r fsm.Reader, name string) time.Time {
	if !TombstoneTable.Has(r, name) {
		return time.Time{}
	}
	u, _ := Get(r, name)
	return u.Created
}

// PurgedEntry returns the log entry that removes a Tombstone. Propose it once the deleted user's messages are gone. If
// another account with the same JID was deleted in the meantime, the entry does nothing: that account's messages must
// still be deleted.
func PurgedEntry(t Tombstone) *log.Entry {
	return log.New(log.UserPurged, &userpb.Purged{Name: fsm.Text(t.Name), Index: t.Index, MessageIndex: t.MessageIndex})
}

func purged(tx *fsm.Tx, body *userpb.Purged) error {
	for _, t := range []*fsm.Table[string, tombstoneRow]{ClosingTable, TombstoneTable} {
		if row, ok := t.Get(tx, body.Name); ok && row.Index == body.Index {
			t.Delete(tx, body.Name)
			settleRelease(tx, body.Name, body.Index, body.MessageIndex)
			federatedContacts.DeleteAll(tx, body.Name)
			break
		}
	}
	return nil
}

package user

import (
	"bytes"
	"encoding/binary"
	"time"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/log"
)

// Accounts are stored in the control log, and messages in the separate message log. One log entry therefore cannot
// delete both. Deleting an account leaves a tombstone: a record of the work that the message log's leader has yet to do.

// Tables of tombstones. Their keys are JIDs or aliases, and their values begin with the log index of the deletion.
var (
	TombstoneTable = fsm.NewTable[[]byte, []byte]("user.tombstones", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceEpochs)  // a tombstoneKind follows
	ClosingTable   = fsm.NewTable[[]byte, []byte]("user.closing", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceAccountIDs) // those with Tombstone.KeepMessages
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

// tombstoneKind is the end of a value in TombstoneTable.
type tombstoneKind string

const (
	plainTombstone     tombstoneKind = ""
	keepQueueTombstone tombstoneKind = "\x01"
	finalTombstone     tombstoneKind = "\x02"
)

func putTombstone(tx *fsm.Tx, name string, kind tombstoneKind) {
	tx.Put(TombstoneTable, []byte(name), append(binary.BigEndian.AppendUint64(nil, tx.Index()), kind...))
	release(tx, name)
}

func putClosing(tx *fsm.Tx, name string) {
	tx.Put(ClosingTable, []byte(name), binary.BigEndian.AppendUint64(nil, tx.Index()))
	release(tx, name)
}

// moveTombstone runs when a rename of a JID's messages is queued.
func moveTombstone(tx *fsm.Tx, from, to string) {
	if v, ok := tx.Get(TombstoneTable, []byte(from)); ok && tx.Version() >= SinceAccountIDs {
		tx.Put(ClosingTable, []byte(from), bytes.Clone(v[:8]))
		tx.Move(TombstoneTable, []byte(from), []byte(to))
	}
}

// Tombstones lists up to limit tombstones, those with KeepMessages first.
func Tombstones(r fsm.Reader, limit int) (all []Tombstone) {
	for _, t := range []fsm.AnyTable{ClosingTable, TombstoneTable} {
		r.Scan(t, nil, nil, func(k, v []byte) bool {
			if kind := tombstoneKind(v[8:]); len(all) < limit {
				all = append(all, Tombstone{Name: string(k), Index: binary.BigEndian.Uint64(v), KeepMessages: t == ClosingTable,
					KeepQueue: kind == keepQueueTombstone, Final: kind == finalTombstone})
			}
			return len(all) < limit
		})
	}
	return all
}

// purgedAt reports whether the record at an index has left a tombstone with Final.
func purgedAt(r fsm.Reader, name string, index uint64) bool {
	v, ok := r.Get(TombstoneTable, []byte(name))
	return ok && binary.BigEndian.Uint64(v) == index && tombstoneKind(v[8:]) == finalTombstone
}

// Purging reports whether a JID's queue may still hold offline messages of a deleted account.
func Purging(r fsm.Reader, name string) bool {
	v, ok := r.Get(TombstoneTable, []byte(name))
	return ok && tombstoneKind(v[8:]) != keepQueueTombstone
}

var federatedContacts = fsm.NewTable[[]byte, []byte]("user.federated-contacts", fsm.ByKey(1, fsm.WithAccount, fsm.Internal)).Since(SinceHandover) // JID with a tombstone, contact → empty

// AddFederatedContact records, until the tombstone is removed, that a remote server has a subscription with a deleted user.
func AddFederatedContact(tx *fsm.Tx, name, contact string) {
	tx.Put(federatedContacts, fsm.Key(name, contact), nil)
}

// FederatedContacts returns the contacts that AddFederatedContact has recorded for a deleted user.
func FederatedContacts(r fsm.Reader, name string) (all []string) {
	for _, key := range fsm.Keys(r, federatedContacts, fsm.Prefix(name)) {
		all = append(all, fsm.SplitKey(key)[1])
	}
	return all
}

// MessagesSince returns the creation time of an account whose JID still has a deleted account's messages, and otherwise
// the zero time. That is possible only below cluster version 7.
func MessagesSince(r fsm.Reader, name string) time.Time {
	if _, ok := r.Get(TombstoneTable, []byte(name)); !ok {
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
	for _, t := range []fsm.AnyTable{ClosingTable, TombstoneTable} {
		if v, ok := tx.Get(t, []byte(body.Name)); ok && binary.BigEndian.Uint64(v) == body.Index {
			tx.Delete(t, []byte(body.Name))
			settleRelease(tx, body.Name, body.Index, body.MessageIndex)
			for _, key := range fsm.Keys(tx, federatedContacts, fsm.Prefix(body.Name)) {
				tx.Delete(federatedContacts, key)
			}
			break
		}
	}
	return nil
}

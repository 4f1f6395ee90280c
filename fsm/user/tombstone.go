package user

import (
	"encoding/binary"
	"time"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/log"
)

// Accounts are stored in the control log, and messages in the separate message log. One log entry therefore cannot
// delete both. Deleting an account leaves a tombstone: a record that its messages must still be deleted. While the
// tombstone exists, a new account with the same JID sees only the messages stored after it was created.

var tombstones = fsm.NewTable("user.tombstones").Since(SinceEpochs) // deleted users whose messages still exist: bare JID → log index of the deletion, plus one byte if Tombstone.KeepQueue is set

// Tombstone marks a deleted user whose messages are not purged yet.
type Tombstone struct {
	Name  string
	Index uint64

	KeepQueue bool // whether to keep the JID's outbound queue, whose messages must still be sent to the peer cluster that hosts the user

	MessageIndex uint64 // for PurgedEntry: the message log's index after the purge
}

func putTombstone(tx *fsm.Tx, name string, keepQueue bool) {
	value := binary.BigEndian.AppendUint64(nil, tx.Index())
	if keepQueue {
		value = append(value, 1)
	}
	tx.Put(tombstones, []byte(name), value)
	release(tx, name)
}

// Tombstones lists the deleted users whose messages must still be deleted, up to the given limit.
func Tombstones(r fsm.Reader, limit int) (all []Tombstone) {
	r.Scan(tombstones, nil, nil, func(k, v []byte) bool {
		all = append(all, Tombstone{Name: string(k), Index: binary.BigEndian.Uint64(v), KeepQueue: len(v) > 8})
		return len(all) < limit
	})
	return all
}

// Purging reports whether a JID's queue may still hold offline messages of a deleted account.
func Purging(r fsm.Reader, name string) bool {
	v, _ := r.Get(tombstones, []byte(name))
	return len(v) == 8
}

var federatedContacts = fsm.NewTable("user.federated-contacts").Since(SinceHandover) // JID with a tombstone, contact → empty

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

// MessagesSince keeps a new account from seeing the messages of a deleted account with the same JID. Callers must hide
// messages older than the returned time. While the old messages await deletion, that is the new account's creation
// time. Otherwise it is the zero time.
func MessagesSince(r fsm.Reader, name string) time.Time {
	if _, ok := r.Get(tombstones, []byte(name)); !ok {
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

func purged(tx *fsm.Tx, e *log.Entry) error {
	var body userpb.Purged
	if err := e.Unmarshal(&body); err != nil {
		return err
	}
	if v, ok := tx.Get(tombstones, []byte(body.Name)); ok && binary.BigEndian.Uint64(v) == body.Index {
		tx.Delete(tombstones, []byte(body.Name))
		settleRelease(tx, body.Name, body.Index, body.MessageIndex)
		for _, key := range fsm.Keys(tx, federatedContacts, fsm.Prefix(body.Name)) {
			tx.Delete(federatedContacts, key)
		}
	}
	return nil
}

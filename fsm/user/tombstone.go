package user

import (
	"encoding/binary"
	"time"

	"muster/fsm"
	"muster/fsm/user/userpb"
	"muster/log"
)

// Messages are in the message log, so the entry that deletes a user cannot delete them. It leaves a tombstone
// until they are purged. Meanwhile a new account with the same name sees only messages since its creation.

var tombstones = fsm.NewTable("user.tombstones").Since(SinceEpochs) // bare JID → log index of the deletion, and a byte if KeepQueue

// Tombstone marks a deleted user whose messages are not purged yet.
type Tombstone struct {
	Name  string
	Index uint64

	KeepQueue bool // the user is on a peer cluster, so the JID's inbox is its outbound queue
}

func putTombstone(tx *fsm.Tx, name string, keepQueue bool) {
	value := binary.BigEndian.AppendUint64(nil, tx.Index())
	if keepQueue {
		value = append(value, 1)
	}
	tx.Put(tombstones, []byte(name), value)
}

// Tombstones returns up to limit tombstones.
func Tombstones(r fsm.Reader, limit int) (all []Tombstone) {
	r.Scan(tombstones, nil, nil, func(k, v []byte) bool {
		all = append(all, Tombstone{string(k), binary.BigEndian.Uint64(v), len(v) > 8})
		return len(all) < limit
	})
	return all
}

// MessagesSince returns the time before which messages under this name belong to a deleted account, or the zero time.
func MessagesSince(r fsm.Reader, name string) time.Time {
	if _, ok := r.Get(tombstones, []byte(name)); !ok {
		return time.Time{}
	}
	u, _ := Get(r, name)
	return u.Created
}

// PurgedEntry removes a tombstone, unless the name was deleted again since.
func PurgedEntry(t Tombstone) *log.Entry {
	return log.New(log.UserPurged, &userpb.Purged{Name: fsm.Text(t.Name), Index: t.Index})
}

func purged(tx *fsm.Tx, e *log.Entry) error {
	var body userpb.Purged
	if err := e.Unmarshal(&body); err != nil {
		return err
	}
	if v, ok := tx.Get(tombstones, []byte(body.Name)); ok && binary.BigEndian.Uint64(v) == body.Index {
		tx.Delete(tombstones, []byte(body.Name))
	}
	return nil
}

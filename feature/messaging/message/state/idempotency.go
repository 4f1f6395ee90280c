package state

import (
	"bytes"
	"encoding/binary"
	"time"

	"muster/feature/messaging/message/state/messagepb"
	"muster/fsm"
	"muster/internal/fault"
)

// KeyRetention is how long the log recognizes an idempotency key.
const KeyRetention = 24 * time.Hour

const (
	keysSince  = 6
	keysPruned = 8 // expired keys that each new one deletes
)

// Unlike an origin-id, a key outlives its message and detects a retry with other content.
var (
	keyTable = fsm.NewTable[[]byte, []byte]("message.keys", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(keysSince)      // key → Idempotency
	keyOrder = fsm.NewTable[[]byte, []byte]("message.key-order", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(keysSince) // time, key → empty
)

// Idempotency identifies the request of an API client. It is stored by the entry that stores the message.
type Idempotency = messagepb.Idempotency

// Earlier returns the committed request with the same key, or nil. Fault: Conflict if its content differs.
func Earlier(r fsm.Reader, request *Idempotency, now time.Time) (*Idempotency, error) {
	row := new(Idempotency)
	switch {
	case !fsm.Load(r, keyTable, request.Key, row) || now.Sub(time.Unix(0, row.Time)) > KeyRetention:
		return nil, nil
	case !bytes.Equal(row.Digest, request.Digest):
		return nil, fault.New(fault.Conflict, "message.put", "", "the idempotency key was already used for another message; use a new key")
	}
	return row, nil
}

// CommittedID returns the stanza ID of the message that was stored under a request's key; "" if there is none.
func CommittedID(r fsm.Reader, request *Idempotency) string {
	var row Idempotency
	fsm.Load(r, keyTable, request.Key, &row)
	return row.Id
}

// claimKey returns the earlier request with a key, or else stores this one. An entry that fails stores nothing.
func claimKey(tx *fsm.Tx, request *Idempotency) (*Idempotency, error) {
	if tx.Version() < keysSince { // for a moment after the control log's version is raised
		return nil, fault.New(fault.Unavailable, "message.put", "", "the message log does not support idempotency keys yet; try again")
	}
	if earlier, err := Earlier(tx, request, tx.Time()); earlier != nil || err != nil {
		return earlier, err
	}
	orderKey := func(at int64) []byte { return append(numberKey(uint64(at)), request.Key...) }
	if expired := new(Idempotency); fsm.Load(tx, keyTable, request.Key, expired) {
		tx.Delete(keyOrder, orderKey(expired.Time))
	}
	pruneKeys(tx)
	now := tx.Time().UnixNano()
	tx.Save(keyTable, request.Key, &Idempotency{Digest: request.Digest, Id: request.Id, Time: now, Number: tx.Number()})
	tx.Put(keyOrder, orderKey(now), nil)
	return nil, nil
}

func pruneKeys(tx *fsm.Tx) {
	limit := tx.Time().Add(-KeyRetention).UnixNano()
	var expired [][]byte
	tx.Scan(keyOrder, nil, nil, func(k, _ []byte) bool {
		if int64(binary.BigEndian.Uint64(k)) >= limit {
			return false
		}
		expired = append(expired, bytes.Clone(k))
		return len(expired) < keysPruned
	})
	for _, k := range expired {
		tx.Delete(keyOrder, k)
		tx.Delete(keyTable, k[8:])
	}
}

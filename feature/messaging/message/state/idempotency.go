package state

import (
	"bytes"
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
	keyTable = fsm.NewTable[[]byte, *Idempotency]("message.keys", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(keysSince)
	keyOrder = fsm.NewTable[timedKey, fsm.None]("message.key-order", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(keysSince)
)

type timedKey struct {
	Time int64
	Key  []byte
}

// Idempotency identifies the request of an API client. It is stored by the entry that stores the message.
type Idempotency = messagepb.Idempotency

// Earlier returns the committed request with the same key, or nil. Fault: Conflict if its content differs.
func Earlier(r fsm.Reader, request *Idempotency, now time.Time) (*Idempotency, error) {
	row, ok := keyTable.Get(r, request.Key)
	switch {
	case !ok || now.Sub(time.Unix(0, row.Time)) > KeyRetention:
		return nil, nil
	case !bytes.Equal(row.Digest, request.Digest):
		return nil, fault.New(fault.Conflict, "message.put", "", "the idempotency key was already used for another message; use a new key")
	}
	return row, nil
}

// CommittedID returns the stanza ID of the message that was stored under a request's key; "" if there is none.
func CommittedID(r fsm.Reader, request *Idempotency) string {
	return keyTable.Value(r, request.Key).Id
}

// claimKey returns the earlier request with a key, or else stores this one. An entry that fails stores nothing.
func claimKey(tx *fsm.Tx, request *Idempotency) (*Idempotency, error) {
	if tx.Version() < keysSince { // for a moment after the control log's version is raised
		return nil, fault.New(fault.Unavailable, "message.put", "", "the message log does not support idempotency keys yet; try again")
	}
	if earlier, err := Earlier(tx, request, tx.Time()); earlier != nil || err != nil {
		return earlier, err
	}
	if expired, ok := keyTable.Get(tx, request.Key); ok {
		keyOrder.Delete(tx, timedKey{expired.Time, request.Key})
	}
	pruneKeys(tx)
	now := tx.Time().UnixNano()
	keyTable.Put(tx, request.Key, &Idempotency{Digest: request.Digest, Id: request.Id, Time: now, Number: tx.Number()})
	keyOrder.Add(tx, timedKey{now, request.Key})
	return nil, nil
}

func pruneKeys(tx *fsm.Tx) {
	limit := tx.Time().Add(-KeyRetention).UnixNano()
	for key := range keyOrder.Range(tx).Limit(keysPruned).Keys() {
		if key.Time >= limit {
			return
		}
		keyOrder.Delete(tx, key)
		keyTable.Delete(tx, key.Key)
	}
}

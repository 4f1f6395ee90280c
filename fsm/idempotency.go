package fsm

import (
	"encoding/binary"
	"fmt"
	"math"

	"muster/internal/fault"
	"muster/log"
)

// ResultOf returns the result of an applied entry, for as long as its idempotency key is stored.
func (m *Machine) ResultOf(e *log.Entry) (Result, bool) {
	return (&Tx{m: m, rows: &overlay{}}).storedResult(m.key(e))
}

// storedResult returns the result of an earlier entry with the same idempotency key.
func (tx *Tx) storedResult(key string) (Result, bool) {
	if key == "" {
		return Result{}, false
	}
	b, ok := idempotencyKeys.Get(tx, key)
	if !ok || len(b) < 11 {
		return Result{}, false
	}
	// Row layout: log index (8 bytes), error code (1 byte), length of fault.Stored (2 bytes), fault.Stored, result value.
	res := Result{Index: binary.BigEndian.Uint64(b)}
	n := int(binary.BigEndian.Uint16(b[9:]))
	if code := fault.Code(b[8]); code != 0 {
		res.Err = fault.FromStored(code, "log.propose", string(b[11:11+n]))
	}
	if rest := b[11+n:]; len(rest) > 0 {
		res.Value = rest
	}
	return res, true
}

// storeResult stores an entry's result under its idempotency key and prunes expired results.
func (tx *Tx) storeResult(key string, ordinal int, res Result) {
	if key == "" {
		return
	}
	var text string
	if res.Err != nil {
		text = fault.Stored(res.Err)
		if tx.Version() >= log.TextlessResults {
			text = fault.StoredWithoutText(res.Err)
		}
		text = text[:min(len(text), math.MaxUint16)]
	}
	b := binary.BigEndian.AppendUint64(nil, res.Index)
	b = append(b, byte(fault.CodeOf(res.Err)))
	b = binary.BigEndian.AppendUint16(b, uint16(len(text)))
	b = append(append(b, text...), res.Value...)
	idempotencyKeys.Put(tx, key, b)
	idempotencyOrder.Insert(tx, fmt.Sprintf("%016x.%08x", tx.index, ordinal), key)
	tx.pruneResults()
}

// pruneResults deletes results that are more than IdempotencyWindow log indexes old, a few rows per call.
func (tx *Tx) pruneResults() {
	if tx.index <= IdempotencyWindow {
		return
	}
	limit := fmt.Sprintf("%016x", tx.index-IdempotencyWindow)
	for position, key := range idempotencyOrder.Range(tx).Before(limit).Limit(4).All() {
		idempotencyOrder.Delete(tx, position)
		idempotencyKeys.Delete(tx, key)
	}
}

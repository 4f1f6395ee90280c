package fsm

import (
	"bytes"
	"slices"
	"sort"
	"time"

	"muster/internal/fault"
	"muster/log"
)

// Tx is the transaction in which a handler runs. It sees the writes of all earlier entries and its own. If the handler
// returns an error, its writes are rolled back.
type Tx struct {
	m       *Machine
	index   uint64
	ordinal int      // position of the entry within its Raft record (a batch of entries)
	earlier []Result // of the entries before it in the record
	time    time.Time
	rows    *overlay // read cache and write buffer, shared by all entries of the Raft record
	result  []byte

	version log.ClusterVersion // new cluster version requested with SetVersion; 0 if unchanged

	rewound      time.Time // see SetClock
	forgetsJumps bool
}

// Index returns the log index of the entry being applied. Handlers store it in the rows that they write, as a revision
// number for detecting concurrent changes.
func (tx *Tx) Index() uint64 { return tx.index }

// Modules returns the machine's modules, for a handler that runs their hooks. Callers must not modify the slice.
func (tx *Tx) Modules() []Module { return tx.m.modules }

// OrdinalBits is the width of the low part of a sequence number from Tx.Number. All entries of a batch share one log
// index, so this part holds the entry's position in the batch.
const OrdinalBits = 12

// Number returns a sequence number for the current entry. The numbers are unique within this log and increase from
// entry to entry. The high bits hold the log index, which a whole batch of entries shares. The low bits (see
// OrdinalBits) hold the entry's position in the batch.
//
// Number panics if a batch has more than 4096 entries. Nodes never propose such a batch to a log whose handlers call
// Number.
func (tx *Tx) Number() uint64 {
	if tx.ordinal >= 1<<OrdinalBits {
		panic(fault.New(fault.Internal, "fsm.number", "", "a record has too many entries"))
	}
	return tx.index<<OrdinalBits | uint64(tx.ordinal)
}

// Accepted returns how many of n consecutive entries of the record were accepted. The first of them is distance
// entries before the current one. It returns 0 unless all of them precede it.
func (tx *Tx) Accepted(distance, n int) (accepted int) {
	if n < 0 || n > distance || distance > len(tx.earlier) {
		return 0
	}

	for _, r := range tx.earlier[len(tx.earlier)-distance:][:n] {
		if r.Err == nil {
			accepted++
		}
	}
	return accepted
}

// Time returns the state machine's deterministic clock: the latest timestamp of any entry up to and including this one.
func (tx *Tx) Time() time.Time { return tx.time }

// Version returns the cluster version that was active before this entry.
func (tx *Tx) Version() log.ClusterVersion { return tx.m.Version() }

// SetResult sets the value that is returned to the code that proposed the entry. The value is stored under the entry's
// idempotency key, so that a retry gets the same result.
func (tx *Tx) SetResult(b []byte) { tx.result = b }

// CheckRevision detects a concurrent change to the object that an entry modifies. It returns fault.Stale if the
// object's current revision differs from e.Expect, the revision that the proposer read. If e.Expect is 0, the check is
// skipped.
func CheckRevision(e *log.Entry, actual uint64) error {
	if e.Expect == 0 || e.Expect == actual {
		return nil
	}
	return fault.New(fault.Stale, e.Kind.String(), "", "the subject was changed meanwhile; read it again")
}

// Get implements Reader.
func (tx *Tx) Get(t *Storage, key []byte) ([]byte, bool) {
	value := tx.rows.get(tx.m.store, t, key)
	return value, value != nil
}

// put writes a row; fresh says that it is certain to be new. A nil value stores an empty row.
func (tx *Tx) put(t *Storage, key, value []byte, fresh bool) {
	if value == nil {
		value = []byte{}
	}
	tx.write(t, key, value, fresh)
}

// write deletes the row if value is nil.
func (tx *Tx) write(t *Storage, key, value []byte, fresh bool) {
	if t.index != nil {
		t.index.update(tx, key, value)
	}
	tx.rows.put(t, key, value, fresh)
}

// Scan implements Reader. Rows that fn writes while scanning are not seen by the same scan.
func (tx *Tx) Scan(t *Storage, prefix, from []byte, fn func(key, value []byte) bool) {
	lower, upper := bounds(t, prefix, from)
	tx.merge(t, tx.pending(t, lower, upper), func(visit func(k, v []byte) bool) error {
		return tx.m.store.Scan(lower, upper, visit)
	}, func(a, b string) bool { return a < b }, fn)
}

// ScanBack implements Reader. Rows that fn writes while scanning are not seen by the same scan.
func (tx *Tx) ScanBack(t *Storage, prefix, before []byte, fn func(key, value []byte) bool) {
	lower, upper := boundsBack(t, prefix, before)
	pending := tx.pending(t, lower, upper)
	slices.Reverse(pending)
	tx.merge(t, pending, func(visit func(k, v []byte) bool) error {
		return tx.m.store.ScanBack(lower, upper, visit)
	}, func(a, b string) bool { return a > b }, fn)
}

// merge lets a scan see writes that are not in the store yet. It interleaves these pending rows with the stored rows
// and calls fn for each. A pending row replaces a stored row with the same key. Both sequences must be sorted in scan
// order: ahead(a, b) reports whether key a comes before key b.
func (tx *Tx) merge(t *Storage, pending []pendingRow, scan func(visit func(k, v []byte) bool) error, ahead func(a, b string) bool, fn func(key, value []byte) bool) {
	ok := true
	emit := func(full string, value []byte) bool {
		if value != nil {
			ok = fn([]byte(full)[len(t.prefix):], value)
		}
		return ok
	}
	err := scan(func(k, v []byte) bool {
		for len(pending) > 0 && ahead(pending[0].full, string(k)) {
			if !emit(pending[0].full, pending[0].value) {
				return false
			}
			pending = pending[1:]
		}
		if len(pending) > 0 && pending[0].full == string(k) {
			v, pending = pending[0].value, pending[1:]
		} else if v == nil {
			v = []byte{} // an empty row, not a deleted one
		}
		return emit(string(k), v)
	})
	must(err, "fsm.scan", t.name)
	for i := 0; ok && i < len(pending); i++ {
		emit(pending[i].full, pending[i].value)
	}
}

type pendingRow struct {
	full  string
	value []byte
}

// pending returns the uncommitted rows of a table's key range in order.
func (tx *Tx) pending(t *Storage, lower, upper []byte) []pendingRow {
	var out []pendingRow
	for _, i := range tx.rows.byTable[t] {
		if r := &tx.rows.rows[i]; r.full >= string(lower) && (upper == nil || r.full < string(upper)) {
			out = append(out, pendingRow{r.full, r.value})
		}
	}
	sort.Slice(out, func(i, j int) bool { return out[i].full < out[j].full })
	return out
}

func bounds(t *Storage, prefix, from []byte) (lower, upper []byte) {
	lower = t.key(prefix)
	upper = prefixEnd(lower)
	if from != nil {
		if start := t.key(from); bytes.Compare(start, lower) > 0 {
			lower = start
		}
	}
	return lower, upper
}

func boundsBack(t *Storage, prefix, before []byte) (lower, upper []byte) {
	lower = t.key(prefix)
	upper = prefixEnd(lower)
	if before != nil {
		if end := t.key(before); bytes.Compare(end, upper) < 0 || upper == nil {
			upper = end
		}
		if bytes.Compare(upper, lower) < 0 {
			upper = lower
		}
	}
	return lower, upper
}

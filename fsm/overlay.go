package fsm

import "slices"

// overlay is the read cache and write buffer that is used while one batch of log entries is applied. It reads each row
// from the store at most once.
type overlay struct {
	index   map[string]int // full store key, including the table prefix → position in the rows slice
	rows    []row
	order   []int              // indexes into the rows slice, in order of first write; makes all nodes report changes in the same order
	byTable map[*Storage][]int // table → indexes of its written rows in the rows slice; lets a scan skip the writes to other tables
	undo    []undo             // undo log of the current entry
	scratch []byte             // reusable buffer that holds the full key of the latest lookup
}

type row struct {
	table   *Storage
	full    string // the key with the table's prefix
	stored  []byte // value in the store, or nil if the row is absent; valid only if the loaded field is true
	value   []byte // new value, or nil for a deletion; valid only if the written field is true
	loaded  bool
	written bool
	fresh   bool // the row was first written with Tx.Insert, so it is assumed not to exist in the store
}

// undo is a row's state before a write.
type undo struct {
	row     int
	value   []byte
	written bool
}

// find returns the position of a row in o.rows, adding the row if necessary.
func (o *overlay) find(t *Storage, key []byte) int {
	o.scratch = append(append(o.scratch[:0], t.prefix...), key...)
	if i, ok := o.index[string(o.scratch)]; ok {
		return i
	}
	if o.index == nil {
		o.index, o.byTable = map[string]int{}, map[*Storage][]int{}
	}
	full := string(o.scratch)
	o.index[full] = len(o.rows)
	o.rows = append(o.rows, row{table: t, full: full})
	return len(o.rows) - 1
}

// get returns a row's current value; nil if it is absent.
func (o *overlay) get(s StoreReader, t *Storage, key []byte) []byte {
	r := &o.rows[o.find(t, key)]
	if r.written {
		return r.value
	}
	return r.load(s, o.scratch)
}

// load returns the row's value in the store, ignoring buffered writes. Only the first call reads the store. The second
// argument must be the row's key including the table prefix, that is, r.full as a byte slice.
func (r *row) load(s StoreReader, full []byte) []byte {
	if !r.loaded {
		value, ok := load(s, full)
		if ok && value == nil {
			value = []byte{}
		}
		r.stored, r.loaded = value, true
	}
	return r.stored
}

func (o *overlay) put(t *Storage, key, value []byte, fresh bool) {
	i := o.find(t, key)
	r := &o.rows[i]
	o.undo = append(o.undo, undo{i, r.value, r.written})
	if !r.written {
		r.written, r.fresh = true, fresh
		o.order = append(o.order, i)
		o.byTable[t] = append(o.byTable[t], i)
	}
	r.value = value
}

// keyBytes returns the total length of the written rows' keys.
func (o *overlay) keyBytes() (n int) {
	for _, i := range o.order {
		n += len(o.rows[i].full)
	}
	return n
}

// watchedRows returns how many written rows belong to tables whose changes are reported to OnApply callbacks.
func (o *overlay) watchedRows() (n int) {
	for _, i := range o.order {
		if !o.rows[i].table.unwatched {
			n++
		}
	}
	return n
}

// accept discards the undo information for the current log entry. Its writes then survive even if a later entry of the
// batch is rejected.
func (o *overlay) accept() {
	clear(o.undo)
	o.undo = o.undo[:0]
}

// reject undoes the current log entry's writes. Writes of entries that were already accepted are kept.
func (o *overlay) reject() {
	for _, u := range slices.Backward(o.undo) {

		r := &o.rows[u.row]
		if r.value, r.written = u.value, u.written; !u.written {
			o.order = o.order[:len(o.order)-1]
			o.byTable[r.table] = o.byTable[r.table][:len(o.byTable[r.table])-1]
		}
	}
	o.accept()
}

// reuseRows is the row count above which an overlay's buffers are freed instead of reused, to limit retained memory.
const reuseRows = 8192

// reset empties the overlay for the next record.
func (o *overlay) reset() {
	if len(o.rows) > reuseRows {
		*o = overlay{}
		return
	}
	o.accept()
	clear(o.index)
	clear(o.rows)
	o.rows, o.order = o.rows[:0], o.order[:0]
	// order: map iteration order does not matter, because each list is cleared independently
	for t, list := range o.byTable {
		o.byTable[t] = list[:0]
	}
}

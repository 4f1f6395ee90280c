package postgres

import (
	"math"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
)

// Bounds of one transaction of the export.
const (
	batchRows  = 5000
	batchBytes = 4 << 20 // of stanzas, from each of the two sources
	batchEdits = 100
)

// batch is the next part of the message log.
type batch struct {
	edits []message.Edit
	rows  []row
	next  uint64 // number from which the next batch is read
	more  bool

	index  uint64           // of the message log when it was read
	owners map[string]owner // of the rows' archives, by JID; set by identify
}

// readBatch merges the compliance records and the archived messages from a number on. r must be consistent.
//
// The messages on the nodes already show the effect of all edits in r, so those must be repeated in PostgreSQL first:
// otherwise a rename would also hit the messages of the JID's next holder.
func readBatch(r fsm.Reader, from, fromEdit uint64) (b batch) {
	b.index = r.Index()
	message.EachEdit(r, fromEdit, func(e message.Edit) bool {
		if b.more = len(b.edits) == batchEdits; !b.more {
			b.edits = append(b.edits, e)
		}
		return !b.more
	})
	if b.next = from; b.more {
		return b
	}
	var (
		records []*compliance.Record
		end     uint64 = math.MaxUint64
		size    int
	)
	compliance.Each(r, from, func(rec *compliance.Record) bool {
		if len(records) == batchRows || size >= batchBytes {
			end = rec.Number
			return false
		}
		records, size = append(records, rec), size+len(rec.XML)
		return true
	})
	b.rows = make([]row, 0, len(records))
	takeRecordsBelow := func(n uint64) {
		for ; len(records) > 0 && records[0].Number < n; records = records[1:] {
			b.rows = append(b.rows, row{Record: *records[0], recorded: true})
		}
	}
	count, size := 0, 0
	message.EachArchival(r, from, func(a *message.Archival) bool {
		if count == batchRows || size >= batchBytes {
			end = min(end, a.Number)
		}
		if a.Number >= end {
			return false
		}
		count, size = count+1, size+len(a.XML)
		if takeRecordsBelow(a.Number + 1); len(b.rows) > 0 && b.rows[len(b.rows)-1].Number == a.Number {
			b.rows[len(b.rows)-1].archive(a)
		} else {
			b.rows = append(b.rows, rowOfArchived(a))
		}
		return true
	})
	takeRecordsBelow(end)
	if b.more = end != math.MaxUint64; b.more {
		b.next = end
	} else if len(b.rows) > 0 {
		b.next = b.rows[len(b.rows)-1].Number + 1
	}
	return b
}

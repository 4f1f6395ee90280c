package state

import (
	"math"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// MaxRemoved is the number of records that one ExpireEntry or DropEntry removes at most.
const MaxRemoved = 256

// cursorRows has one row, at cursorKey.
var cursorRows = Cursors.As[string, *compliancepb.Cursor]()

const cursorKey = "export"

// Cursor says how far the export to an external store has come.
type Cursor struct {
	Target  string // identifies the external store; "": there is no exporter
	Next    uint64 // everything below this number is committed there
	Dropped uint64 // records below this number may have been dropped from the nodes
}

// ExportCursor returns the cursor.
func ExportCursor(r fsm.Reader) Cursor {
	pb := cursorRows.Value(r, cursorKey)
	return Cursor{pb.Target, pb.Next, pb.Dropped}
}

// Limit returns the number below which retention may remove records and archived messages.
func (c Cursor) Limit() uint64 {
	if c.Target == "" {
		return math.MaxUint64
	}
	return c.Next
}

// CursorEntry says that the target has everything below next. The cursor of a target never moves back; another target
// starts at next. The empty target says that there is no exporter any more.
func CursorEntry(target string, next uint64) *log.Entry {
	return log.New(log.ComplianceCursor, &compliancepb.Cursor{Target: fsm.Text(target), Next: next})
}

func moveCursor(tx *fsm.Tx, body *compliancepb.Cursor) error {
	c := ExportCursor(tx)
	if c.Target == body.Target {
		body.Next = max(body.Next, c.Next)
	}
	cursorRows.Put(tx, cursorKey, &compliancepb.Cursor{Target: body.Target, Next: min(body.Next, tx.Number()), Dropped: c.Dropped})
	return nil
}

// ExpireEntry removes up to MaxRemoved records whose retention period has ended, except those that are not exported or journaled yet.
// The proposer has asked a Guard.
func ExpireEntry(numbers []uint64) *log.Entry {
	return log.New(log.ComplianceExpire, &compliancepb.Expire{Numbers: numbers})
}

func expire(tx *fsm.Tx, body *compliancepb.Expire) error {
	if len(body.Numbers) > MaxRemoved {
		return fault.New(fault.TooLarge, "compliance.expire", "", "too many records at once")
	}
	limit := min(ExportCursor(tx).Limit(), JournalOf(tx).Limit())
	for _, n := range body.Numbers {
		if n < limit {
			remove(tx, n)
		}
	}
	return nil
}

// DropEntry removes the next MaxRemoved exported records below a number from the nodes. The result is the byte 1 if there are more.
// Records with Files stay until they expire, because they decide whether a legal hold covers a file.
func DropEntry(before uint64) *log.Entry {
	return log.New(log.ComplianceDrop, &compliancepb.Drop{Before: before})
}

func drop(tx *fsm.Tx, body *compliancepb.Drop) error {
	c := ExportCursor(tx)
	if c.Target == "" {
		return fault.New(fault.Conflict, "compliance.drop", "", "records cannot be dropped without an external store")
	}
	var numbers []uint64
	seen, more, limit := 0, false, min(body.Before, c.Next, JournalOf(tx).Limit())
	Each(tx, c.Dropped, func(r *Record) bool {
		if r.Number >= limit {
			return false
		}
		if more = seen == MaxRemoved; more {
			return false
		}
		if seen, c.Dropped = seen+1, r.Number+1; len(r.Files) == 0 {
			numbers = append(numbers, r.Number)
		}
		return true
	})
	for _, n := range numbers {
		remove(tx, n)
	}
	cursorRows.Put(tx, cursorKey, &compliancepb.Cursor{Target: c.Target, Next: c.Next, Dropped: c.Dropped})
	if more {
		tx.SetResult([]byte{1})
	}
	return nil
}

func remove(tx *fsm.Tx, n uint64) {
	pb, ok := Records.Get(tx, n)
	if !ok {
		return
	}
	r := recordOf(n, pb)
	Records.Delete(tx, n)
	for _, s := range r.subjects() {
		index.Delete(tx, r.Position().key(s))
	}
	if len(pb.Once) > 0 {
		once.Delete(tx, pb.Once)
	}
}

package state

import (
	"math"
	"time"

	"muster/feature/messaging/message/state/messagepb"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
)

// Bounds of what one entry re-dates in each table.
const (
	redateRows  = 1024
	redateBytes = 2 << 20
)

// budget counts the rows that an entry re-dates.
type budget struct {
	rows, bytes int
	more        bool // a row did not fit
}

var (
	exportedAhead  = fsm.RedateObstacle("exported", "messages that are dated in the future are exported to PostgreSQL")
	journaledAhead = fsm.RedateObstacle("journaled", "records that are dated in the future are being journaled, or were refused by the mail server")
)

func (b *budget) take(size int) bool {
	if b.more = b.rows == redateRows || b.bytes >= redateBytes; !b.more {
		b.rows, b.bytes = b.rows+1, b.bytes+size
	}
	return !b.more
}

// redate moves the timestamps of the message log that are after now to now. The last entry of a repair must finish all
// tables, because each entry in between may add rows with the wrong time.
func redate(tx *fsm.Tx, now time.Time) (more bool, err error) {
	if err := refuseRedate(tx, now); err != nil {
		return false, err
	}
	if redateMessages(tx, now) || redatePast(tx, now) || redateKeys(tx, now) || redateSessions(tx, now) {
		return true, nil
	}
	fsm.UpdateRows(tx, fences, func(f *messagepb.Fence) bool { return fsm.Lower(now.UnixNano(), &f.Time) })
	return false, nil
}

// refuseRedate refuses if something outside this log depends on a timestamp after now.
func refuseRedate(tx *fsm.Tx, now time.Time) error {
	firstRecord := uint64(math.MaxUint64)
	compliance.EachPostdated(tx, now, func(r *compliance.Record) bool { firstRecord = r.Number; return false })
	newest, _ := Newest(tx)
	var moved messagepb.BoundaryRow
	fsm.Load(tx, boundary, boundaryKey, &moved)
	exporting := compliance.ExportCursor(tx).Target != "" // its cursor lags, so any row may be there already
	j, limit := compliance.JournalOf(tx), now.UnixNano()
	for _, r := range j.Refused {
		j.End = max(j.End, r.End)
	}
	switch {
	case max(moved.Time, moved.FloorTime) > limit,
		exporting && (newest.Time.After(now) || firstRecord != math.MaxUint64 || fsm.AnyRow(tx, edits, func(e *messagepb.EditRow) bool { return e.Time > limit })):
		return tx.CannotRedate(exportedAhead)
	case j.End > firstRecord: // conversations are identified by their day
		return tx.CannotRedate(journaledAhead)
	case fsm.AnyRow(tx, renames, func(r *messagepb.RenameRow) bool { return r.Time > limit }):
		return tx.CannotRedate(user.HolderChangeAhead)
	}
	return nil
}

// redateMessages re-dates the next messages and compliance records. It goes forward, so that times never fall as numbers
// rise. Both stop at the same number, so that a record keeps the time of its message.
func redateMessages(tx *fsm.Tx, now time.Time) (more bool) {
	var (
		records                []*compliance.Record
		ofRecords, ofMessages  budget
		recordsEnd, messageEnd uint64 = math.MaxUint64, math.MaxUint64
	)
	compliance.EachPostdated(tx, now, func(r *compliance.Record) bool {
		if ofRecords.take(len(r.XML)) {
			records = append(records, r)
		} else {
			recordsEnd = r.Number
		}
		return !ofRecords.more
	})
	tx.Scan(Messages, nil, numberKey(FirstSince(tx, now.Add(1))), func(k, v []byte) bool {
		if numberOf(k) >= recordsEnd {
			return false
		}
		if !ofMessages.take(len(v)) {
			messageEnd = numberOf(k)
			return false
		}
		var row messagepb.MessageRow
		fsm.Decode(Messages, v, &row)
		row.Time = min(row.Time, now.UnixNano())
		tx.Save(Messages, k, &row)
		return true
	})
	for _, r := range records {
		if r.Number < messageEnd {
			compliance.Redate(tx, r, recordTime(tx, r, now))
		}
	}
	return ofRecords.more || ofMessages.more
}

// recordTime returns a record's new time. A legal hold's copy follows its message, which an earlier entry may have re-dated.
func recordTime(tx *fsm.Tx, r *compliance.Record, now time.Time) time.Time {
	if r.Preserved {
		if m, ok := ByNumber(tx, r.Archive); ok && m.Time.Before(now) {
			return m.Time
		}
	}
	return now
}

func redatePast(tx *fsm.Tx, now time.Time) (more bool) {
	var b budget
	tx.Scan(pastTimes, nil, placeAt(now.Add(1)).key(), func(k, v []byte) bool {
		owner, from := string(v), placeOf(k)
		var row messagepb.PastRow
		if fsm.Load(tx, PastMessages, pastKey(owner, from), &row); !b.take(len(row.Xml)) {
			return false
		}
		to, with := place{uint64(now.UnixNano()), from.n}, fsm.Prefix(owner, row.Other)
		tx.Delete(PastMessages, pastKey(owner, from))
		tx.Delete(pastWith, append(with, from.key()...))
		tx.Delete(pastTimes, from.key())
		tx.Save(PastMessages, pastKey(owner, to), &row)
		noteImport(tx, owner)
		tx.Put(pastWith, append(with, to.key()...), nil)
		tx.Put(pastTimes, to.key(), []byte(owner))
		tx.Put(pastIDs, fsm.Key(owner, row.Id), to.key())
		return true
	})
	return b.more
}

// redateKeys has idempotency keys expire in time, because a client may use them again after KeyRetention.
func redateKeys(tx *fsm.Tx, now time.Time) (more bool) {
	var b budget
	tx.Scan(keyOrder, nil, numberKey(uint64(now.UnixNano())+1), func(k, _ []byte) bool {
		if !b.take(0) {
			return false
		}
		var row Idempotency
		fsm.Load(tx, keyTable, k[8:], &row)
		row.Time = now.UnixNano()
		tx.Save(keyTable, k[8:], &row)
		tx.Delete(keyOrder, k)
		tx.Put(keyOrder, append(numberKey(uint64(row.Time)), k[8:]...), nil)
		return true
	})
	return b.more
}

// redateSessions lets the sessions of a failed node expire (Lost).
func redateSessions(tx *fsm.Tx, now time.Time) (more bool) {
	var b budget
	fsm.UpdateRows(tx, Sessions, func(s *messagepb.Session) bool { return fsm.Lower(now.UnixNano(), &s.Time) && b.take(len(s.Presence)) })
	return b.more
}

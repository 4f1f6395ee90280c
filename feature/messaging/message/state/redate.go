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
	fences.Range(tx).Update(tx, func(f *messagepb.Fence) bool { return fsm.Lower(now.UnixNano(), &f.Time) })
	return false, nil
}

// refuseRedate refuses if something outside this log depends on a timestamp after now.
func refuseRedate(tx *fsm.Tx, now time.Time) error {
	firstRecord := uint64(math.MaxUint64)
	compliance.EachPostdated(tx, now, func(r *compliance.Record) bool { firstRecord = r.Number; return false })
	newest, _ := Newest(tx)
	moved := boundaryRows.Value(tx, boundaryKey)
	exporting := compliance.ExportCursor(tx).Target != "" // its cursor lags, so any row may be there already
	j, limit := compliance.JournalOf(tx), now.UnixNano()
	for _, r := range j.Refused {
		j.End = max(j.End, r.End)
	}
	switch {
	case max(moved.Time, moved.FloorTime) > limit,
		exporting && (newest.Time.After(now) || firstRecord != math.MaxUint64 || edits.Range(tx).Any(func(e *messagepb.EditRow) bool { return e.Time > limit })):
		return tx.CannotRedate(exportedAhead)
	case j.End > firstRecord: // conversations are identified by their day
		return tx.CannotRedate(journaledAhead)
	case renames.Range(tx).Any(func(r *messagepb.RenameRow) bool { return r.Time > limit }):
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
	for n, stored := range storedMessages.Range(tx).From(FirstSince(tx, now.Add(1))).Before(recordsEnd).All() {
		if !ofMessages.take(len(stored)) {
			messageEnd = n
			break
		}
		row := Messages.Decode(stored)
		row.Time = min(row.Time, now.UnixNano())
		Messages.Put(tx, n, row)
	}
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
	for from, owner := range pastTimes.Range(tx).From(placeAt(now.Add(1))).All() {
		row := PastMessages.Value(tx, pastKey{owner, from})
		if !b.take(len(row.Xml)) {
			break
		}

		to := place{uint64(now.UnixNano()), from.N}
		PastMessages.Delete(tx, pastKey{owner, from})
		pastWith.Delete(tx, pastWithKey{owner, row.Other, from})
		pastTimes.Delete(tx, from)
		PastMessages.Put(tx, pastKey{owner, to}, row)
		noteImport(tx, owner)
		pastWith.Add(tx, pastWithKey{owner, row.Other, to})
		pastTimes.Put(tx, to, owner)
		pastIDs.Put(tx, pastIDKey{owner, row.Id}, to)
	}
	return b.more
}

// redateKeys has idempotency keys expire in time, because a client may use them again after KeyRetention.
func redateKeys(tx *fsm.Tx, now time.Time) (more bool) {
	var b budget
	for key := range keyOrder.Range(tx).From(timedKey{Time: now.UnixNano() + 1}).Keys() {
		if !b.take(0) {
			break
		}
		row := keyTable.Value(tx, key.Key)
		row.Time = now.UnixNano()
		keyTable.Put(tx, key.Key, row)
		keyOrder.Delete(tx, key)
		keyOrder.Add(tx, timedKey{row.Time, key.Key})
	}
	return b.more
}

// redateSessions lets the sessions of a failed node expire (Lost).
func redateSessions(tx *fsm.Tx, now time.Time) (more bool) {
	var b budget
	Sessions.Range(tx).Update(tx, func(s *messagepb.Session) bool { return fsm.Lower(now.UnixNano(), &s.Time) && b.take(len(s.Presence)) })
	return b.more
}

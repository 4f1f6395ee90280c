package postgres

import (
	"context"
	"time"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/log"
)

const (
	offloadPause = 20 * time.Millisecond // between entries, so that messages get their turn in the log
	editsKept    = 35 * 24 * time.Hour   // after their export, for a database that is restored from a backup
)

// offload removes the next exported messages beyond postgresql.local_retention from the nodes.
func (e *exporter) offload(ctx context.Context) (more bool, err error) {
	if e.recovering.stage != recovered { // the database may lack messages below the cursor
		return false, nil
	}
	cursor := compliance.ExportCursor(e.messages)
	moved, _ := message.Moved(e.messages)
	var (
		entries           []*log.Entry
		moveTo, editsDone uint64
	)
	guard := compliance.NewGuard(e.control, e.messages, time.Now())
	message.EachEdit(e.messages, 0, func(edit message.Edit) bool {
		old := edit.Number < cursor.Next && guard.Now().Sub(edit.Time) > editsKept
		if old {
			editsDone = edit.Number + 1
		}
		return old
	})
	if keep := e.live.Duration(setLocalRetention); keep > 0 {
		cutoff := guard.Now().Add(-keep)
		due := func(kind compliance.Kind, until *uint64) func(n uint64, at time.Time) bool {
			count := 0
			return func(n uint64, at time.Time) bool {
				if !at.Before(cutoff) || guard.Keeps(compliance.Item{Kind: kind, Number: n}, compliance.Offload) != compliance.Deletable {
					return false
				}
				*until, count = n+1, count+1
				more = more || count == message.MaxSweep
				return count < message.MaxSweep
			}
		}
		var dropTo uint64
		messageDue, recordDue := due(compliance.Archived, &moveTo), due(compliance.Recorded, &dropTo)
		message.EachArchival(e.messages, moved.Number, func(a *message.Archival) bool { return messageDue(a.Number, a.Time) })
		compliance.Each(e.messages, cursor.Dropped, func(r *compliance.Record) bool { return recordDue(r.Number, r.Time) })
		if dropTo > 0 {
			entries = append(entries, compliance.DropEntry(dropTo))
		}
	}
	if floor := message.Floor(e.messages); floor > moved.Number && guard.Keeps(compliance.Item{Number: floor - 1}, compliance.Offload) == compliance.Deletable {
		moveTo, more = max(moveTo, floor), true
	}
	if moveTo > 0 || editsDone > 0 {
		entries = append(entries, message.MoveEntry(moveTo, editsDone))
	}
	if len(entries) == 0 {
		return false, nil
	}
	if err := e.propose(ctx, entries...); err != nil || !more {
		return false, err
	}
	select {
	case <-time.After(offloadPause):
	case <-ctx.Done():
	}
	return true, nil
}

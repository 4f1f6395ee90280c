package postgres

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/restore"
	"muster/log"
)

// A restored cluster numbers its messages above those of its predecessor. It therefore continues the database as it is,
// and adopts what the backup lacks: holds, archived messages, and the records that protect uploaded files or are to be journaled.

// Bounds of one step of adopting records.
const (
	adoptRows    = 50_000    // examined
	adoptRecords = 64        // read
	adoptBytes   = 128 << 10 // of stanzas in one proposal, unless it has a single record
)

// takeOver makes the database of a predecessor, or of this cluster before a rollback, the cluster's own.
func (e *exporter) takeOver(ctx context.Context, tx pgx.Tx, p *progress, self identity) error {
	if err := errors.Join(e.adoptUnnamed(ctx, tx), e.syncHolds(ctx, tx)); err != nil {
		return err
	}
	d := divergenceOf(e.control, e.messages, p)
	if !p.identified {
		if err := e.withholdDisputed(ctx, tx, p, d); err != nil {
			return err
		}
	}
	from, continues := d.number, false
	if p.owner.id == self.id {
		if err := noteRollback(ctx, tx, p, from); err != nil {
			return err
		}
	} else if reverted, err := revertFork(ctx, tx, p, d); err != nil {
		return err
	} else if !reverted {
		if continues, err = sharesHistory(ctx, tx, e.messages, d, p.next); err != nil {
			return err
		}
	}
	if _, err := tx.Exec(ctx, `DELETE FROM muster.rooms; DELETE FROM muster.held`); err != nil { // revisions repeat; secureHolds fills the list again
		return err
	}
	p.owner, p.policy, e.roomsIndex = self, "", 0
	resume := e.fork
	if continues {
		resume = e.continueArchive
	}
	if err := resume(ctx, tx, p, from); err != nil {
		return err
	}
	return e.beginRecovery(ctx, tx, p, d)
}

// continueArchive keeps the rows from a number on in their archives.
func (e *exporter) continueArchive(ctx context.Context, tx pgx.Tx, p *progress, from uint64) error {
	if err := e.raiseFloor(ctx, tx, from, p.next); err != nil {
		return err
	}
	e.logger.Info("postgresql_archive_continued", "from", from, "next", p.next)
	return e.beginAdoption(ctx, tx, from, p.next)
}

// beginAdoption has adoptNext examine the rows from a number up to end, and those of blocking mode.
func (e *exporter) beginAdoption(ctx context.Context, tx pgx.Tx, from, end uint64) error {
	pendingEnd, err := e.adoptPending(ctx, tx, from)
	if err != nil {
		return err
	}
	a := compliance.Adoption{Next: from, End: max(end, pendingEnd, from+1)} // never empty: it must outlast the recovery
	if open, _ := compliance.AdoptionOf(e.control); open.Next < open.End {
		a = compliance.Adoption{Next: min(a.Next, open.Next), End: max(a.End, open.End)}
	}
	return e.proposeControl(ctx, compliance.AdoptionEntry(a))
}

// sharesHistory reports whether the cluster is past the number next, and the database has the last of its messages from the divergence up to there.
// If that is in the backup, its row may also have been deleted.
func sharesHistory(ctx context.Context, tx pgx.Tx, messages fsm.Reader, d divergence, next uint64) (shares bool, err error) {
	if message.Last(messages)+1 < next {
		return false, nil
	}
	var last compliance.Position
	note := func(n uint64, at time.Time) bool {
		if n < next && n > last.Number {
			last = compliance.Position{Time: at.Truncate(time.Microsecond), Number: n}
		}
		return n < next
	}
	message.EachArchival(messages, d.number, func(a *message.Archival) bool { return note(a.Number, a.Time) })
	compliance.Each(messages, d.number, func(r *compliance.Record) bool { return r.Preserved && r.Number < next || note(r.Number, r.Time) })
	if last.IsZero() {
		return true, nil
	}
	err = tx.QueryRow(ctx, `SELECT coalesce((SELECT NOT superseded FROM muster.messages WHERE sent_at = $1 AND number = $2),
		$4 AND NOT EXISTS (SELECT FROM muster.messages WHERE number BETWEEN $3 AND $2 AND sent_at > $1))`,
		last.Time, last.Number, d.number, last.Time.Before(d.passed)).Scan(&shares)
	return shares, err
}

// raiseFloor has the archives continue in the database, if that has archived messages which the nodes lack.
func (e *exporter) raiseFloor(ctx context.Context, tx pgx.Tx, from, end uint64) error {
	var last compliance.Position
	err := tx.QueryRow(ctx, `SELECT sent_at, number FROM muster.messages WHERE number >= $1 AND number < $2 AND `+inSequence+`
		AND (in_sender_archive OR in_recipient_archive) ORDER BY number DESC LIMIT 1`, from, end).Scan(&last.Time, &last.Number)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if _, local := message.ByNumber(e.messages, last.Number); err != nil || local {
		return err
	}
	return e.propose(ctx, message.FloorEntry(last.Number, last.Time))
}

// unjournaledSince returns the time from which the cluster journals the database's records; nil if journaling is off.
// After a restore it includes the day before the backup, because a backup without messages lacks the journal's cursor.
func (e *exporter) unjournaledSince() *time.Time {
	sources := restore.Get(e.control).Sources
	if !compliance.JournalOf(e.messages).On {
		return nil
	} else if len(sources) == 0 {
		return &beginning
	}
	since := sources[len(sources)-1].Taken.Truncate(24*time.Hour).AddDate(0, 0, -1)
	return &since
}

// adoptNext copies the next records back to the nodes: those with files, which they keep from being deleted, and those to be journaled.
func (e *exporter) adoptNext(ctx context.Context, tx pgx.Tx, p *progress) (more bool, err error) {
	a, begun := compliance.AdoptionOf(e.control)
	if begun && a.Next >= a.End {
		return false, nil
	}
	var until uint64
	err = tx.QueryRow(ctx, `SELECT coalesce((SELECT number FROM muster.messages WHERE number > $1 AND number < $2 ORDER BY number OFFSET $3 LIMIT 1), $2)`,
		a.Next, a.End, adoptRows).Scan(&until)
	if err != nil {
		return false, err
	}
	rows, _ := tx.Query(ctx, `SELECT `+recordValues+`, superseded FROM `+recordTable(p.version)+` WHERE number >= $1 AND number < $2 AND recorded
		AND (files IS NOT NULL OR sent_at >= $3 OR preserved AND $3 IS NOT NULL) ORDER BY number FETCH FIRST ($4::int) ROWS WITH TIES`,
		a.Next, until, e.unjournaledSince(), adoptRecords)
	records, err := collectRecords(rows)
	if err != nil {
		return false, err
	}
	if len(records) >= adoptRecords {
		until = records[len(records)-1].Number + 1
	}
	if err := e.adopt(ctx, records); err != nil {
		return false, err
	}
	return true, e.proposeControl(ctx, compliance.AdoptionEntry(compliance.Adoption{Next: until, End: a.End}))
}

// collectRecords reads recordValues and the column superseded.
func collectRecords(rows pgx.Rows) ([]row, error) {
	return pgx.CollectRows(rows, func(pgx.CollectableRow) (r row, err error) {
		r.Record, err = scanRecord(rows, &r.superseded)
		return r, err
	})
}

// adopt copies the records to the nodes that those lack.
func (e *exporter) adopt(ctx context.Context, records []row) error {
	records = slices.DeleteFunc(records, func(r row) bool { return hasRecord(e.messages, r.Position()) })
	for len(records) > 0 {
		var entries []*log.Entry
		for size := 0; len(records) > 0 && (len(entries) == 0 || size+len(records[0].XML) <= adoptBytes); records = records[1:] {
			entry := compliance.AdoptRecordEntry
			if records[0].superseded {
				entry = compliance.AdoptCopyEntry
			}
			entries, size = append(entries, entry(records[0].Record)), size+len(records[0].XML)
		}
		if err := e.propose(ctx, entries...); err != nil {
			return err
		}
	}
	return nil
}

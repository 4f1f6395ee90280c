package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/compliance/state"
	message "muster/feature/message/state"
	"muster/fsm"
	"muster/router/stanza"
)

// A cluster that is rolled back to a VM snapshot gives out numbers again that PostgreSQL has rows for. Those rows stay
// for their retention periods, marked as superseded: searches and views show them, and MAM does not.

// reusesNumbers reports whether the nodes have a message that is newer than all exported ones, under a number that counts as exported.
func reusesNumbers(messages fsm.Reader, from uint64, p *progress) (reused bool) {
	if from >= p.next {
		return false
	}
	compliance.Each(messages, from, func(r *compliance.Record) bool {
		reused = r.Number < p.next && r.Time.After(p.latest)
		return r.Number < p.next && !reused
	})
	if reused {
		return true
	}
	message.EachArchival(messages, from, func(a *message.Archival) bool {
		reused = a.Number < p.next && a.Time.Truncate(time.Microsecond).After(p.latest)
		return a.Number < p.next && !reused
	})
	return reused
}

// fork supersedes the rows from a number on, and has the export continue there. Those that the nodes still have replace their rows.
func (e *exporter) fork(ctx context.Context, tx pgx.Tx, p *progress, from uint64) error {
	tag, err := tx.Exec(ctx, `UPDATE muster.messages SET superseded = true WHERE number >= $1 AND NOT superseded`, from)
	if err != nil {
		return err
	}
	e.logger.Warn("postgresql_cluster_restored", "from", from, "rows", tag.RowsAffected())
	p.twinsBelow, p.next, p.nextEdit = max(p.twinsBelow, p.next), min(p.next, from), min(p.nextEdit, from)
	return e.adoptPending(ctx, tx)
}

// deleteTwins deletes the superseded rows of messages that are about to be exported again.
func deleteTwins(ctx context.Context, tx pgx.Tx, rows []row) error {
	numbers, times := make([]uint64, len(rows)), make([]time.Time, len(rows))
	for i := range rows {
		numbers[i], times[i] = rows[i].Number, rows[i].Time
	}
	_, err := tx.Exec(ctx, `DELETE FROM muster.messages m USING unnest($1::bigint[], $2::timestamptz[]) t(number, at)
		WHERE m.superseded AND m.number = t.number AND m.sent_at = t.at`, numbers, times)
	return err
}

// adoptPending turns the rows of blocking mode into records, except those of messages that the nodes have yet to export.
// They may be the only trace of delivered messages.
func (e *exporter) adoptPending(ctx context.Context, tx pgx.Tx) error {
	found, _ := tx.Query(ctx, `SELECT key, sent_at, stanza FROM muster.pending ORDER BY sent_at FOR UPDATE`)
	pending, err := pgx.CollectRows(found, func(r pgx.CollectableRow) (rec compliance.Record, err error) {
		return rec, r.Scan(&rec.Key, &rec.Time, &rec.XML)
	})
	if err != nil || len(pending) == 0 {
		return err
	}
	orphans := map[string]bool{}
	for _, rec := range pending {
		orphans[rec.Key] = true
	}
	compliance.Each(e.messages, compliance.ExportCursor(e.messages).Next, func(r *compliance.Record) bool {
		delete(orphans, r.Key)
		return true
	})
	var (
		rows []row
		keys []string
	)
	for _, rec := range pending {
		p, err := stanza.ParsePacket(rec.XML)
		if err != nil || !orphans[rec.Key] {
			continue
		}
		r := row{Record: recordOfStanza(p, rec.XML), recorded: true, superseded: true}
		if r.Number, r.Time = uint64(len(rows)+1), rec.Time; r.Type == compliance.Groupchat { // the number only tells equal times apart
			r.Room = r.Recipient()
		}
		rows, keys = append(rows, r), append(keys, rec.Key)
	}
	if err := e.inserter.insert(ctx, tx, rows); err != nil {
		return err
	}
	return settle(ctx, tx, keys)
}

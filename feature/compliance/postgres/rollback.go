package postgres

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/router/stanza"
)

// A cluster that is rolled back to a VM snapshot gives out numbers again that PostgreSQL has rows for. Those rows stay
// for their retention periods, marked as superseded: searches and views show them, and MAM does not. Their records return to the
// nodes as copies under new numbers, if they are to be journaled or protect a file.

// errBehind says that this node lacks exported messages, and may merely be behind the one that exported last.
var errBehind = errors.New("this node is behind the database")

// rolledBack reports whether the database has messages that the cluster has forgotten. It fails with errBehind until catchUp has run.
func (e *exporter) rolledBack(ctx context.Context, tx pgx.Tx, p *progress) (bool, error) {
	lacks, err := lacksExported(ctx, tx, e.messages, p)
	if lacks && e.caughtUp != p.next {
		return false, errBehind
	}
	return lacks, err
}

// catchUp waits for an entry of its own. This node then has whatever the cluster knows of the messages below a number that was exported.
func (e *exporter) catchUp(ctx context.Context, exported uint64) error {
	err := e.propose(ctx, compliance.CursorEntry(target, 0))
	if err == nil {
		e.caughtUp = exported
	}
	return err
}

// lacksExported reports whether a node lacks messages that the database has at or above the cursor, where none expires.
func lacksExported(ctx context.Context, tx pgx.Tx, messages fsm.Reader, p *progress) (bool, error) {
	cursor := compliance.ExportCursor(messages).Next
	from := max(cursor, removedBelow(messages))
	switch {
	case from >= p.next:
		return false, nil
	case p.next > message.Last(messages)+1, reusesNumbers(messages, from, p):
		return true, nil
	case cursor == 0: // the export was off, so they may have expired
		return false, nil
	}
	var (
		last     compliance.Position
		isRecord bool
	)
	err := tx.QueryRow(ctx, `SELECT sent_at, number, recorded AND NOT preserved FROM muster.messages WHERE number >= $1 AND NOT superseded
		ORDER BY number DESC LIMIT 1`, from).Scan(&last.Time, &last.Number, &isRecord)
	if errors.Is(err, pgx.ErrNoRows) {
		return false, nil
	}
	m, stored := message.ByNumber(messages, last.Number)
	if err != nil || hasRecord(messages, last) || stored && m.Time.Truncate(time.Microsecond).Equal(last.Time) {
		return false, err
	}
	purged := false
	message.EachEdit(messages, last.Number, func(message.Edit) bool { purged = !isRecord; return false })
	return !purged && compliance.ExportCursor(messages).Next <= last.Number, nil // the cursor may have moved meanwhile
}

func hasRecord(messages fsm.Reader, at compliance.Position) bool {
	r, ok := compliance.Get(messages, at.Number)
	return ok && r.Time.Equal(at.Time)
}

// reusesNumbers reports whether the nodes have a message that is newer than all exported ones, under a number that counts as exported.
func reusesNumbers(messages fsm.Reader, from uint64, p *progress) (reused bool) {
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
	if err == nil && p.identified {
		_, err = tx.Exec(ctx, `UPDATE muster.deleted_messages SET superseded = true WHERE number >= $1 AND NOT superseded`, from)
	}
	if err != nil {
		return err
	}
	e.logger.Warn("postgresql_cluster_restored", "from", from, "rows", tag.RowsAffected())
	end := p.next
	p.twinsBelow, p.next, p.nextEdit = max(p.twinsBelow, p.next), min(p.next, from), min(p.nextEdit, from)
	return e.beginAdoption(ctx, tx, from, end)
}

// revertFork handles a backup from the history that a rollback superseded, and reports whether it is one. The backup's
// rows return to MAM, and those that took their numbers leave it.
func revertFork(ctx context.Context, tx pgx.Tx, p *progress, d divergence) (bool, error) {
	var since *time.Time
	err := tx.QueryRow(ctx, `SELECT min(r.since) FROM (SELECT coalesce(since, 'epoch') AS since FROM muster.rollbacks WHERE until > $2) r
		WHERE (SELECT bool_and(superseded) FROM muster.messages WHERE sent_at > r.since AND sent_at < $2 AND number < $1 AND archive = number)`,
		d.number, d.passed).Scan(&since)
	if err != nil || since == nil {
		return false, err
	}
	const swap = ` SET superseded = sent_at >= $2 WHERE sent_at > $3 AND number < $1 AND (archive = number OR NOT superseded)`
	if _, err = tx.Exec(ctx, `UPDATE muster.messages`+swap, d.number, d.passed, since); err == nil && p.identified {
		_, err = tx.Exec(ctx, `UPDATE muster.deleted_messages`+swap, d.number, d.passed, since)
	}
	p.next = max(p.next, d.number)
	return true, err
}

// deleteTwins deletes the superseded rows of messages that are about to be exported again.
func deleteTwins(ctx context.Context, tx pgx.Tx, rows []row) error {
	var (
		numbers []uint64
		times   []time.Time
	)
	for _, r := range rows {
		if !isCopy(r) {
			numbers, times = append(numbers, r.Number), append(times, r.Time)
		}
	}
	_, err := tx.Exec(ctx, `DELETE FROM muster.messages m USING unnest($1::bigint[], $2::timestamptz[]) t(number, at)
		WHERE m.superseded AND m.number = t.number AND m.sent_at = t.at`, numbers, times)
	return err
}

// adoptPending turns the rows of blocking mode into records, except those of messages that the nodes have yet to export.
// They may be the only trace of delivered messages. They get the numbers above from and below end.
func (e *exporter) adoptPending(ctx context.Context, tx pgx.Tx, from uint64) (end uint64, err error) {
	found, _ := tx.Query(ctx, `SELECT key, sent_at, stanza FROM muster.pending ORDER BY sent_at FOR UPDATE`)
	pending, err := pgx.CollectRows(found, func(r pgx.CollectableRow) (rec compliance.Record, err error) {
		return rec, r.Scan(&rec.Key, &rec.Time, &rec.XML)
	})
	if err != nil || len(pending) == 0 {
		return 0, err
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
		if r.Number, r.Time = from+uint64(len(rows)+1), rec.Time; r.Type == compliance.Groupchat { // the number only tells equal times apart
			r.Room = r.Recipient()
		}
		rows, keys = append(rows, r), append(keys, rec.Key)
	}
	if err := e.inserter.insert(ctx, tx, rows); err != nil {
		return 0, err
	}
	return from + uint64(len(rows)+1), settle(ctx, tx, keys)
}

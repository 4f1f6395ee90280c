package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
)

// No backup of the cluster has the rows that exist only here. So each deletion is listed in muster.deletions for the
// restore window, and a row that is left in no archive and is no record waits in muster.deleted_messages.

const (
	unreferenced = `NOT (recorded OR in_sender_archive OR in_recipient_archive)`
	isMarked     = `EXISTS (SELECT FROM muster.deletions d WHERE d.sent_at = m.sent_at AND d.number = m.number OFFSET 0)`
	allColumns   = firstColumns + `, ` + ownerColumns + `, archive_tag`
)

// deleter queues the statements that take rows out of archives and the record.
type deleter struct {
	pgx.Batch
	guard    *compliance.Guard
	held     []string
	at       time.Time
	undoable bool // the schema has muster.deletions
}

func (e *exporter) newDeleter(p *progress, guard *compliance.Guard) *deleter {
	return &deleter{guard: guard, held: guard.Held(), at: compliance.LatestTime(e.control, time.Now()), undoable: p.identified}
}

// noteRoom has discard keep the rows of a JID that a hold covers without listing it, as it does a conversation with a duty.
func (d *deleter) noteRoom(j string) {
	if _, _, ok := compliance.ParseConversation(j); ok && !slices.Contains(d.held, j) && d.guard.Covers(j) {
		d.held = append(d.held, j)
	}
}

func (d *deleter) send(ctx context.Context, tx pgx.Tx) error {
	return tx.SendBatch(ctx, &d.Batch).Close()
}

// mark lists the rows that meet a condition as deleted from a part.
func (d *deleter) mark(part, owner, condition string, args ...any) {
	if a := arguments(slices.Clone(args)); d.undoable {
		at := a.add(d.at)
		d.Queue(`INSERT INTO muster.deletions (sent_at, number, at, part, owner) SELECT sent_at, number, `+at+`, '`+part+`', `+owner+`
			FROM muster.messages WHERE `+condition+` ON CONFLICT (sent_at, number, part) DO UPDATE SET at = excluded.at, owner = excluded.owner`, a...)
	}
}

// unarchive takes each side that meets a condition (see side.sql) out of its archive.
func (d *deleter) unarchive(condition string, args ...any) {
	condition = "({archived} AND " + condition + ")"
	for _, s := range sides {
		d.mark(s.name, s.sql("{owner}"), s.sql(condition+" AND {owner} IS NOT NULL"), args...)
	}
	set := "{archived} = {archived} AND " + condition + " IS NOT TRUE"
	d.Queue(`UPDATE muster.messages SET `+senderSide.sql(set)+`, `+recipientSide.sql(set)+` WHERE `+eitherSide(condition), args...)
}

func eitherSide(condition string) string {
	return "(" + senderSide.sql(condition) + " OR " + recipientSide.sql(condition) + ")"
}

// unrecord takes rows, in order of time, out of the compliance record.
func (d *deleter) unrecord(numbers []uint64, times []time.Time) {
	if len(numbers) == 0 {
		return
	}
	const listed = `recorded AND sent_at BETWEEN $1 AND $2 AND (number, sent_at) IN (SELECT * FROM unnest($3::bigint[], $4::timestamptz[])) IS TRUE` // forces a hash lookup
	args := []any{times[0], times[len(times)-1], numbers, times}
	if d.undoable {
		d.mark("record", "NULL", listed, args...)
		d.Queue(`INSERT INTO muster.expiries AS x SELECT ($5::timestamptz AT TIME ZONE 'UTC')::date, $5, NULL, max(sent_at), min(number)
			FROM muster.messages WHERE `+listed+` HAVING count(*) > 0 ON CONFLICT (day) DO UPDATE
			SET at = greatest(x.at, $5), newest = greatest(x.newest, excluded.newest), lowest = least(x.lowest, excluded.lowest)`, append(args, d.at)...)
	}
	d.Queue(`UPDATE muster.messages SET recorded = false WHERE `+listed, args...)
}

// discard deletes the rows that meet a condition and are neither records nor in an archive. Under a legal hold they
// become records instead.
func (d *deleter) discard(condition string, args ...any) {
	condition += ` AND ` + unreferenced
	if a := arguments(slices.Clone(args)); len(d.held) > 0 {
		held := a.add(d.held)
		d.Queue(`UPDATE muster.messages SET recorded = true, preserved = true WHERE `+condition+
			` AND ARRAY[sender, recipient, room, archive_from, archive_to] && (`+held+`::text[] COLLATE "C")`, a...)
	}
	sql := `DELETE FROM muster.messages WHERE ` + condition
	if d.undoable {
		sql = `WITH m AS (` + sql + ` RETURNING *) INSERT INTO muster.deleted_messages (` + allColumns + `)
			SELECT ` + allColumns + ` FROM m WHERE ` + isMarked + ` ON CONFLICT DO NOTHING`
	}
	d.Queue(sql, args...)
}

// finalize returns a statement that makes the selected deletions irreversible, and counts them.
func finalize(selection string) string {
	return `WITH final AS (DELETE FROM muster.deletions WHERE ctid = ANY(ARRAY(SELECT ctid FROM muster.deletions WHERE ` + selection + `)) RETURNING *),
		removed AS (DELETE FROM muster.deleted_messages WHERE ctid = ANY(ARRAY(
			SELECT (SELECT ctid FROM muster.deleted_messages m WHERE m.sent_at = f.sent_at AND m.number = f.number) FROM final f GROUP BY sent_at, number
			HAVING count(*) = (SELECT count(*) FROM muster.deletions d WHERE d.sent_at = f.sent_at AND d.number = f.number)))),
		noted AS (UPDATE muster.expiries x SET removed = greatest(x.removed, f.at)
			FROM (SELECT (at AT TIME ZONE 'UTC')::date AS day, max(at) AS at FROM final WHERE part = 'record' GROUP BY 1) f WHERE x.day = f.day)
		SELECT count(*) FROM final`
}

// removeDeleted finalizes the next deletions that have left the restore window. Earlier backups outlive a schedule that is
// turned off, so a shorter window does not apply at once.
func removeDeleted(ctx context.Context, tx pgx.Tx, now time.Time, window time.Duration) (more bool, err error) {
	var seconds int64
	_, err = tx.Exec(ctx, `INSERT INTO muster.restore_window AS w (seconds, until) VALUES ($1, $2)
		ON CONFLICT (only_row) DO UPDATE SET seconds = $1, until = $2 WHERE w.seconds <= $1 OR w.until < $3`, int64(window.Seconds()), now.Add(window), now)
	if err == nil {
		err = tx.QueryRow(ctx, `SELECT seconds FROM muster.restore_window`).Scan(&seconds)
	}
	if err != nil {
		return false, err
	}
	before := now.Add(-time.Duration(seconds) * time.Second)
	const most = 3 * sweepRows // a row has three parts
	var count int
	err = tx.QueryRow(ctx, finalize(`at <= $1 ORDER BY at, serial LIMIT $2`), pgx.QueryExecModeCacheDescribe, before, most).Scan(&count)
	if err != nil || count == most {
		return true, err
	}
	_, err = tx.Exec(ctx, `DELETE FROM muster.owners WHERE ended_at <= $1`, before)
	return false, err
}

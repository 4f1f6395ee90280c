package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// undelete undoes the next deletions of a recovery, except those from archives whose owners the cluster does not have.
// Retention then starts over, with the cluster's own periods.
func undelete(ctx context.Context, tx pgx.Tx, r *recovery) error {
	var (
		at               time.Time
		number           uint64
		part             string
		id               []byte
		name             *string
		times            []time.Time
		numbers          []uint64
		parts, ownerJIDs []string
		ids              [][]byte
	)
	rows, _ := tx.Query(ctx, `SELECT at, serial, sent_at, number, part, owner,
			CASE part WHEN 'record' THEN '' ELSE (SELECT jid FROM muster.owners WHERE id = owner AND ended_at IS NULL LIMIT 1) END
		FROM muster.deletions WHERE (at, serial) > ($1, $2) ORDER BY at, serial LIMIT $3`, pgx.QueryExecModeCacheDescribe, r.afterAt, r.afterSerial, sweepRows)
	found, err := pgx.ForEachRow(rows, []any{&r.afterAt, &r.afterSerial, &at, &number, &part, &id, &name}, func() error {
		if name != nil {
			times, numbers, parts, ids, ownerJIDs = append(times, at), append(numbers, number), append(parts, part), append(ids, id), append(ownerJIDs, *name)
		}
		return nil
	})
	if found.RowsAffected() < sweepRows {
		r.stage = reexporting
	}
	if err != nil || len(times) == 0 {
		return err
	}
	// The statistics still show the rows as absent, and a nested loop over the arrays would take quadratic time.
	if _, err := tx.Exec(ctx, `SET LOCAL enable_nestloop = off`); err != nil {
		return err
	}
	if err := reinsert(ctx, tx, times, numbers); err != nil {
		return err
	}
	const listed = ` unnest($1::timestamptz[], $2::bigint[], $3::text[], $4::bytea[], $5::text[]) x(at, number, part, id, jid)
		WHERE m.sent_at = ANY($1) AND m.sent_at = x.at AND m.number = x.number AND x.part = `
	const archive = `UPDATE muster.messages m SET {archived} = true, {side}_owner = x.id, {renamed} = nullif(x.jid, {side}) FROM` + listed + `'{side}'`
	for _, sql := range []string{senderSide.sql(archive), recipientSide.sql(archive),
		`UPDATE muster.messages m SET recorded = true FROM` + listed + `'record'`, `DELETE FROM muster.deletions m USING` + listed + `m.part`} {
		_, err := tx.Exec(ctx, sql, pgx.QueryExecModeCacheDescribe, times, numbers, parts, ids, ownerJIDs)
		if err != nil {
			return err
		}
	}
	return nil
}

// reinsert moves rows from muster.deleted_messages back, under their owners' present JIDs, and indexes their text.
func reinsert(ctx context.Context, tx pgx.Tx, times []time.Time, numbers []uint64) error {
	if err := addPartitions(ctx, tx, times); err != nil {
		return err
	}
	const listed = `sent_at = ANY($1) AND (sent_at, number) IN (SELECT * FROM unnest($1::timestamptz[], $2::bigint[]))`
	for _, s := range sides {
		_, err := tx.Exec(ctx, s.sql(`UPDATE muster.deleted_messages SET {renamed} = nullif(o.jid, {side}) FROM muster.owners o
			WHERE o.id = {side}_owner AND o.jid <> {jid} AND `+listed), pgx.QueryExecModeCacheDescribe, times, numbers)
		if err != nil {
			return err
		}
	}
	found, _ := tx.Query(ctx, `WITH m AS (DELETE FROM muster.deleted_messages WHERE `+listed+` RETURNING *)
		INSERT INTO muster.messages (`+allColumns+`) SELECT `+allColumns+` FROM m ON CONFLICT DO NOTHING
		RETURNING sent_at, coalesce(folded, convert_to(lower(body), 'UTF8'))`, pgx.QueryExecModeCacheDescribe, times, numbers)
	rows, err := pgx.CollectRows(found, func(c pgx.CollectableRow) (r row, err error) {
		var text []byte
		err = c.Scan(&r.Time, &text)
		r.folded = string(text)
		return r, err
	})
	if err != nil {
		return err
	}
	return indexText(ctx, tx, rows)
}

package postgres

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
)

// inserter writes rows and their text index. It is not safe for concurrent use.
type inserter struct {
	schema   int
	buffer   []byte
	rejected func(r *row, reason error) // called for a row that is stored without its text columns
}

// insert stores rows. The caller holds the lock on muster.export.
func (w *inserter) insert(ctx context.Context, tx pgx.Tx, rows []row) error {
	rows, err := mergePreserved(ctx, tx, rows)
	if err != nil || len(rows) == 0 {
		return err
	}
	times := make([]time.Time, len(rows))
	for i := range rows {
		rows[i].prepare()
		times[i] = rows[i].Time
	}
	if err := addPartitions(ctx, tx, times); err != nil {
		return err
	}
	if err := w.copyHalving(ctx, tx, rows); err != nil {
		return err
	}
	if err := storeTags(ctx, tx, rows); err != nil {
		return err
	}
	return indexText(ctx, tx, rows)
}

// copyHalving finds the rows that PostgreSQL rejects, and stores each of them as raw bytes only.
func (w *inserter) copyHalving(ctx context.Context, tx pgx.Tx, rows []row) error {
	err := pgx.BeginFunc(ctx, tx, func(savepoint pgx.Tx) error {
		w.buffer = append(w.buffer[:0], copyHeader...)
		for i := range rows {
			w.buffer = rows[i].appendCopy(w.buffer, w.schema)
		}
		w.buffer = append(w.buffer, copyTrailer...)
		_, err := savepoint.Conn().PgConn().CopyFrom(ctx, bytes.NewReader(w.buffer), copyMessages(w.schema))
		return err
	})
	switch {
	case !rejectsData(err), len(rows) == 1 && rows[0].rawOnly:
		return err
	case len(rows) == 1:
		rows[0].rawOnly = true
		if err := w.copyHalving(ctx, tx, rows); err != nil {
			return err
		}
		w.rejected(&rows[0], err)
		return nil
	}
	if err := w.copyHalving(ctx, tx, rows[:len(rows)/2]); err != nil {
		return err
	}
	return w.copyHalving(ctx, tx, rows[len(rows)/2:])
}

// isCopy reports whether a record was copied from the message archive for a legal hold, or from a superseded row.
func isCopy(r row) bool { return r.Archive != 0 && r.Archive != r.Number }

// mergePreserved returns the rows that are new. A copy instead marks the row that its message has, in the database or earlier in rows.
func mergePreserved(ctx context.Context, tx pgx.Tx, rows []row) ([]row, error) {
	if !slices.ContainsFunc(rows, isCopy) {
		return rows, nil
	}
	type message struct { // numbers repeat after a rollback, so they need the time
		micros int64
		number uint64
	}
	var (
		archives []uint64
		times    []time.Time
		earlier  = map[message]*row{}
		merged   = map[message]bool{}
	)
	for i, r := range rows {
		source := message{r.Time.UnixMicro(), r.Archive}
		original := earlier[source]
		switch earlier[message{source.micros, r.Number}] = &rows[i]; {
		case !isCopy(r):
		case original != nil:
			original.recorded, original.Preserved, merged[source] = true, original.Preserved || !original.recorded, true
		default:
			archives, times = append(archives, r.Archive), append(times, r.Time)
		}
	}
	found, _ := tx.Query(ctx, `UPDATE muster.messages m SET preserved = preserved OR NOT recorded, recorded = true
		FROM unnest($1::bigint[], $2::timestamptz[]) c(archive, at)
		WHERE m.sent_at = c.at AND coalesce(nullif(m.archive, 0), m.number) = c.archive RETURNING c.at, c.archive`, archives, times)
	var at compliance.Position
	_, err := pgx.ForEachRow(found, []any{&at.Time, &at.Number}, func() error {
		merged[message{at.Time.UnixMicro(), at.Number}] = true
		return nil
	})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(rows, func(r row) bool { return isCopy(r) && merged[message{r.Time.UnixMicro(), r.Archive}] }), nil
}

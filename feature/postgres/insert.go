package postgres

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

// inserter writes rows and their text index. It is not safe for concurrent use.
type inserter struct {
	buffer   []byte
	rejected func(r *row, reason error) // called for a row that is stored without its text columns
}

// insert stores rows. The caller holds the lock on muster.export.
func (w *inserter) insert(ctx context.Context, tx pgx.Tx, rows []row) error {
	rows, err := mergePreserved(ctx, tx, rows)
	if err != nil || len(rows) == 0 {
		return err
	}
	var months []time.Time
	for i := range rows {
		rows[i].prepare()
		if month := monthOf(rows[i].Time); !slices.Contains(months, month) {
			months = append(months, month)
		}
	}
	for _, month := range months {
		if err := addPartition(ctx, tx, month); err != nil {
			return err
		}
	}
	if err := w.copyHalving(ctx, tx, rows); err != nil {
		return err
	}
	return indexText(ctx, tx, rows)
}

// copyHalving finds the rows that PostgreSQL rejects, and stores each of them as raw bytes only.
func (w *inserter) copyHalving(ctx context.Context, tx pgx.Tx, rows []row) error {
	err := pgx.BeginFunc(ctx, tx, func(savepoint pgx.Tx) error {
		w.buffer = append(w.buffer[:0], copyHeader...)
		for i := range rows {
			w.buffer = rows[i].appendCopy(w.buffer)
		}
		w.buffer = append(w.buffer, copyTrailer...)
		_, err := savepoint.Conn().PgConn().CopyFrom(ctx, bytes.NewReader(w.buffer), copyMessages)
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

// mergePreserved returns the rows that are new. A record that a legal hold copied from the message archive instead marks the
// row that its message has, in the database or earlier in rows.
func mergePreserved(ctx context.Context, tx pgx.Tx, rows []row) ([]row, error) {
	isCopy := func(r row) bool { return r.Archive != 0 && r.Archive != r.Number }
	if !slices.ContainsFunc(rows, isCopy) {
		return rows, nil
	}
	var (
		archives []uint64
		times    []time.Time
		byNumber = map[uint64]*row{}
		merged   = map[uint64]bool{}
	)
	for i, r := range rows {
		original := byNumber[r.Archive]
		switch byNumber[r.Number] = &rows[i]; {
		case !isCopy(r):
		case original != nil:
			original.recorded, original.Preserved, merged[r.Archive] = true, original.Preserved || !original.recorded, true
		default:
			archives, times = append(archives, r.Archive), append(times, r.Time)
		}
	}
	found, _ := tx.Query(ctx, `UPDATE muster.messages m SET preserved = preserved OR NOT recorded, recorded = true
		FROM unnest($1::bigint[], $2::timestamptz[]) c(archive, at) WHERE m.sent_at = c.at AND m.archive = c.archive RETURNING m.archive`, archives, times)
	var n uint64
	if _, err := pgx.ForEachRow(found, []any{&n}, func() error { merged[n] = true; return nil }); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(rows, func(r row) bool { return isCopy(r) && merged[r.Archive] }), nil
}

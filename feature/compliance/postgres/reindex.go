package postgres

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
	"muster/internal/process/pause"
)

// The release of cluster version 5 extracted less text for searches. The exporter repeats the extraction for that
// release's rows, newest first. During a rolling upgrade the two may take turns, so the range can grow again.

const (
	reindexRows  = 2000                   // examined in one transaction
	reindexPause = 100 * time.Millisecond // between two, so that searches and reports get their turn
)

// staleText is the row of muster.reindex.
type staleText struct {
	next   uint64
	since  time.Time // zero: no row is left
	before compliance.Position
}

// readStaleText also returns progress.next as of the same moment.
func readStaleText(ctx context.Context, q querier) (s staleText, exported uint64, err error) {
	var since, before *time.Time
	err = q.QueryRow(ctx, `SELECT r.next_number, since, before_at, before_number, e.next_number FROM muster.reindex r, muster.export e`).
		Scan(&s.next, &since, &before, &s.before.Number, &exported)
	if errors.Is(err, pgx.ErrNoRows) || lacksSchema(err) {
		return s, 0, errUninitialized
	}
	if since != nil && before != nil {
		s.since, s.before.Time = since.UTC(), before.UTC()
	}
	return s, exported, err
}

// cover adds the rows that an earlier release has written, if the export has reached another number than this release left it at.
func (s *staleText) cover(ctx context.Context, tx pgx.Tx, exported uint64) error {
	if s.next == exported {
		return nil
	}
	var (
		since, last *time.Time
		args        arguments
	)
	sql := `SELECT min(sent_at), max(sent_at) FROM muster.messages`
	if s.next > 0 && s.next < exported { // else that release began the database, or has gone back
		sql += ` WHERE number >= ` + args.add(s.next)
	}
	if err := tx.QueryRow(ctx, sql, args...).Scan(&since, &last); err != nil || since == nil {
		return err
	}
	if s.since.IsZero() || since.Before(s.since) {
		s.since = since.UTC()
	}
	if !last.Before(s.before.Time) {
		s.before = compliance.Position{Time: last.UTC(), Number: math.MaxInt64}
	}
	return nil
}

func (s *staleText) save(ctx context.Context, tx pgx.Tx) error {
	_, err := tx.Exec(ctx, `UPDATE muster.reindex SET next_number = $1, since = $2, before_at = $3, before_number = $4`,
		s.next, orNull(s.since), orNull(s.before.Time), s.before.Number)
	return err
}

func orNull(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// reindex does the next step, if the last transaction found rows left.
func (e *exporter) reindex(ctx context.Context) (more bool, err error) {
	if !e.reindexing {
		return false, nil
	}
	err = e.write(ctx, func(ctx context.Context, tx pgx.Tx, p *progress) error { return p.stale.step(ctx, tx) })
	switch {
	case err != nil:
		return false, err
	case !e.reindexing:
		e.logger.Info("postgresql_reindex_finished")
		return false, nil
	}
	return true, pause.For(ctx, reindexPause)
}

// step corrects the text and the text index of the next rows.
func (s *staleText) step(ctx context.Context, tx pgx.Tx) error {
	if s.since.IsZero() {
		return nil
	}
	rows, _ := tx.Query(ctx, `SELECT sent_at, number, stanza, files, coalesce(folded, convert_to(lower(body), 'UTF8')) FROM muster.messages
		WHERE sent_at BETWEEN $1 AND $2 AND (sent_at, number) < ($2, $3)`+inOrder(true, reindexRows),
		pgx.QueryExecModeCacheDescribe, s.since, s.before.Time, s.before.Number)
	defer rows.Close()
	var (
		changed        []row
		times          []time.Time
		numbers        []uint64
		texts          [][]byte
		examined, size int
	)
	for ; size < batchBytes && rows.Next(); examined++ {
		var (
			r      row
			links  *files
			stored []byte
		)
		if err := rows.Scan(&r.Time, &r.Number, &r.XML, &links, &stored); err != nil {
			return err
		}
		if s.before = r.Position(); links != nil {
			links.restore(&r.Record)
		}
		if r.folded = r.SearchText(); r.folded != string(stored) {
			changed, size = append(changed, r), size+len(r.XML)
			times, numbers, texts = append(times, r.Time), append(numbers, r.Number), append(texts, []byte(r.folded))
		}
	}
	if rows.Close(); examined < reindexRows && size < batchBytes {
		s.since, s.before = time.Time{}, compliance.Position{}
	}
	if rows.Err() != nil || len(changed) == 0 {
		return rows.Err()
	}
	_, err := tx.Exec(ctx, `UPDATE muster.messages m SET folded = x.text FROM unnest($1::timestamptz[], $2::bigint[], $3::bytea[]) x(at, number, text)
		WHERE m.sent_at BETWEEN $4 AND $5 AND m.sent_at = x.at AND m.number = x.number`,
		pgx.QueryExecModeCacheDescribe, times, numbers, texts, times[len(times)-1], times[0])
	if err != nil {
		return err
	}
	return indexText(ctx, tx, changed)
}

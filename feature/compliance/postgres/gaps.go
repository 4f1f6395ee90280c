package postgres

import (
	"context"
	_ "embed"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
)

//go:embed gaps.sql
var gapsSQL string

func createGapTables(ctx context.Context, conn *pgx.Conn) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock($1)`, migrationLock); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, gapsSQL)
		return err
	})
}

// readGaps returns the gaps that the database knows of.
func readGaps(ctx context.Context, conn *pgx.Conn, p *progress) (all []compliance.Gap, err error) {
	stale, exported, err := readStaleText(ctx, conn)
	if errors.Is(err, errUninitialized) { // only an earlier release has written
		exported, err = p.next, nil
	} else if err == nil {
		all, err = readRollbacks(ctx, conn)
	}
	switch {
	case err != nil:
		return nil, err
	case stale.next != exported: // that release is exporting
		all = append(all, compliance.Gap{Kind: compliance.TextUnindexed, End: p.latest.UTC()})
	case !stale.since.IsZero():
		all = append(all, compliance.Gap{Kind: compliance.TextUnindexed, Start: stale.since, End: stale.before.Time})
	}
	if p.lostBelow == 0 {
		return all, nil
	}
	lost, err := lostRange(ctx, conn, p)
	return append(all, lost), err
}

// noteRollback stores the gap from the last message below a number until now.
func noteRollback(ctx context.Context, tx pgx.Tx, p *progress, from uint64) error {
	_, err := tx.Exec(ctx, `INSERT INTO muster.rollbacks VALUES (
		(SELECT sent_at FROM muster.messages WHERE number < $1 AND NOT superseded AND NOT preserved ORDER BY number DESC LIMIT 1), $2)
		ON CONFLICT (until) DO UPDATE SET since = NULL`, from, latest(time.Now(), p.latest))
	return err
}

func readRollbacks(ctx context.Context, conn *pgx.Conn) ([]compliance.Gap, error) {
	rows, _ := conn.Query(ctx, `SELECT since, until FROM muster.rollbacks ORDER BY until`)
	return pgx.CollectRows(rows, func(r pgx.CollectableRow) (compliance.Gap, error) {
		var since *time.Time
		gap := compliance.Gap{Kind: compliance.RolledBack}
		err := r.Scan(&since, &gap.End)
		if gap.End = gap.End.UTC(); since != nil {
			gap.Start = since.UTC()
		}
		return gap, err
	})
}

// copyRollbacks stores their gaps in the cluster too, which then reports them without the database.
func (e *exporter) copyRollbacks(ctx context.Context, tx pgx.Tx) error {
	all, err := readRollbacks(ctx, tx.Conn())
	stored := compliance.Gaps(e.control, compliance.RolledBack)
	for _, gap := range all {
		covers := func(g compliance.Gap) bool { return !g.Start.After(gap.Start) && !g.End.Before(gap.End) }
		if err == nil && !slices.ContainsFunc(stored, covers) {
			err = e.proposeControl(ctx, compliance.GapEntry(gap))
		}
	}
	return err
}

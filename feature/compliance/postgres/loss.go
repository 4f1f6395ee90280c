package postgres

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
)

// storeLoss stores the gap between the database's last message and the first that the nodes still have from a number on.
func (f *Feature) storeLoss(ctx context.Context, tx pgx.Tx, p *progress, below uint64) error {
	gap := compliance.Gap{Kind: compliance.AcceptedLoss, End: time.Now()}
	if oldest, ok := oldestUnexported(f.messages, below); ok {
		gap.End = oldest
	}
	if p.lostBelow == 0 || len(compliance.Gaps(f.control, gap.Kind)) > 0 { // else an earlier loss has no stored gap
		err := tx.QueryRow(ctx, `SELECT sent_at FROM muster.messages WHERE number < $1 AND NOT superseded ORDER BY number DESC LIMIT 1`, p.next).Scan(&gap.Start)
		if err != nil && !errors.Is(err, pgx.ErrNoRows) {
			return err
		}
	}
	return f.change(ctx, compliance.GapEntry(gap))
}

// lostRange returns what the database itself knows of accepted losses: they precede its first message from lostBelow on.
func lostRange(ctx context.Context, q querier, p *progress) (compliance.Gap, error) {
	gap := compliance.Gap{Kind: compliance.AcceptedLoss}
	err := q.QueryRow(ctx, `SELECT sent_at FROM muster.messages WHERE number >= $1 AND NOT superseded AND NOT preserved ORDER BY number LIMIT 1`, p.lostBelow).Scan(&gap.End)
	if errors.Is(err, pgx.ErrNoRows) {
		return gap, nil
	}
	return gap, err
}

package postgres

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
)

// After a takeover, the database still shows the renames and deletions that the cluster has gone back on. A recovery
// undoes them in steps, each of which commits with its progress. The adoption stays open until it has ended, so the
// nodes neither delete nor offload anything meanwhile.

// stage is a part of a recovery. The values are stored.
type stage int

const (
	recovered   stage = iota
	refiling          // see refile; nothing else is written meanwhile
	undeleting        // see undelete
	reexporting       // see reexport
)

// recovery is the row of muster.recovery.
type recovery struct {
	stage               stage
	since, afterAt      time.Time
	afterSerial         int64
	diverged, next, end uint64
}

// read reports whether the row exists.
func (r *recovery) read(ctx context.Context, q querier) (bool, error) {
	err := q.QueryRow(ctx, `SELECT stage, since, after_at, after_serial, diverged, next_number, end_number FROM muster.recovery`).
		Scan(&r.stage, &r.since, &r.afterAt, &r.afterSerial, &r.diverged, &r.next, &r.end)
	if errors.Is(err, pgx.ErrNoRows) {
		return false, nil
	}
	return err == nil, err
}

func (r *recovery) save(ctx context.Context, tx pgx.Tx) error {
	_, err := tx.Exec(ctx, `UPDATE muster.recovery SET stage = $1, since = $2, after_at = $3, after_serial = $4, diverged = $5, next_number = $6, end_number = $7`,
		r.stage, r.since, r.afterAt, r.afterSerial, r.diverged, r.next, r.end)
	return err
}

// beginRecovery is the last part of a takeover. It absorbs a recovery that is unfinished.
func (e *exporter) beginRecovery(ctx context.Context, tx pgx.Tx, p *progress, d divergence) (err error) {
	if p.version < ownerSchema {
		return nil
	}
	if p.identified {
		err = e.planRefiling(ctx, tx, p, d)
	} else {
		err = e.assignOwners(ctx, tx, p)
	}
	r := recovery{stage: refiling, since: d.taken, diverged: d.number, end: p.next}
	if err == nil && d.rollback { // its time is unknown
		err = tx.QueryRow(ctx, `SELECT coalesce((SELECT sent_at FROM muster.messages WHERE number < $1 AND `+inSequence+` ORDER BY number DESC LIMIT 1), 'epoch')`, d.number).Scan(&r.since)
	}
	if open := p.recovery; open.stage != recovered {
		if r.diverged = min(r.diverged, open.diverged); open.since.Before(r.since) {
			r.since = open.since
		}
	}
	r.afterAt = r.since
	p.recovery = r
	return err
}

// recoverNext does a step of the stages that run beside the export.
func (e *exporter) recoverNext(ctx context.Context, tx pgx.Tx, p *progress) (more bool, err error) {
	r := &p.recovery
	switch {
	case r.stage == undeleting:
		return true, undelete(ctx, tx, r)
	case r.next < r.end:
		return e.reexport(ctx, tx, p)
	}
	if err := errors.Join(e.storeRemovedGap(ctx, tx, r), e.raiseFloor(ctx, tx, r.diverged, r.end)); err != nil {
		return false, err
	}
	r.stage = recovered
	e.logger.Info("postgresql_recovery_finished")
	return true, nil
}

// storeRemovedGap reports the records that neither the nodes nor the database could bring back, because the backup is
// older than the restore window.
func (e *exporter) storeRemovedGap(ctx context.Context, tx pgx.Tx, r *recovery) error {
	var newest *time.Time
	err := tx.QueryRow(ctx, `SELECT max(newest) FROM muster.expiries WHERE removed >= $1 AND (lowest < $2 OR $3)`,
		r.since, compliance.ExportCursor(e.messages).Dropped, r.diverged == 0).Scan(&newest)
	if err != nil || newest == nil {
		return err
	}
	return e.proposeControl(ctx, compliance.GapEntry(compliance.Gap{Kind: compliance.RecordsExpired, End: *newest}))
}

// unrecoveredGap returns the range of the records that expired after the backup, until a recovery has brought them back.
func (f *Feature) unrecoveredGap(ctx context.Context, q querier, p *progress) ([]compliance.Gap, error) {
	since := p.recovery.since
	if p.identified && p.owner.id != identityOf(f.control).id {
		since = divergenceOf(f.control, f.messages, p).taken
	} else if p.recovery.stage == recovered {
		return nil, nil
	}
	var newest *time.Time
	if err := q.QueryRow(ctx, `SELECT max(newest) FROM muster.expiries WHERE at >= $1`, since).Scan(&newest); err != nil || newest == nil {
		return nil, err
	}
	return []compliance.Gap{{Kind: compliance.RecordsExpired, End: newest.UTC()}}, nil
}

// describeRecovery returns the progress for the status; "" if there is no recovery.
func (f *Feature) describeRecovery(r recovery) string {
	switch r.stage {
	case recovered:
		return ""
	case refiling:
		return textRefiling.Text()
	case undeleting:
		return textUndeleting.Text(r.afterAt.UTC().Format(time.DateTime))
	}
	at, ok := oldestUnexported(f.messages, r.next)
	if !ok {
		at = time.Now()
	}
	return textReexporting.Text(at.UTC().Format(time.DateTime))
}

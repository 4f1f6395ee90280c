package postgres

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/process/pause"
	"muster/log"
	"muster/router"
)

const (
	target = "postgresql" // of the replicated cursor

	exportEvery  = 500 * time.Millisecond // messages gather this long into one transaction
	checkEvery   = 5 * time.Second        // an idle exporter still notices a database that was restored
	proposeLimit = 10 * time.Second
)

// exporter copies the message log to PostgreSQL and maintains the database. One node runs it. During a partition two may:
// they take turns at the lock on muster.export, and each continues where the row says.
type exporter struct {
	*Feature
	inserter inserter

	drained    uint64    // index of the message log up to which nothing is left to export
	checked    time.Time // of the last transaction
	maintained time.Time // when maintenance last had nothing left to do
	roomsIndex uint64    // of the control log when the rooms were last copied

	viewsProblem string // that was logged last

	holdsSynced time.Time

	recovering recovery // as of the last transaction
	caughtUp   uint64   // see catchUp
	reindexing bool     // the last transaction left rows to reindex
}

func (f *Feature) newExporter() *exporter {
	return &exporter{Feature: f, inserter: inserter{rejected: func(r *row, reason error) {
		f.counts.rawOnly.Add(1)
		f.logger.Warn("postgresql_text_rejected", "number", r.Number, "error", describe(reason))
	}}}
}

const jobName = "postgresql-export"

// exporting returns the job. After a failure it waits for the outside system's backoff.
func (f *Feature) exporting() router.Job {
	var e *exporter
	return router.Job{Name: jobName, Every: exportEvery, MaxRetry: exportEvery, Enabled: f.configured, Event: "postgresql_export_failed", OwnAlarm: true,
		Begin: func() func() {
			e = f.newExporter()
			return nil
		},
		Step: func(ctx context.Context) (bool, error) {
			if f.jobs.Status(jobName).Failure() != nil && f.client.system.Wait(ctx) != nil {
				return false, ctx.Err()
			}
			return e.round(ctx)
		}}
}

// round does a bounded part of each task. more says that the next round should follow at once.
func (e *exporter) round(ctx context.Context) (more bool, err error) {
	if err := e.announce(ctx); err != nil || !e.configured() {
		*e = *e.newExporter()
		return false, err
	}
	if restore.Pending(e.control) {
		return false, errUnconfirmed
	}
	if index := e.messages.Index(); index != e.drained || time.Since(e.checked) >= checkEvery {
		if more, err = e.exportBatch(ctx); err != nil {
			e.checked = time.Time{}
			return false, err
		}
		if e.checked = time.Now(); !more {
			e.drained = index
		}
	}
	backlog, err := e.offload(ctx)
	if err == nil && !more {
		var moreToIndex bool
		moreToIndex, err = e.reindex(ctx)
		backlog = backlog || moreToIndex
	}
	if err != nil || more || time.Since(e.maintained) < checkEvery {
		return more || backlog, err
	}
	if more, err = e.maintain(ctx); !more {
		e.maintained = time.Now()
	}
	if err == nil && !more {
		err = e.client.do(ctx, writeLane, e.updateViews)
	}
	return more || backlog, err
}

var errUnconfirmed = unusable(textUnconfirmed.Text())

// announce tells retention whether there is an exporter to wait for, even before the database has been reached.
func (e *exporter) announce(ctx context.Context) error {
	switch current := compliance.ExportCursor(e.messages).Target; {
	case e.configured() && current != target:
		return e.propose(ctx, compliance.CursorEntry(target, 0), message.MoveEntry(0, 0))
	case !e.configured() && current == target:
		return e.propose(ctx, compliance.CursorEntry("", 0))
	}
	return nil
}

func (e *exporter) propose(ctx context.Context, entries ...*log.Entry) error {
	ctx, cancel := context.WithTimeout(ctx, proposeLimit)
	defer cancel()
	results, err := e.log.Propose(ctx, entries...)
	for _, r := range results {
		err = errors.Join(err, r.Err)
	}
	return err
}

// write runs work in a transaction that holds the lock on this cluster's muster.export, and saves the progress.
// It sets up a database that is empty, and takes over that of the cluster's predecessor.
func (e *exporter) write(ctx context.Context, work func(ctx context.Context, tx pgx.Tx, p *progress) error) error {
	for {
		if err := e.writeOnce(ctx, work); err != nil || e.recovering.stage != refiling {
			return err
		}
	}
}

// writeOnce does a step of refiling instead of the work, unless that step is the last.
func (e *exporter) writeOnce(ctx context.Context, work func(ctx context.Context, tx pgx.Tx, p *progress) error) error {
	self, schema := identityOf(e.control), e.schema()
	var (
		behind   bool
		exported uint64
	)
	err := e.client.do(ctx, writeLane, func(ctx context.Context, conn *pgx.Conn) error {
		attempt := func() error {
			err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
				p, err := readProgress(ctx, tx, true)
				if err != nil {
					return err
				}
				if err := p.checkWriter(self); err != nil {
					return err
				}
				if p.version < schema {
					return errUninitialized
				}
				exported = p.next
				return e.transact(ctx, tx, p, self, work)
			})
			if behind = errors.Is(err, errBehind); behind {
				return nil
			}
			return err
		}
		if err := attempt(); !errors.Is(err, errUninitialized) {
			return err
		}
		if err := initialize(ctx, conn, self, schema); err != nil {
			return err
		}
		if err := e.updateViews(ctx, conn); err != nil {
			return err
		}
		e.roomsIndex = 0
		return attempt()
	})
	if err != nil || !behind {
		return err
	}
	if err := e.catchUp(ctx, exported); err != nil { // without the lock, which a partitioned node must not hold on to
		return err
	}
	return e.writeOnce(ctx, work)
}

// transact is the part of write that has the lock.
func (e *exporter) transact(ctx context.Context, tx pgx.Tx, p *progress, self identity, work func(context.Context, pgx.Tx, *progress) error) error {
	stale, _, err := readStaleText(ctx, tx)
	if p.stale = stale; err != nil {
		return err
	}
	if err := p.stale.cover(ctx, tx, p.next); err != nil {
		return err
	}
	before := p.recovery
	e.inserter.schema = p.version
	if err = e.reconcile(ctx, tx, p, self); err == nil {
		err = e.assignOwners(ctx, tx, p)
	}
	if err == nil && p.recovery.stage == refiling {
		err = e.refile(ctx, tx, p)
	}
	if err == nil && p.recovery.stage != refiling {
		err = work(ctx, tx, p)
	}
	if err == nil && p.recovery != before {
		err = p.recovery.save(ctx, tx)
	}
	if err != nil {
		return err
	}
	e.recovering = p.recovery
	e.recovery.Store(&p.recovery)
	if p.stale.next, e.reindexing = p.next, !p.stale.since.IsZero(); p.stale != stale {
		if err := p.stale.save(ctx, tx); err != nil {
			return err
		}
	}
	return p.save(ctx, tx)
}

func initialize(ctx context.Context, conn *pgx.Conn, self identity, schema int) error {
	err := migrate(ctx, conn, schema, func(tx pgx.Tx) error {
		p, err := readProgress(ctx, tx, false)
		if errors.Is(err, errUninitialized) {
			return nil // it has no owner
		} else if err != nil {
			return err
		}
		return p.checkWriter(self)
	})
	if err == nil {
		err = createGapTables(ctx, conn)
	}
	if err != nil {
		return err
	}
	return createProgress(ctx, conn, self)
}

// reconcile corrects the progress if the database was emptied, or the cluster has gone back in time.
func (e *exporter) reconcile(ctx context.Context, tx pgx.Tx, p *progress, self identity) error {
	if p.emptied {
		p.emptied, p.lostBelow, p.policy, e.roomsIndex = false, 0, "", 0
		if err := tx.QueryRow(ctx, `SELECT least($1, `+afterLastRow+`)`, p.next).Scan(&p.next); err != nil {
			return err
		}
	}
	if p.owner.id == self.id {
		if rolledBack, err := e.rolledBack(ctx, tx, p); err != nil || !rolledBack {
			return err
		}
	}
	return e.takeOver(ctx, tx, p, self)
}

// exportBatch exports the next batch and moves the replicated cursor.
func (e *exporter) exportBatch(ctx context.Context) (more bool, err error) {
	var (
		b              batch
		cursor         compliance.Cursor
		lost, outdated bool
	)
	err = e.write(ctx, func(ctx context.Context, tx pgx.Tx, p *progress) error {
		view, release, err := fsm.Consistent(e.messages)
		if err != nil {
			return err
		}
		cursor, b = compliance.ExportCursor(view), batch{next: p.next}
		if lost = p.checkComplete(removedBelow(view)) != nil; !lost && p.next >= cursor.Next {
			b = readBatch(view, p.next, p.nextEdit)
		}
		if err := release(); err != nil {
			return err
		}
		if p.identified {
			if current, err := e.identify(ctx, &b); err != nil {
				return err
			} else if !current {
				b, outdated = batch{next: p.next}, true
			}
		}
		return e.store(ctx, tx, p, &b)
	})
	if err != nil {
		return false, err
	}
	e.counts.exported.Add(uint64(len(b.rows)))
	switch {
	case b.next < cursor.Next:
		e.logger.Warn("postgresql_behind_cursor", "database", b.next, "cursor", cursor.Next)
		b.more, err = true, e.propose(ctx, compliance.CursorEntry("", 0), compliance.CursorEntry(target, b.next))
	case b.next > cursor.Next:
		err = e.propose(ctx, compliance.CursorEntry(target, b.next))
	}
	if lost {
		return false, errLoss
	}
	if outdated && err == nil {
		return true, pause.For(ctx, user.ReleaseLagRetry)
	}
	return b.more, err
}

func (e *exporter) store(ctx context.Context, tx pgx.Tx, p *progress, b *batch) error {
	if len(b.edits) > 0 || time.Since(e.holdsSynced) >= 2*checkEvery { // maintenance does not run during a backfill
		guard, err := e.guard(ctx, tx)
		if err == nil {
			err = applyEdits(ctx, tx, e.newDeleter(p, guard), b.edits)
		}
		if err != nil {
			return err
		}
	}
	if err := storeOwners(ctx, tx, b.owners); err != nil {
		return err
	}
	if !p.identified {
		if err := noteHandovers(ctx, tx, e.control, b); err != nil {
			return err
		}
	}
	if len(b.edits) > 0 {
		p.nextEdit = b.edits[len(b.edits)-1].Number + 1
	}
	if p.next = b.next; len(b.rows) == 0 {
		return nil
	}
	var keys []string
	for i := range b.rows {
		if r := &b.rows[i]; r.Key != "" {
			keys = append(keys, r.Key)
		}
		if at := b.rows[i].Time; at.After(p.latest) {
			p.latest = at
		}
	}
	if b.rows[0].Number < p.twinsBelow {
		if err := deleteTwins(ctx, tx, b.rows); err != nil {
			return err
		}
	}
	if err := e.inserter.insert(ctx, tx, b.rows); err != nil {
		return err
	}
	return settle(ctx, tx, keys)
}

package postgres

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/log"
)

// sweepRows bounds one step of maintenance, during which the export waits.
const sweepRows = 5000

// maintain does one step of each task that follows the export. more says that one has work left.
func (e *exporter) maintain(ctx context.Context) (more bool, err error) {
	roomsIndex := e.control.Index()
	err = e.write(ctx, func(ctx context.Context, tx pgx.Tx, p *progress) (err error) {
		if more = false; p.checkComplete(compliance.ExportCursor(e.messages).Next) != nil {
			return nil // the next export deals with that
		}
		guard, err := e.guard(ctx, tx)
		if err != nil {
			return err
		}
		if err := e.copyRollbacks(ctx, tx); err != nil {
			return err
		}
		if p.recovery.stage != recovered {
			roomsIndex = 0
			more, err = e.recoverNext(ctx, tx, p)
			return err
		}
		if more, err = e.secureHolds(ctx, tx, p, guard.Held()); err != nil || more {
			return err
		}
		if more, err = e.adoptNext(ctx, tx, p); err != nil || more {
			return err
		}
		if roomsIndex != e.roomsIndex {
			if more, err = copyRooms(ctx, tx, e.control); err != nil || more {
				return err
			}
		}
		if more, err = e.expire(ctx, tx, p, guard); err != nil || !p.identified {
			return err
		}
		left, err := removeDeleted(ctx, tx, guard.Now(), e.restoreWindow(e.control))
		more = more || left
		return err
	})
	if err != nil || more {
		return more, err
	}
	e.roomsIndex = roomsIndex
	return false, e.expirePending(ctx)
}

// expire applies archive.max_age and the compliance retention periods. For each period it visits a row once, when the row
// reaches that age. After a change of the policy it starts over, but only once it has caught up, so that it always gets there.
func (e *exporter) expire(ctx context.Context, tx pgx.Tx, p *progress, guard *compliance.Guard) (more bool, err error) {
	if guard.Suspended(compliance.Recorded, compliance.Age) != compliance.Deletable {
		return false, nil
	}
	now := guard.Now()
	s := sweep{tx: tx, guard: guard, commit: e.change, newDeleter: func() *deleter { return e.newDeleter(p, guard) }}
	if s.exported, _ = oldestUnexported(e.messages, p.next); s.exported.IsZero() {
		s.exported = p.latest
	}
	if cutoff, expires := guard.Cutoff(); expires {
		if err := s.step(ctx, "archive", cutoff); err != nil {
			return false, err
		}
	}
	compliance.Each(e.messages, compliance.JournalOf(e.messages).Limit(), func(r *compliance.Record) bool { // as on the nodes, none expires before it is journaled
		if !r.Time.After(s.exported) {
			s.exported = r.Time.Add(-time.Microsecond)
		}
		return false
	})
	for _, period := range guard.Periods() {
		if err := s.step(ctx, period.String(), now.Add(-period)); err != nil {
			return false, err
		}
	}
	if s.more {
		return true, nil
	}
	if hash := policyHash(e.control, time.Now()); hash != p.policy {
		p.policy = hash
		tag, err := tx.Exec(ctx, `DELETE FROM muster.swept`)
		return tag.RowsAffected() > 0, err
	}
	if !s.visited {
		return false, nil
	}
	return false, dropEmptyPartitions(ctx, tx, now)
}

// policyHash changes whenever a record may expire earlier than before, except for a released hold.
func policyHash(control fsm.Reader, now time.Time) string {
	h := sha256.New()
	for _, l := range compliance.Limits(control, now) {
		if r, isRule := l.Rule(0); isRule || l.Name == compliance.Retention.Name() {
			fmt.Fprint(h, l.Name, l.Wanted, l.Applied, compliance.Members(control, r.Name))
		}
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:16])
}

// sweep is one step of expire.
type sweep struct {
	tx         pgx.Tx
	guard      *compliance.Guard
	newDeleter func() *deleter
	commit     func(context.Context, ...*log.Entry) error // to the control log
	exported   time.Time                                  // older messages are all in the database

	visited, more bool
}

// noteExpiry stores a gap for records that are about to expire, oldest first, unless searches report it anyway.
func (s *sweep) noteExpiry(ctx context.Context, times []time.Time) error {
	if len(times) == 0 {
		return nil
	}
	if gap := s.guard.UnusualExpiry(times[len(times)-1]); gap != nil {
		return s.commit(ctx, gap)
	}
	return nil
}

// step visits the next rows up to a time.
func (s *sweep) step(ctx context.Context, rule string, until time.Time) error {
	from := compliance.Position{Time: time.Unix(0, 0)}
	err := s.tx.QueryRow(ctx, `SELECT sent_at, number FROM muster.swept WHERE rule = $1`, rule).Scan(&from.Time, &from.Number)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return err
	}
	if until.After(s.exported) {
		until = s.exported
	}
	var (
		last    compliance.Position
		parties [3]string
		numbers []uint64 // of expired records
		times   []time.Time
	)
	batch := s.newDeleter()
	rows, _ := s.tx.Query(ctx, `SELECT sent_at, number, sender, recipient, coalesce(room, '') FROM muster.messages
		WHERE sent_at BETWEEN $1 AND $3 AND (sent_at, number) > ($1, $2) ORDER BY sent_at, number LIMIT $4`,
		pgx.QueryExecModeCacheDescribe, from.Time, from.Number, until, sweepRows)
	tag, err := pgx.ForEachRow(rows, []any{&last.Time, &last.Number, &parties[0], &parties[1], &parties[2]}, func() error {
		batch.noteRoom(parties[2])
		item := compliance.Item{Kind: compliance.Recorded, Parties: slices.DeleteFunc(slices.Clone(parties[:]), func(j string) bool { return j == "" }), Time: last.Time}
		if s.guard.Keeps(item, compliance.Age) == compliance.Deletable {
			numbers, times = append(numbers, last.Number), append(times, last.Time)
		}
		return nil
	})
	if err != nil || tag.RowsAffected() == 0 {
		return err
	}
	s.visited, s.more = true, s.more || tag.RowsAffected() == sweepRows
	const visited = `sent_at BETWEEN $1 AND $2`
	if rule == "archive" {
		batch.unarchive(visited, from.Time, last.Time)
	} else {
		if err := s.noteExpiry(ctx, times); err != nil {
			return err
		}
		batch.unrecord(numbers, times)
	}
	batch.discard(visited, from.Time, last.Time)
	batch.Queue(`DELETE FROM muster.text_blocks b WHERE starts_at <= $2 AND last_at >= $1
		AND starts_at >= (SELECT coalesce(max(starts_at), '-infinity') FROM muster.text_blocks WHERE starts_at <= $1)
		AND NOT EXISTS (SELECT FROM muster.messages WHERE sent_at BETWEEN b.starts_at AND b.last_at OFFSET 0)`, from.Time, last.Time)
	batch.Queue(`INSERT INTO muster.swept VALUES ($1, $2, $3) ON CONFLICT (rule) DO UPDATE SET sent_at = $2, number = $3`, rule, last.Time, last.Number)
	return batch.send(ctx, s.tx)
}

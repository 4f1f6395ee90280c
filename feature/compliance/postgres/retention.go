package postgres

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/compliance/state"
	messagestate "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/log"
)

// Bounds of one step of maintenance, during which the export waits.
const (
	sweepRows  = 5000
	secureJIDs = 20
)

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
		if more, err = e.adoptNext(ctx, tx); err != nil || more {
			return err
		}
		if more, err = e.secureHolds(ctx, tx, p, guard.Held()); err != nil || more {
			return err
		}
		if roomsIndex != e.roomsIndex {
			if more, err = copyRooms(ctx, tx, e.control); err != nil || more {
				return err
			}
		}
		more, err = e.expire(ctx, tx, p, guard)
		return err
	})
	if err != nil || more {
		return more, err
	}
	e.roomsIndex = roomsIndex
	return false, e.expirePending(ctx)
}

// secureHolds makes records of the moved history of newly held JIDs. The nodes do the same for the history that they have.
func (e *exporter) secureHolds(ctx context.Context, tx pgx.Tx, p *progress, held []string) (more bool, err error) {
	released, err := tx.Exec(ctx, `DELETE FROM muster.held WHERE jid NOT IN (SELECT unnest($1::text[]))`, held)
	if err != nil {
		return false, err
	}
	rows, _ := tx.Query(ctx, `INSERT INTO muster.held (SELECT unnest($1::text[]) EXCEPT SELECT jid FROM muster.held LIMIT $2) RETURNING jid`, held, secureJIDs)
	added, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return false, err
	}
	if released.RowsAffected() > 0 {
		p.policy = ""
	}
	moved, _ := messagestate.Moved(e.messages)
	moved.Number = max(moved.Number, messagestate.Floor(e.messages))
	var batch pgx.Batch
	for _, j := range added {
		// A private room message has a record apart from its archived copies.
		batch.Queue(`UPDATE muster.messages m SET recorded = true, preserved = true WHERE NOT recorded AND (number < $2 OR superseded)
			AND (sender = $1 OR recipient = $1 OR archive_from = $1 OR archive_to = $1)
			AND (type <> 'private' OR NOT EXISTS (SELECT FROM muster.messages r
				WHERE r.sent_at BETWEEN m.sent_at - interval '10 s' AND m.sent_at + interval '10 s' AND r.recorded AND r.archive = 0 AND NOT r.preserved
				AND r.room = m.room AND m.sender IN (r.sender, r.room) AND m.recipient IN (r.recipient, r.room) AND r.body IS NOT DISTINCT FROM m.body))`, j, moved.Number)
	}
	return len(added) == secureJIDs, tx.SendBatch(ctx, &batch).Close()
}

// expire applies archive.max_age and the compliance retention periods. For each period it visits a row once, when the row
// reaches that age. After a change of the policy it starts over, but only once it has caught up, so that it always gets there.
func (e *exporter) expire(ctx context.Context, tx pgx.Tx, p *progress, guard *compliance.Guard) (more bool, err error) {
	if guard.Suspended(compliance.Recorded, compliance.Age) != compliance.Deletable {
		return false, nil
	}
	now := guard.Now()
	s := sweep{tx: tx, guard: guard, commit: e.change}
	if s.exported, _ = oldestUnexported(e.messages, p.next); s.exported.IsZero() {
		s.exported = p.latest
	}
	if cutoff, expires := guard.Cutoff(compliance.Archived); expires {
		if err := s.step(ctx, "archive", cutoff); err != nil {
			return false, err
		}
	}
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
	tx       pgx.Tx
	guard    *compliance.Guard
	commit   func(context.Context, ...*log.Entry) error // to the control log
	exported time.Time                                  // older messages are all in the database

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
	rows, _ := s.tx.Query(ctx, `SELECT sent_at, number, sender, recipient, coalesce(room, '') FROM muster.messages
		WHERE sent_at BETWEEN $1 AND $3 AND (sent_at, number) > ($1, $2) ORDER BY sent_at, number LIMIT $4`,
		pgx.QueryExecModeCacheDescribe, from.Time, from.Number, until, sweepRows)
	tag, err := pgx.ForEachRow(rows, []any{&last.Time, &last.Number, &parties[0], &parties[1], &parties[2]}, func() error {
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
	var batch pgx.Batch
	if rule == "archive" {
		batch.Queue(`UPDATE muster.messages SET in_sender_archive = false, in_recipient_archive = false
			WHERE `+visited+` AND (in_sender_archive OR in_recipient_archive)`, from.Time, last.Time)
	} else {
		if err := s.noteExpiry(ctx, times); err != nil {
			return err
		}
		batch.Queue(`UPDATE muster.messages m SET recorded = false FROM unnest($3::bigint[], $4::timestamptz[]) x(number, at)
			WHERE `+visited+` AND m.sent_at = x.at AND m.number = x.number AND recorded`, from.Time, last.Time, numbers, times)
	}
	queueUnreferenced(&batch, visited, s.guard.Held(), from.Time, last.Time)
	batch.Queue(`DELETE FROM muster.text_blocks b WHERE starts_at <= $2 AND last_at >= $1
		AND starts_at >= (SELECT coalesce(max(starts_at), '-infinity') FROM muster.text_blocks WHERE starts_at <= $1)
		AND NOT EXISTS (SELECT FROM muster.messages WHERE sent_at BETWEEN b.starts_at AND b.last_at OFFSET 0)`, from.Time, last.Time)
	batch.Queue(`INSERT INTO muster.swept VALUES ($1, $2, $3) ON CONFLICT (rule) DO UPDATE SET sent_at = $2, number = $3`, rule, last.Time, last.Number)
	return s.tx.SendBatch(ctx, &batch).Close()
}

package postgres

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"muster/fsm"
	"muster/fsm/user"
)

// reexport compares the nodes' next messages with their rows, and writes what the database lacks. It takes nothing away.
func (e *exporter) reexport(ctx context.Context, tx pgx.Tx, p *progress) (more bool, err error) {
	r := &p.recovery
	view, release, err := fsm.Consistent(e.messages)
	if err != nil {
		return false, err
	}
	b := readBatch(view, r.next, p.nextEdit)
	if err := release(); err != nil || len(b.edits) > 0 { // the export repeats them first
		return true, err
	}
	b.rows = slices.DeleteFunc(b.rows, func(m row) bool { return m.Number >= r.end })
	if current, err := e.identify(ctx, &b); err != nil || !current || len(user.PendingRenames(e.control)) > 0 {
		return false, err
	}
	missing, err := completeRows(ctx, tx, b.rows)
	if err != nil {
		return false, err
	}
	if r.next = b.next; !b.more {
		r.next = r.end
	}
	return true, errors.Join(storeOwners(ctx, tx, b.owners), e.inserter.insert(ctx, tx, missing))
}

// completeRows puts stored rows back into the archives and the record that have them on the nodes, and returns the rows
// that are not stored.
func completeRows(ctx context.Context, tx pgx.Tx, rows []row) (missing []row, err error) {
	if len(rows) == 0 {
		return nil, nil
	}
	times, numbers := make([]time.Time, len(rows)), make([]uint64, len(rows))
	for i := range rows {
		times[i], numbers[i] = rows[i].Time, rows[i].Number
	}
	var (
		i                    int
		recorded, superseded bool
		archived             [2]bool
		names                [2]string
		stored               = make([]bool, len(rows))
		batch                pgx.Batch
	)
	found, _ := tx.Query(ctx, `SELECT x.i - 1, m.* FROM unnest($1::timestamptz[], $2::bigint[]) WITH ORDINALITY x(at, number, i),
		LATERAL (SELECT recorded, superseded, in_sender_archive, in_recipient_archive, coalesce(archive_from, sender), coalesce(archive_to, recipient)
			FROM muster.messages WHERE sent_at = x.at AND number = x.number OFFSET 0) m`, times, numbers)
	_, err = pgx.ForEachRow(found, []any{&i, &recorded, &superseded, &archived[0], &archived[1], &names[0], &names[1]}, func() error {
		r := &rows[i]
		if stored[i] = true; r.recorded && !recorded {
			batch.Queue(`UPDATE muster.messages SET recorded = true WHERE sent_at = $1 AND number = $2`, r.Time, r.Number)
		}
		complete := func(n int, in bool, name, stanzaID string, id user.ID) {
			if name = storable(name); in && !archived[n] || name != names[n] {
				batch.Queue(sides[n].sql(`UPDATE muster.messages SET {archived} = $3, {renamed} = nullif($4, {side}), {side}_id = coalesce(nullif($5, ''), {side}_id),
					{side}_owner = nullif($6, ''::bytea) WHERE sent_at = $1 AND number = $2`), r.Time, r.Number, in, name, storable(stanzaID), []byte(id))
			}
		}
		if from, to := r.archiveJIDs(); r.inSender || r.inRecipient {
			if superseded {
				batch.Queue(`UPDATE muster.messages SET superseded = false WHERE sent_at = $1 AND number = $2`, r.Time, r.Number)
			}
			complete(0, r.inSender, from, r.SenderID, r.senderOwner)
			complete(1, r.inRecipient, to, r.RecipientID, r.recipientOwner)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i := range rows {
		if !stored[i] {
			missing = append(missing, rows[i])
		}
	}
	return missing, tx.SendBatch(ctx, &batch).Close()
}

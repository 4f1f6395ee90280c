package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/compliance/state"
	message "muster/feature/messaging/message/state"
)

// Conditions on a row's owners in MAM. Each half has an index.
const (
	fromIsOwner = `(archive_from = $1 OR archive_from IS NULL AND sender = $1)`
	toIsOwner   = `(archive_to = $1 OR archive_to IS NULL AND recipient = $1)`
)

// applyEdits repeats purges and renames. They change MAM only: compliance records are immutable.
func applyEdits(ctx context.Context, tx pgx.Tx, guard *compliance.Guard, edits []message.Edit) error {
	if len(edits) == 0 {
		return nil
	}
	var batch pgx.Batch
	held := guard.Held()
	for _, e := range edits {
		if t := e.Tagging; t.Tag != "" {
			batch.Queue(`UPDATE muster.messages SET archive_tag = $2 WHERE `+fromIsOwner+` AND archive_tag IS NULL
				AND (in_sender_archive OR in_recipient_archive) AND split_part(coalesce(archive_to, recipient), '@', 2) = ANY($3::text[])`, e.Owner, t.Tag, t.Domains)
		}
		if e.RenamedTo != "" { // a room's archive keeps the author's JID of the time
			batch.Queue(`UPDATE muster.messages SET archive_from = nullif($2, sender) WHERE `+fromIsOwner+`
				AND (in_sender_archive OR in_recipient_archive AND room IS NULL)`, e.Owner, e.RenamedTo)
			batch.Queue(`UPDATE muster.messages SET archive_to = nullif($2, recipient) WHERE `+toIsOwner+`
				AND (in_sender_archive OR in_recipient_archive)`, e.Owner, e.RenamedTo)
			continue
		}
		before := min(e.Before, e.Number)
		batch.Queue(`UPDATE muster.messages SET in_sender_archive = false WHERE `+fromIsOwner+` AND in_sender_archive AND (number < $2 OR superseded)`, e.Owner, before)
		batch.Queue(`UPDATE muster.messages SET in_recipient_archive = false WHERE `+toIsOwner+` AND in_recipient_archive AND (number < $2 OR superseded)`, e.Owner, before)
		queueUnreferenced(&batch, `(`+fromIsOwner+` OR `+toIsOwner+`)`, held, e.Owner)
	}
	return tx.SendBatch(ctx, &batch).Close()
}

// storeTags stores the tags that a rename added before the rows were exported. COPY omits the column, which earlier schemas lack.
func storeTags(ctx context.Context, tx pgx.Tx, rows []row) error {
	var batch pgx.Batch
	for i := range rows {
		if r := &rows[i]; r.archiveTag != "" {
			batch.Queue(`UPDATE muster.messages SET archive_tag = $3 WHERE sent_at = $1 AND number = $2`, r.Time.Truncate(time.Microsecond), r.Number, r.archiveTag)
		}
	}
	if batch.Len() == 0 {
		return nil
	}
	return tx.SendBatch(ctx, &batch).Close()
}

// queueUnreferenced deletes the rows that meet a condition and are neither records nor in an archive. Under a legal hold they
// become records instead.
func queueUnreferenced(batch *pgx.Batch, condition string, held []string, args ...any) {
	condition += ` AND NOT (recorded OR in_sender_archive OR in_recipient_archive)`
	if len(held) > 0 {
		a := arguments(slices.Clone(args))
		batch.Queue(`UPDATE muster.messages SET recorded = true, preserved = true WHERE `+condition+
			` AND ARRAY[sender, recipient, room, archive_from, archive_to] && (`+a.add(held)+`::text[] COLLATE "C")`, a...)
	}
	batch.Queue(`DELETE FROM muster.messages WHERE `+condition, args...)
}

package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	message "muster/feature/messaging/message/state"
)

// applyEdits repeats purges and renames. They change MAM only: compliance records are immutable.
func applyEdits(ctx context.Context, tx pgx.Tx, del *deleter, edits []message.Edit) error {
	if len(edits) == 0 {
		return nil
	}
	for _, e := range edits {
		if e.RenamedTo != "" {
			queueRename(&del.Batch, e, del.undoable)
		} else {
			queuePurge(del, e)
		}
	}
	return del.send(ctx, tx)
}

func queueRename(batch *pgx.Batch, e message.Edit, identified bool) {
	if t := e.Tagging; t.Tag != "" {
		batch.Queue(senderSide.sql(`UPDATE muster.messages SET archive_tag = $2 WHERE {named} AND archive_tag IS NULL
			AND (in_sender_archive OR in_recipient_archive) AND split_part(coalesce(archive_to, recipient), '@', 2) = ANY($3::text[])`), e.Owner, t.Tag, t.Domains)
	}
	set := `{renamed} = nullif($2, {side})`
	if identified {
		set += `, {side}_owner = {owner}`
	}
	for _, s := range sides {
		batch.Queue(s.sql(`UPDATE muster.messages SET `+set+` WHERE {named} AND {follows} AND (in_sender_archive OR in_recipient_archive)`), e.Owner, e.RenamedTo)
	}
	if identified {
		queueOwnerMove(batch, `true`, e.Owner, e.RenamedTo)
	}
}

func queuePurge(del *deleter, e message.Edit) {
	del.unarchive(`{named} AND (number < $2 OR superseded)`, e.Owner, min(e.Before, e.Number))
	if del.undoable {
		if e.Final { // also what had expired from the archive before
			del.Queue(finalize(`owner = ANY(ARRAY(SELECT id FROM muster.owners WHERE jid = $1))`), e.Owner)
		}
		del.Queue(`UPDATE muster.owners SET ended_at = $2 WHERE jid = $1 AND ended_at IS NULL`, e.Owner, del.at)
	}
	del.noteRoom(e.Owner)
	del.discard(eitherSide(`{named}`), e.Owner)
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

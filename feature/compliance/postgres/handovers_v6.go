package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
)

// Below cluster version 7, rows carry no IDs, and the database lists only the JIDs that changed hands. This file serves the
// takeover of such a database. Rows whose owner is in doubt leave MAM, until a recovery exports them again.

const (
	anyJID        = ""   // in muster.handovers
	maxTombstones = 1000 // examined for each batch
)

// noteHandovers stores the JIDs that a batch purges or renames, and those that have a new account before their purge.
func noteHandovers(ctx context.Context, tx pgx.Tx, control fsm.Reader, b *batch) error {
	var all pgx.Batch
	for _, e := range b.edits {
		if queueHandover(&all, e.Owner, e.Number, e.Time); e.RenamedTo != "" {
			queueHandover(&all, e.RenamedTo, e.Number, e.Time)
		}
	}
	if n := len(b.rows) - 1; n >= 0 {
		for _, dead := range user.Tombstones(control, maxTombstones) {
			if u, reused := user.Get(control, dead.Name); reused {
				queueHandover(&all, dead.Name, b.rows[n].Number, latest(u.ExistsSince(), b.rows[n].Time))
			}
		}
	}
	if all.Len() == 0 {
		return nil
	}
	return tx.SendBatch(ctx, &all).Close()
}

func queueHandover(batch *pgx.Batch, owner string, number uint64, at time.Time) {
	batch.Queue(`INSERT INTO muster.handovers AS h VALUES ($1, $2, $3)
		ON CONFLICT (jid) DO UPDATE SET number = greatest(h.number, $2), at = greatest(h.at, $3)`, storable(owner), number, at)
}

// firstConfiguredSince reports whether the settings history shows no database before a time.
func firstConfiguredSince(control fsm.Reader, t time.Time) bool {
	for _, c := range slices.Backward(config.History(control)) {
		if c.Name == setServers.Name() {
			return (c.Before == nil || *c.Before == "") && !c.Time.Before(t)
		}
	}
	return false
}

// unknownHandovers reports whether JIDs that the database does not name may have changed hands after the divergence.
func (d *divergence) unknownHandovers(ctx context.Context, q querier, control fsm.Reader, p *progress) (unknown bool, err error) {
	if !d.rollback && firstConfiguredSince(control, d.passed) { // purges and renames left no trace then
		return true, nil
	}
	end := p.nextEdit // of the edits whose JIDs were not stored
	if p.version >= handoverSchema {
		err = q.QueryRow(ctx, `SELECT coalesce(max(number) + 1, 0) FROM muster.handovers WHERE jid = $1 AND at >= $2`, anyJID, d.taken).Scan(&end)
	}
	if err != nil || end <= d.number {
		return false, err
	}
	// If the next message is older than the backup, so are those edits.
	err = q.QueryRow(ctx, `SELECT coalesce((SELECT sent_at >= $2 FROM muster.messages WHERE number >= $1 AND `+inSequence+` ORDER BY number LIMIT 1), true)`,
		end, d.taken).Scan(&unknown)
	return unknown, err
}

// restrictToUndisputed hides before the takeover what withholdDisputed will take out of an archive.
func (a *movedArchive) restrictToUndisputed(ctx context.Context, q querier, p *progress) (err error) {
	d := divergenceOf(a.f.control, a.local, p)
	if a.skipRenamed, err = d.unknownHandovers(ctx, q, a.f.control, p); err == nil && p.version >= handoverSchema {
		err = q.QueryRow(ctx, `SELECT EXISTS (SELECT FROM muster.handovers WHERE jid = $1 AND number >= $2 AND at >= $3)`, a.owner, d.number, d.taken).Scan(&a.disputed)
	}
	if at, ok := compliance.LastRenamed(a.f.control, a.owner, d.passed); ok && a.skipRenamed {
		a.since = latest(a.since, at.Add(clockSlack))
	}
	a.disputed = a.disputed || !d.had(a.holder)
	return err
}

// had reports whether an owner existed at the divergence.
func (d *divergence) had(o owner) bool { return o.id != "" && o.began.Before(d.passed) }

// withholdDisputed takes rows out of the archives whose owners are in doubt. It reads muster.rooms as the predecessor left it.
func (e *exporter) withholdDisputed(ctx context.Context, tx pgx.Tx, p *progress, d divergence) error {
	fromEdit := p.nextEdit
	if d.rollback { // numbers repeat
		fromEdit = min(fromEdit, d.number)
	}
	holders, err := e.directory(ctx, fromEdit)
	if err != nil {
		return err
	}
	unknown, err := d.unknownHandovers(ctx, tx, e.control, p)
	if err != nil {
		return err
	}
	var (
		name        string
		handedOver  bool
		roomCreated *time.Time
		del         deleter
		withheld    int
	)
	sql := `SELECT o.jid, false, r.created FROM (SELECT DISTINCT unnest(ARRAY[CASE WHEN in_sender_archive THEN coalesce(archive_from, sender) END,
			CASE WHEN in_recipient_archive THEN coalesce(archive_to, recipient) END]) AS jid FROM muster.messages WHERE number >= $1 AND sent_at >= $2
		) o LEFT JOIN muster.rooms r ON r.jid = o.jid COLLATE "default" WHERE o.jid IS NOT NULL
		UNION ALL SELECT jid, true, NULL FROM muster.handovers WHERE number >= $1 AND at >= $2 AND jid <> ''`
	rows, _ := tx.Query(ctx, sql, d.number, d.taken)
	_, err = pgx.ForEachRow(rows, []any{&name, &handedOver, &roomCreated}, func() error {
		switch o := holders[name]; {
		case handedOver || !d.had(o):
			del.unarchive(`{named}`, name)
			withheld++
			if !d.rollback { // for a restore from another backup of the predecessor
				queueHandover(&del.Batch, name, message.Last(e.messages), identityOf(e.control).restored)
			}
		case o.room && (roomCreated == nil || !roomCreated.Equal(o.began.Truncate(time.Microsecond))): // destroying an empty room leaves no handover
			del.unarchive(`{named} AND number >= $2 AND sent_at >= $3`, name, d.number, d.taken)
		}
		return nil
	})
	if unknown {
		e.withholdUnknown(&del, d)
	}
	if err != nil || del.Len() == 0 {
		return err
	}
	e.logger.Warn("postgresql_archives_withheld", "jids", withheld, "unknown_handovers", unknown)
	return del.send(ctx, tx)
}

// withholdUnknown withholds all rows that an unknown handover may have affected.
func (e *exporter) withholdUnknown(del *deleter, d divergence) {
	del.unarchive(`number >= $1 AND sent_at >= $2`, d.number, d.taken)
	del.unarchive(`{renamed} IS NOT NULL`)
	for _, former := range compliance.FormerJIDs(e.control) { // its account may have been renamed back
		if at, ok := compliance.LastRenamed(e.control, former, d.passed); ok {
			del.unarchive(`{named} AND sent_at < $2`, storable(former), at.Add(clockSlack))
		}
	}
	// After a backup without messages, any message may have been exported after a later rename, and only a record has the
	// JIDs of its own time. Rooms are never renamed.
	if n, at := firstFrom(e.messages, 0); d.number == 0 && (n == 0 || !at.Before(d.taken)) {
		del.Queue(`UPDATE muster.messages SET superseded = true WHERE NOT superseded AND (preserved OR NOT recorded) AND ` +
			eitherSide(`{archived} AND {side} IS DISTINCT FROM room`))
	}
}

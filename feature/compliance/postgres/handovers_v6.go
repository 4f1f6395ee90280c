package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/compliance/state"
	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/jid"
)

// Rows name their owners in MAM by JID. After a restore or rollback, a JID may belong to another account or room than
// the one that the database means. Rows whose owner cannot be established leave MAM; compliance records stay.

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
				queueHandover(&all, dead.Name, b.rows[n].Number, latest(u.Created, b.rows[n].Time))
			}
		}
	}
	if all.Len() == 0 {
		return nil
	}
	return tx.SendBatch(ctx, &all).Close()
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

func queueHandover(batch *pgx.Batch, owner string, number uint64, at time.Time) {
	batch.Queue(`INSERT INTO muster.handovers AS h VALUES ($1, $2, $3)
		ON CONFLICT (jid) DO UPDATE SET number = greatest(h.number, $2), at = greatest(h.at, $3)`, storable(owner), number, at)
}

// divergence is the point from which the database has a history that the cluster does not know.
type divergence struct {
	control fsm.Reader
	number  uint64
	taken   time.Time      // of the backup, rounded down to a second; the Unix epoch after a rollback
	born    time.Time      // accounts and rooms created from then on own no row
	renames []message.Edit // of the cluster, which the database has yet to repeat

	unconfigured bool // the backup is from before the first database, when purges and renames left no trace
}

func divergenceOf(control, messages fsm.Reader, p *progress) divergence {
	d := divergence{control: control, number: max(compliance.ExportCursor(messages).Next, removedBelow(messages)),
		taken: time.Unix(0, 0), born: p.latest.Add(clockSlack)}
	if sources := restore.Get(control).Sources; p.owner.id != identityOf(control).id && len(sources) > 0 {
		i := slices.IndexFunc(sources, func(s restore.Source) bool { return s.ClusterID == p.owner.id })
		if i < 0 { // another restored copy has written since
			i = len(sources) - 1
		}
		d.taken, d.born = sources[i].Taken, sources[i].Taken.Add(time.Second)
		d.unconfigured = firstConfiguredSince(control, d.born)
	}
	fromEdit := p.nextEdit
	if p.owner.id == identityOf(control).id { // numbers repeat after a rollback
		fromEdit = min(fromEdit, d.number)
	}
	message.EachEdit(messages, fromEdit, func(e message.Edit) bool {
		if e.RenamedTo != "" {
			d.renames = append(d.renames, e)
		}
		return true
	})
	return d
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
func (d *divergence) unknownHandovers(ctx context.Context, q querier, p *progress) (unknown bool, err error) {
	if d.unconfigured {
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

// lacksMessages reports whether the backup has neither messages nor the export's cursor, as with --no-messages.
func (d *divergence) lacksMessages(messages fsm.Reader) bool {
	n, at := firstFrom(messages, 0)
	return d.number == 0 && (n == 0 || !at.Before(d.taken))
}

// holder returns when the account or room was created that had a JID at the divergence; false if the cluster has none.
func (d *divergence) holder(owner string) (created time.Time, isRoom, ok bool) {
	former := ""
	for _, e := range d.renames {
		if e.Owner == owner {
			former, owner = owner, e.RenamedTo
		} else if e.RenamedTo == owner && e.Owner != former {
			return created, false, false
		}
	}
	if u, found := user.Get(d.control, owner); found {
		return u.Created, false, u.Created.Before(d.born)
	}
	if deleted, found := user.DeletedOwner(d.control, owner); found {
		return deleted.Created, false, deleted.Created.Before(d.born)
	}
	j, err := jid.Parse(owner)
	if err != nil {
		return created, false, false
	}
	room, found := rooms.Get(d.control, j)
	return room.Created, true, found && room.Created.Before(d.born)
}

// vacated returns the time up to which rows with a JID may be those of an account that was renamed before the divergence.
// If it has been renamed back since, nothing in those rows shows that they are not the present holder's.
func (d *divergence) vacated(owner string) (time.Time, bool) {
	at, ok := compliance.LastRenamed(d.control, owner, d.born)
	return at.Add(clockSlack), ok
}

// misnamed adds the JIDs under which the database has messages that the nodes have in another archive. Those were
// exported after the divergence, with the JIDs of that time.
func (d *divergence) misnamed(ctx context.Context, tx pgx.Tx, messages fsm.Reader, end uint64, found map[string]bool) error {
	unrenamed := func(owner string) string {
		for _, e := range slices.Backward(d.renames) {
			if e.RenamedTo == owner {
				owner = e.Owner
			}
		}
		return storable(owner)
	}
	for next := d.number; next < end; {
		var (
			numbers  []uint64
			times    []time.Time
			from, to []string
			owner    string
		)
		message.EachArchival(messages, next, func(a *message.Archival) bool {
			if a.Number < end {
				numbers, times = append(numbers, a.Number), append(times, a.Time.Truncate(time.Microsecond))
				from, to = append(from, unrenamed(a.From)), append(to, unrenamed(a.To))
			}
			return a.Number < end && len(numbers) < batchRows
		})
		if len(numbers) == 0 {
			break
		}
		rows, _ := tx.Query(ctx, `SELECT DISTINCT o.stored FROM unnest($1::bigint[], $2::timestamptz[], $3::text[], $4::text[]) n(number, at, owner_from, owner_to)
			JOIN muster.messages m ON m.sent_at = n.at AND m.number = n.number AND NOT superseded,
			LATERAL (VALUES (in_sender_archive, coalesce(archive_from, sender), owner_from), (in_recipient_archive, coalesce(archive_to, recipient), owner_to)) o(archived, stored, known)
			WHERE o.archived AND o.stored <> o.known COLLATE "C"`, numbers, times, from, to)
		if _, err := pgx.ForEachRow(rows, []any{&owner}, func() error { found[owner] = true; return nil }); err != nil {
			return err
		}
		next = numbers[len(numbers)-1] + 1
	}
	return nil
}

// readable says what an owner may read before the takeover: nothing unless established, and no renamed rows if unknown JIDs changed hands.
func (d *divergence) readable(ctx context.Context, q querier, p *progress, owner string) (established, unknown bool, err error) {
	_, _, held := d.holder(owner)
	if unknown, err = d.unknownHandovers(ctx, q, p); err != nil || p.version < handoverSchema {
		return held, unknown, err
	}
	var changed bool
	err = q.QueryRow(ctx, `SELECT EXISTS (SELECT FROM muster.handovers WHERE jid = $1 AND number >= $2 AND at >= $3)`, owner, d.number, d.taken).Scan(&changed)
	return held && !changed, unknown, err
}

// disown takes rows out of the archives whose owners cannot be established. It reads muster.rooms as the predecessor left it.
func (e *exporter) disown(ctx context.Context, tx pgx.Tx, p *progress, d divergence) error {
	const newer = `number >= $1 AND sent_at >= $2`
	unknown, err := d.unknownHandovers(ctx, tx, p)
	if err != nil {
		return err
	}
	changed := map[string]bool{}
	if e.storesHolds {
		rows, _ := tx.Query(ctx, `SELECT jid FROM muster.handovers WHERE number >= $1 AND at >= $2`, d.number, d.taken)
		var owner string
		if _, err := pgx.ForEachRow(rows, []any{&owner}, func() error { changed[owner] = true; return nil }); err != nil {
			return err
		}
		delete(changed, anyJID)
	}
	if err := d.misnamed(ctx, tx, e.messages, p.next, changed); err != nil {
		return err
	}
	var (
		owner       string
		roomCreated *time.Time
		batch       pgx.Batch
	)
	rows, _ := tx.Query(ctx, `SELECT o.jid, r.created FROM (
			SELECT DISTINCT unnest(ARRAY[CASE WHEN in_sender_archive THEN coalesce(archive_from, sender) END,
				CASE WHEN in_recipient_archive THEN coalesce(archive_to, recipient) END]) AS jid FROM muster.messages WHERE `+newer+`
		) o LEFT JOIN muster.rooms r ON r.jid = o.jid COLLATE "default" WHERE o.jid IS NOT NULL`, d.number, d.taken)
	_, err = pgx.ForEachRow(rows, []any{&owner, &roomCreated}, func() error {
		if _, renaming := user.PendingRename(e.control, owner); renaming { // the message log does not show it yet
			return errRenaming
		}
		switch created, isRoom, ok := d.holder(owner); {
		case !ok:
			changed[owner] = true
		case isRoom && (roomCreated == nil || !roomCreated.Equal(created.Truncate(time.Microsecond))): // destroying an empty room leaves no handover
			queueDisown(&batch, fromIsOwner, toIsOwner, ` AND number >= $2 AND sent_at >= $3`, owner, d.number, d.taken)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for owner := range changed { // order: any
		queueDisown(&batch, fromIsOwner, toIsOwner, "", owner)
		if e.storesHolds && p.owner.id != identityOf(e.control).id { // for a restore from another backup of the predecessor
			queueHandover(&batch, owner, message.Last(e.messages), identityOf(e.control).restored)
		}
	}
	if unknown {
		queueDisown(&batch, newer, newer, "", d.number, d.taken)
		queueDisown(&batch, `archive_from IS NOT NULL`, `archive_to IS NOT NULL`, "")
		for _, former := range compliance.FormerJIDs(e.control) {
			if until, ok := d.vacated(former); ok {
				queueDisown(&batch, fromIsOwner, toIsOwner, ` AND sent_at < $2`, storable(former), until)
			}
		}
		// Any message may have been exported after a later rename, and only a record has the JIDs of its own time. Rooms are
		// never renamed. Superseded rows leave MAM, but are not deleted before their retention period ends.
		if d.lacksMessages(e.messages) {
			batch.Queue(`UPDATE muster.messages SET superseded = true WHERE NOT superseded AND (preserved OR NOT recorded)
				AND (in_sender_archive AND sender IS DISTINCT FROM room OR in_recipient_archive AND recipient IS DISTINCT FROM room)`)
		}
	}
	if batch.Len() == 0 {
		return nil
	}
	e.logger.Warn("postgresql_archives_withheld", "jids", len(changed), "unknown_handovers", unknown)
	return tx.SendBatch(ctx, &batch).Close()
}

// queueDisown takes rows out of their senders' and their recipients' archives, each under its own condition and a common one.
func queueDisown(batch *pgx.Batch, from, to, both string, args ...any) {
	batch.Queue(`UPDATE muster.messages SET in_sender_archive = false WHERE in_sender_archive AND `+from+both, args...)
	batch.Queue(`UPDATE muster.messages SET in_recipient_archive = false WHERE in_recipient_archive AND `+to+both, args...)
}

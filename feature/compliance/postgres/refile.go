package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// refiledOwners is the number of archives that one step refiles.
const refiledOwners = 10

// planRefiling notes in muster.owners which archives the cluster has under another JID, and which owners it does not have.
func (e *exporter) planRefiling(ctx context.Context, tx pgx.Tx, p *progress, d divergence) error {
	holders, err := e.directory(ctx, p.nextEdit)
	if err != nil {
		return err
	}
	names := make(map[user.ID]string, len(holders))
	for name, o := range holders { // order: any
		names[o.id] = name
	}
	var (
		id             []byte
		name           string
		ended, planned bool
		withheld       int
	)
	del := e.newDeleter(p, compliance.NewGuard(e.control, e.messages, time.Now()))
	del.unarchive(`number >= $1 AND sent_at >= $2 AND {owner} IS NULL`, d.number, d.taken) // of rooms that were never stored
	rows, _ := tx.Query(ctx, `SELECT id, jid, ended_at IS NOT NULL, moves_to IS NOT NULL FROM muster.owners`)
	_, err = pgx.ForEachRow(rows, []any{&id, &name, &ended, &planned}, func() error {
		const plan = `UPDATE muster.owners SET moves_to = $3, ended_at = $4 WHERE id = $1 AND jid = $2`
		switch to, known := names[user.ID(id)]; {
		case known && (to != name || ended || planned):
			del.Queue(plan, id, name, to, nil)
		case !known && !ended && holders[name].room: // if it has earlier messages, it is that room: a time repair changes the ID
			del.Queue(plan+` AND NOT EXISTS (SELECT FROM muster.messages WHERE recipient = $2 AND recipient_owner = $1 AND number < $5 AND sent_at < $6)`,
				id, name, name, del.at, d.number, d.passed)
		case !known:
			if to = name; needsEviction(e.control, name, user.ID(id)) {
				to = user.Alias(name, user.ID(id))
			}
			if to != name || !ended || planned {
				del.Queue(plan, id, name, to, del.at)
				withheld++
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if withheld > 0 {
		e.logger.Warn("postgresql_archives_withheld", "jids", withheld, "unknown_handovers", false)
	}
	return del.send(ctx, tx)
}

// needsEviction reports whether a local JID could pass on while rows name an owner whom the cluster does not know.
func needsEviction(control fsm.Reader, name string, id user.ID) bool {
	j, err := jid.Parse(name)
	return err == nil && user.IsLocal(control, j) && user.VacatedBy(control, name) != id
}

// refile moves the next archives to their owners' JIDs. Those of owners whom the cluster does not have leave MAM.
func (e *exporter) refile(ctx context.Context, tx pgx.Tx, p *progress) error {
	var (
		id       []byte
		from, to string
		since    time.Time
		ended    bool
	)
	del := e.newDeleter(p, compliance.NewGuard(e.control, e.messages, time.Now()))
	rows, _ := tx.Query(ctx, `SELECT id, jid, moves_to, since, ended_at IS NOT NULL FROM muster.owners WHERE moves_to IS NOT NULL LIMIT $1`, refiledOwners)
	found, err := pgx.ForEachRow(rows, []any{&id, &from, &to, &since, &ended}, func() error {
		for _, s := range sides {
			if ended || from != to {
				del.Queue(s.sql(`UPDATE muster.messages SET {renamed} = nullif($2, {side}), {side}_owner = $3
					WHERE {named} AND {follows} AND coalesce({side}_owner = $3, sent_at >= $4)`), from, to, id, since)
			}
		}
		if ended {
			del.unarchive(`{named} AND {side}_owner = $2`, to, id)
			del.noteRoom(from)
			del.discard(eitherSide(`{named} AND {side}_owner = $2`)+` AND sent_at < $3`, to, id, p.recovery.since) // the cluster had deleted these
		}
		if del.Queue(`UPDATE muster.owners SET moves_to = NULL WHERE id = $1 AND jid = $2`, id, from); from != to {
			queueOwnerMove(&del.Batch, `id = $3`, from, to, id)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if found.RowsAffected() < refiledOwners {
		p.recovery.stage = undeleting
	}
	return del.send(ctx, tx)
}

package postgres

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
)

// MAM finds rows by JID, and the database repeats each rename. Rows also carry their owners' IDs, so that a restored
// cluster knows whose they are, whatever happened to the JIDs after its backup (docs/adr/0018-reused-jids.md).

// barrierLimit is short because the exporter holds the lock on muster.export meanwhile.
const barrierLimit = 3 * time.Second

// Logs is the node's two logs.
type Logs interface {
	// CatchUpLogs waits until this node has applied all that both logs had committed when it was called.
	CatchUpLogs(ctx context.Context) error
}

// owner is an account or a MUC room.
type owner struct {
	id    user.ID   // "": the cluster stores none, as for a remote JID or a room that was never configured
	began time.Time // zero: unknown
	room  bool
}

func accountOwner(u user.User) owner { return owner{id: u.ID(), began: u.ExistsSince()} }

func roomOwner(r rooms.Room) owner {
	sum := sha256.Sum256(fmt.Appendf(nil, "room %s %d", r.JID, r.Created.UnixNano()))
	return owner{user.ID(sum[:16]), r.Created, true}
}

// since returns the time before which no row without an ID is the owner's. A room may have messages before it is stored.
func (o owner) since() time.Time {
	if o.room || o.began.IsZero() {
		return beginning
	}
	return o.began.Add(-clockSlack)
}

// ownerOf returns the owner whom the stored messages name by a JID.
func ownerOf(control fsm.Reader, name string) owner {
	name = user.Destination(control, name)
	if u, ok := user.Get(control, name); ok {
		return accountOwner(u)
	}
	if deleted, ok := user.DeletedOwner(control, name); ok {
		return accountOwner(deleted.User)
	}
	if j, err := jid.Parse(name); err == nil {
		if room, ok := rooms.Get(control, j); ok {
			return roomOwner(room)
		}
	}
	return owner{id: user.VacatedBy(control, name)}
}

var errUnsettled = errors.New("waiting for a user's rename to finish")

func (e *exporter) barrier(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, barrierLimit)
	defer cancel()
	return e.logs.CatchUpLogs(ctx)
}

// identify gives a batch's rows their owners' IDs. It reports false if a JID has passed on since the batch was read.
func (e *exporter) identify(ctx context.Context, b *batch) (current bool, err error) {
	if len(b.rows) == 0 {
		return true, nil
	}
	if err := e.barrier(ctx); err != nil { // the messages may name accounts that this node does not know yet
		return false, err
	}
	control, release, err := fsm.Consistent(e.control)
	if err != nil {
		return false, err
	}
	found := map[string]owner{}
	b.owners, current = map[string]owner{}, true
	idOf := func(name string, archived bool, at time.Time) user.ID {
		o, ok := found[name]
		if !ok {
			o = ownerOf(control, name)
			settled := user.ReleaseOf(control, name)
			found[name], current = o, current && (settled.MessageIndex <= b.index || time.Since(settled.Settled) > user.MaxReleaseLag)
		}
		if archived && o.id != "" {
			b.owners[name] = o
		} else if at.Before(o.since()) { // the JID was reused before cluster version 7, without an eviction
			return ""
		}
		return o.id
	}
	for i := range b.rows {
		if r := &b.rows[i]; r.inSender || r.inRecipient {
			from, to := r.archiveJIDs()
			if r.recipientOwner = idOf(to, r.inRecipient, r.Time); r.inSender || r.Room == "" {
				r.senderOwner = idOf(from, r.inSender, r.Time)
			}
		}
	}
	return current, release()
}

// storeOwners adds owners, by JID, to muster.owners.
func storeOwners(ctx context.Context, tx pgx.Tx, all map[string]owner) error {
	if len(all) == 0 {
		return nil
	}
	var (
		ids   [][]byte
		names []string
		since []time.Time
	)
	for name, o := range all { // order: any
		ids, names, since = append(ids, []byte(o.id)), append(names, storable(name)), append(since, o.since())
	}
	_, err := tx.Exec(ctx, `INSERT INTO muster.owners SELECT * FROM unnest($1::bytea[], $2::text[], $3::timestamptz[]) x(id, jid, since)
		WHERE NOT EXISTS (SELECT FROM muster.owners o WHERE o.id = x.id AND o.jid = x.jid AND ended_at IS NULL OFFSET 0)
		ON CONFLICT (id, jid) DO UPDATE SET ended_at = NULL`, ids, names, since)
	return err
}

// directory returns the cluster's owners by the JIDs that they had before the edits from a number on.
func (e *exporter) directory(ctx context.Context, fromEdit uint64) (map[string]owner, error) {
	control, release, err := fsm.Consistent(e.control)
	if err != nil {
		return nil, err
	}
	all, tick, renaming := storedOwners(control), user.Tick(control), len(user.PendingRenames(control)) > 0
	// The first barrier brings the edits of all these renames, and the second shows that there are no others.
	if err := errors.Join(release(), e.barrier(ctx)); err != nil {
		return nil, err
	}
	var renames []message.Edit
	message.EachEdit(e.messages, fromEdit, func(edit message.Edit) bool {
		if edit.RenamedTo != "" {
			renames = append(renames, edit)
		}
		return true
	})
	if err := e.barrier(ctx); err != nil {
		return nil, err
	}
	if renaming || user.Tick(e.control) != tick || len(user.PendingRenames(e.control)) > 0 {
		return nil, errUnsettled
	}
	undone := map[string]string{} // a rename may be journaled several times
	for _, edit := range slices.Backward(renames) {
		if o, ok := all[edit.RenamedTo]; ok {
			all[edit.Owner], undone[edit.Owner] = o, edit.RenamedTo
			delete(all, edit.RenamedTo)
		} else if undone[edit.Owner] != edit.RenamedTo {
			delete(all, edit.Owner)
		}
	}
	return all, nil
}

// storedOwners returns the accounts, including those that can be restored, and the rooms, by the JIDs of their archives.
func storedOwners(control fsm.Reader) map[string]owner {
	all := map[string]owner{}
	user.ScanWithDuties(control, "", "", func(u user.User) bool { all[u.Name] = accountOwner(u); return true })
	rooms.Scan(control, "", func(r rooms.Room) bool { all[r.JID.String()] = roomOwner(r); return true })
	user.ScanDeleted(control, func(d user.Deleted) bool {
		name := d.Alias
		if user.VacatedBy(control, d.Name) == d.ID() {
			name = d.Name
		}
		all[name] = accountOwner(d.User)
		return true
	})
	return all
}

// assignOwners completes the migration to ownerSchema. It stores who has each JID, which identifies all earlier rows
// without rewriting them. Such a row gets its ID when it leaves the JID.
func (e *exporter) assignOwners(ctx context.Context, tx pgx.Tx, p *progress) error {
	if p.version < ownerSchema || p.identified {
		return nil
	}
	if p.next > 0 {
		all, err := e.directory(ctx, p.nextEdit)
		if err == nil {
			err = storeOwners(ctx, tx, all)
		}
		if err != nil {
			return err
		}
	}
	p.identified, p.policy = true, ""
	_, err := tx.Exec(ctx, `INSERT INTO muster.recovery DEFAULT VALUES; DELETE FROM muster.held`) // earlier releases secured holds without their files
	return err
}

// queueOwnerMove gives the rows of muster.owners that have the JID $1 and meet a condition the JID $2.
func queueOwnerMove(batch *pgx.Batch, condition string, args ...any) {
	batch.Queue(`WITH moved AS (DELETE FROM muster.owners WHERE jid = $1 AND `+condition+` RETURNING *)
		INSERT INTO muster.owners SELECT id, $2, since, ended_at FROM moved ON CONFLICT DO NOTHING`, args...)
}

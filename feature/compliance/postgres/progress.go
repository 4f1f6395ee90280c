package postgres

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/restore"
)

// identity says which cluster an archive belongs to.
type identity struct {
	id, name string
	origin   string    // ID before the first restore
	restored time.Time // of the latest restore; the Unix epoch if there was none
}

func identityOf(control fsm.Reader) identity {
	info, _ := cluster.Get(control)
	self := identity{info.ID, info.Name, restore.OriginID(control), time.Unix(0, 0)}
	if r := restore.Get(control); len(r.Sources) > 0 {
		self.restored = r.Restored
	}
	return self
}

// progress is the row of muster.export. It changes in the same transaction as the messages, which makes the export
// exactly-once. The replicated cursor follows it.
type progress struct {
	owner      identity
	next       uint64
	nextEdit   uint64
	latest     time.Time
	lostBelow  uint64
	twinsBelow uint64
	policy     string

	stale staleText // saved with it, and set only for writers

	identified bool // muster.owners says whose each row is
	recovery   recovery

	version int  // of the schema
	emptied bool // somebody else deleted the newest messages
}

const selectProgress = `SELECT cluster_id, cluster_name, origin_id, restored_at, next_number, next_edit, latest_at, lost_below, twins_below, policy,
	muster.schema_version(), newest_row FROM muster.export`

// errUninitialized says that the exporter has not set the database up.
var errUninitialized = unusable(textUninitialized.Text())

// readProgress returns errUninitialized without a schema or a row. With lock, other writers wait until the transaction ends.
func readProgress(ctx context.Context, q querier, lock bool) (*progress, error) {
	sql := selectProgress
	if lock {
		sql += " FOR UPDATE"
	}
	var (
		p      progress
		newest *time.Time
	)
	err := q.QueryRow(ctx, sql).Scan(&p.owner.id, &p.owner.name, &p.owner.origin, &p.owner.restored, &p.next, &p.nextEdit, &p.latest,
		&p.lostBelow, &p.twinsBelow, &p.policy, &p.version, &newest)
	switch {
	case errors.Is(err, pgx.ErrNoRows) || lacksSchema(err):
		return nil, errUninitialized
	case err != nil:
		return nil, err
	case checkVersion(p.version) != nil:
		return nil, checkVersion(p.version)
	case p.version >= ownerSchema:
		p.identified, err = p.recovery.read(ctx, q)
	}
	if err != nil || newest == nil {
		return &p, err
	}
	// A statement of its own sees what the previous holder of the lock committed. Without the lock, retention may have changed the row meanwhile.
	err = q.QueryRow(ctx, `SELECT NOT EXISTS (SELECT FROM muster.messages WHERE sent_at = $1) AND EXISTS (SELECT FROM muster.export WHERE newest_row = $1)`, *newest).Scan(&p.emptied)
	if lacksSchema(err) {
		return nil, errUninitialized
	}
	return &p, err
}

// afterLastRow is the number from which a database whose progress is unknown needs messages.
const afterLastRow = `(SELECT coalesce(max(number) + 1, 0) FROM muster.messages WHERE NOT superseded)`

func createProgress(ctx context.Context, conn *pgx.Conn, self identity) error {
	_, err := conn.Exec(ctx, `INSERT INTO muster.export (cluster_id, cluster_name, origin_id, restored_at, next_number, latest_at)
		VALUES ($1, $2, $3, $4, `+afterLastRow+`, (SELECT coalesce(max(sent_at), 'epoch') FROM muster.messages)) ON CONFLICT DO NOTHING`,
		self.id, self.name, self.origin, self.restored)
	return err
}

func (p *progress) save(ctx context.Context, tx pgx.Tx) error {
	_, err := tx.Exec(ctx, `UPDATE muster.export SET cluster_id = $1, cluster_name = $2, restored_at = $3, next_number = $4, next_edit = $5,
		latest_at = $6, lost_below = $7, twins_below = $8, policy = $9, newest_row = (SELECT max(sent_at) FROM muster.messages)`,
		p.owner.id, p.owner.name, p.owner.restored, p.next, p.nextEdit, p.latest, p.lostBelow, p.twinsBelow, p.policy)
	return err
}

// checkReader refuses the archive of an unrelated cluster. A restored cluster reads its predecessor's.
func (p *progress) checkReader(self identity) error {
	if p.owner.origin != self.origin {
		return unusable(textOtherCluster.Text(p.owner.name, p.owner.id))
	}
	return nil
}

// checkWriter also refuses an archive that a later restore of this cluster has taken over.
func (p *progress) checkWriter(self identity) error {
	if err := p.checkReader(self); err != nil || p.owner.id == self.id {
		return err
	}
	if !self.restored.After(p.owner.restored) {
		return unusable(textTakenOver.Text(p.owner.id))
	}
	return nil
}

// removedBelow returns the number below which messages may exist only in PostgreSQL.
func removedBelow(messages fsm.Reader) uint64 {
	moved, _ := message.Moved(messages)
	return max(moved.Number, compliance.ExportCursor(messages).Dropped)
}

// errLoss says that messages are neither in the database nor on the nodes.
var errLoss = unusable(textLoss.Text())

// checkComplete refuses a database that lacks messages below a number.
func (p *progress) checkComplete(below uint64) error {
	if p.emptied || max(p.next, p.lostBelow) < below {
		return unusable(textBehind.Text())
	}
	return nil
}

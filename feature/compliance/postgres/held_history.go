package postgres

import (
	"context"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"

	messagestate "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
)

// secureJIDs is the number of JIDs that one step secures, during which the export waits.
const secureJIDs = 20

// Secured implements compliance.HoldStore.
func (f *Feature) Secured(ctx context.Context, jids []string) (secured bool, err error) {
	if moved, _ := messagestate.Moved(f.messages); moved.Number == 0 && messagestate.Floor(f.messages) == 0 {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	err = f.read(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT NOT EXISTS (SELECT unnest($1::text[]) EXCEPT SELECT jid FROM muster.held)`, jids).Scan(&secured)
	})
	if err != nil {
		return false, unavailable("compliance.hold", textSearchFailed.Text(err.Error()), err)
	}
	return secured, nil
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
	err = tx.SendBatch(ctx, &batch).Close()
	for i := 0; err == nil && i < len(added); i++ {
		err = e.adoptLinks(ctx, tx, p, added[i])
	}
	return len(added) == secureJIDs, err
}

// adoptLinks copies a JID's preserved records that link to files to the nodes, where they keep those from being deleted.
func (e *exporter) adoptLinks(ctx context.Context, tx pgx.Tx, p *progress, name string) error {
	_, err := tx.Exec(ctx, `DECLARE links CURSOR FOR SELECT `+recordValues+`, superseded FROM `+recordTable(p.version)+`
		WHERE recorded AND preserved AND files IS NOT NULL AND (sender = $1 OR recipient = $1 OR archive_from = $1 OR archive_to = $1)`, pgx.QueryExecModeExec, name)
	for more := true; err == nil && more; {
		var records []row
		rows, _ := tx.Query(ctx, `FETCH `+strconv.Itoa(adoptRecords)+` FROM links`, pgx.QueryExecModeDescribeExec)
		if records, err = collectRecords(rows); err == nil {
			more, err = len(records) == adoptRecords, e.adopt(ctx, slices.DeleteFunc(records, e.hasCopy))
		}
	}
	if err == nil {
		_, err = tx.Exec(ctx, `CLOSE links`)
	}
	return err
}

// hasCopy reports whether the nodes have preserved a message with files themselves, under another number.
func (e *exporter) hasCopy(r row) (has bool) {
	if len(r.Files) > 0 && r.Archive != 0 {
		compliance.EachOfFile(e.messages, r.Files[0], func(local *compliance.Record) bool {
			has = local.Archive == r.Archive && local.Time.Equal(r.Time)
			return !has
		})
	}
	return has
}

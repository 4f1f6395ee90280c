package postgres

import (
	"context"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"

	messagestate "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
)

// secureJIDs is the number of JIDs that one step secures, during which the export waits.
const secureJIDs = 20

const namesAny = `(sender = ANY($1::text[]) OR recipient = ANY($1) OR archive_from = ANY($1) OR archive_to = ANY($1))`

// withConversations ends a JID in muster.held whose conversations with duties have become records too. Release 2.0 omitted those.
const withConversations = "/conversations"

// heldKeys returns the rows that muster.held has for secured JIDs.
func heldKeys(control fsm.Reader, jids []string) []string {
	if !compliance.HasHadDuties(control) {
		return jids
	}

	keys := make([]string, len(jids))
	for i, j := range jids {
		keys[i] = j + withConversations
	}
	return keys
}

// Secured implements compliance.HoldStore.
func (f *Feature) Secured(ctx context.Context, jids []string) (secured bool, err error) {
	if moved, _ := messagestate.Moved(f.messages); moved.Number == 0 && messagestate.Floor(f.messages) == 0 {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	err = f.read(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, `SELECT NOT EXISTS (SELECT unnest($1::text[]) EXCEPT SELECT jid FROM muster.held)`, heldKeys(f.control, jids)).Scan(&secured)
	})
	if err != nil {
		return false, unavailable("compliance.hold", textSearchFailed.Text(err.Error()), err)
	}
	return secured, nil
}

// secureHolds makes records of the moved history of newly held JIDs. The nodes do the same for the history that they have.
func (e *exporter) secureHolds(ctx context.Context, tx pgx.Tx, p *progress, held []string) (more bool, err error) {
	held = heldKeys(e.control, held)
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
	if len(added) == 0 {
		return false, nil
	}
	moved, _ := messagestate.Moved(e.messages)
	moved.Number = max(moved.Number, messagestate.Floor(e.messages))
	names, err := e.withRoomsOf(ctx, tx, added)
	if err != nil {
		return false, err
	}

	// A private room message has a record apart from its archived copies.
	_, err = tx.Exec(ctx, `UPDATE muster.messages m SET recorded = true, preserved = true WHERE NOT recorded AND (number < $2 OR superseded) AND `+namesAny+`
		AND (type <> 'private' OR NOT EXISTS (SELECT FROM muster.messages r
			WHERE r.sent_at BETWEEN m.sent_at - interval '10 s' AND m.sent_at + interval '10 s' AND r.recorded AND r.archive = 0 AND NOT r.preserved
			AND r.room = m.room AND m.sender IN (r.sender, r.room) AND m.recipient IN (r.recipient, r.room) AND r.body IS NOT DISTINCT FROM m.body))`, names, moved.Number)
	if err == nil {
		err = e.adoptLinks(ctx, tx, p, names)
	}
	return len(added) == secureJIDs, err
}

// withRoomsOf returns the JIDs of rows of muster.held, and those of their conversations with duties that have rows.
func (e *exporter) withRoomsOf(ctx context.Context, tx pgx.Tx, keys []string) (all []string, err error) {
	var prefixes []string
	for _, key := range keys {
		all = append(all, compliance.Bare(key))
		for _, c := range compliance.ConversationsOfHolders(e.control, compliance.Bare(key)) {
			prefixes = append(prefixes, c.JID)
		}
	}

	rows, _ := tx.Query(ctx, `SELECT DISTINCT room FROM unnest($1::text[]) c(prefix),
		LATERAL (SELECT room FROM muster.messages WHERE `+underPrefix+` AND room IS NOT NULL OFFSET 0) m`, prefixes)
	rooms, err := pgx.CollectRows(rows, pgx.RowTo[string])
	return append(all, rooms...), err
}

// adoptLinks copies some JIDs' preserved records that link to files to the nodes, where they keep those from being deleted.
func (e *exporter) adoptLinks(ctx context.Context, tx pgx.Tx, p *progress, names []string) error {
	_, err := tx.Exec(ctx, `DECLARE links CURSOR FOR SELECT `+recordValues+`, superseded FROM `+recordTable(p.version)+`
		WHERE recorded AND preserved AND files IS NOT NULL AND `+namesAny, pgx.QueryExecModeExec, names)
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

package postgres

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	compliance "muster/feature/records/state"
	"muster/fsm/audit"
	"muster/log"
)

// The database has its own list of the legal holds, so that they survive a restore of the cluster from an older backup.

const (
	adoptedJIDs = 5000 // in one entry

	// Before cluster version 6, the database has only the held JIDs.
	unnamedHold   = "Adopted from PostgreSQL"
	unnamedReason = "These JIDs were under a legal hold before the cluster was restored."
)

// guard returns the guard for deletions in a transaction, once the cluster knows all holds of the database.
func (e *exporter) guard(ctx context.Context, tx pgx.Tx) (*compliance.Guard, error) {
	if err := e.syncHolds(ctx, tx); err != nil {
		return nil, err
	}
	return compliance.NewGuard(e.control, e.messages, time.Now()), nil
}

// syncHolds adopts the holds that the cluster neither has nor has released, and then stores the cluster's.
func (e *exporter) syncHolds(ctx context.Context, tx pgx.Tx) error {
	e.holdsSynced = time.Now()
	rows, _ := tx.Query(ctx, `SELECT name, reason, placed_by, placed_at, jids FROM muster.holds`)
	stored, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) (h compliance.Hold, err error) {
		return h, r.Scan(&h.Name, &h.Reason, &h.By, &h.Time, &h.JIDs)
	})
	if err != nil {
		return err
	}
	var batch pgx.Batch
	current, unchanged := holdsByName(compliance.Holds(e.control)), map[string]bool{}
	for _, h := range stored {
		have := current[h.Name]
		switch {
		case compliance.Released(e.control, h.Name, h.Time):
			batch.Queue(`DELETE FROM muster.holds WHERE name = $1`, h.Name)
		case !containsAll(have.JIDs, h.JIDs):
			if err := e.adoptHold(ctx, h); err != nil {
				return err
			}
			unchanged[h.Name] = true // until the next time
		default:
			unchanged[h.Name] = len(have.JIDs) == len(h.JIDs) && storable(have.Reason) == h.Reason
		}
	}
	for _, h := range current {
		if !unchanged[storable(h.Name)] {
			batch.Queue(`INSERT INTO muster.holds VALUES ($1, $2, $3, $4, $5) ON CONFLICT (name) DO UPDATE SET reason = $2, jids = $5`,
				storable(h.Name), storable(h.Reason), storable(h.By), h.Time, h.JIDs)
		}
	}
	return tx.SendBatch(ctx, &batch).Close()
}

func holdsByName(all []compliance.Hold) map[string]compliance.Hold {
	byName := map[string]compliance.Hold{}
	for _, h := range all {
		byName[storable(h.Name)] = h
	}
	return byName
}

func containsAll(sorted, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(j string) bool {
		_, found := slices.BinarySearch(sorted, j)
		return !found
	})
}

func (e *exporter) adoptHold(ctx context.Context, h compliance.Hold) error {
	all := h.JIDs
	for h.JIDs = range slices.Chunk(all, adoptedJIDs) {
		entries := []*log.Entry{compliance.AdoptHoldEntry(h)}
		for _, part := range audit.Split(h.Name + " " + strings.Join(h.JIDs, " ")) {
			entries = append(entries, audit.Entry(audit.Event{Operation: "compliance.adopt", Subject: part}))
		}
		if err := e.proposeControl(ctx, entries...); err != nil {
			return err
		}
	}
	e.logger.Warn("postgresql_hold_adopted", "hold", h.Name, "jids", len(all))
	return nil
}

// adoptUnnamed adopts the held JIDs that belong to no hold, before a restored cluster discards that list.
func (e *exporter) adoptUnnamed(ctx context.Context, tx pgx.Tx) error {
	rows, _ := tx.Query(ctx, `SELECT split_part(jid, '/', 1) FROM muster.held EXCEPT SELECT unnest(jids) FROM muster.holds`)
	jids, err := pgx.CollectRows(rows, pgx.RowTo[string])
	held := compliance.Held(e.control)
	if jids = slices.DeleteFunc(jids, func(j string) bool { return held.Listed[j] }); err != nil || len(jids) == 0 {
		return err
	}
	return e.adoptHold(ctx, compliance.Hold{Name: unnamedHold, Reason: unnamedReason, By: "system", Time: time.Now(), JIDs: jids})
}

func (e *exporter) proposeControl(ctx context.Context, entries ...*log.Entry) error {
	ctx, cancel := context.WithTimeout(ctx, proposeLimit)
	defer cancel()
	return e.change(ctx, entries...)
}

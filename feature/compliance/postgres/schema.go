package postgres

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

//go:embed schema/*.sql
var schemaFiles embed.FS

// migrations are the files of the schema in order. A schema's version is the number of those applied.
var migrations, _ = fs.Glob(schemaFiles, "schema/*.sql")

// handoverSchema is the first schema with muster.handovers.
const handoverSchema = 3

// tagSchema is the first schema with muster.messages.archive_tag.
const tagSchema = 4

// ownerSchema is the first schema with owners' IDs and reversible deletions.
const ownerSchema = 5

// migrationLock is the key of the advisory lock under which nodes migrate: "muster" in ASCII.
const migrationLock = 0x6d7573746572

// querier is a connection or a transaction.
type querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

func newestSchema() int { return len(migrations) }

// schemaVersion returns 0 for an empty database, and refuses the schema of a newer release.
// The version is a function rather than a row, so that it survives TRUNCATE.
func schemaVersion(ctx context.Context, q querier) (version int, err error) {
	var exists bool
	err = q.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
		WHERE n.nspname = 'muster' AND p.proname = 'schema_version')`).Scan(&exists)
	if err != nil || !exists {
		return 0, err
	}
	if err = q.QueryRow(ctx, `SELECT muster.schema_version()`).Scan(&version); err != nil {
		return 0, err
	}
	return version, checkVersion(version)
}

func checkVersion(version int) error {
	if version > len(migrations) {
		return unusable(textNewerSchema.Text(version, len(migrations)))
	}
	return nil
}

// migrate brings the schema up to a version in one transaction. allowed is asked before an existing schema is changed.
func migrate(ctx context.Context, conn *pgx.Conn, to int, allowed func(pgx.Tx) error) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock($1)`, migrationLock); err != nil {
			return err
		}
		version, err := schemaVersion(ctx, tx)
		if err != nil || version >= to {
			return err
		}
		if version > 0 {
			err = allowed(tx)
		} else { // CREATE SCHEMA IF NOT EXISTS requires the right to create one even if it exists
			_, err = tx.Exec(ctx, `DO $$ BEGIN IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'muster') THEN CREATE SCHEMA muster; END IF; END $$`)
		}
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, `SET LOCAL lock_timeout = '2s'`); err != nil { // all reads queue behind a waiting ALTER TABLE
			return err
		}
		for _, name := range migrations[version:to] {
			sql, _ := schemaFiles.ReadFile(name) // it was listed
			if _, err := tx.Exec(ctx, string(sql)); sqlState(err) == stateLocked {
				return unusable(textLocked.Text())
			} else if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		_, err = tx.Exec(ctx, fmt.Sprintf(`CREATE OR REPLACE FUNCTION muster.schema_version() RETURNS integer LANGUAGE sql AS 'SELECT %d'`, to))
		return err
	})
}

// lacksSchema reports whether an error says that the schema has not been created.
func lacksSchema(err error) bool {
	return sqlState(err) == stateNoTable || sqlState(err) == stateNoSchema
}

const partitionLayout = "messages_2006_01"

func monthOf(t time.Time) time.Time {
	t = t.UTC()
	return time.Date(t.Year(), t.Month(), 1, 0, 0, 0, 0, time.UTC)
}

// addPartitions creates the partitions that rows with these times need.
func addPartitions(ctx context.Context, tx pgx.Tx, times []time.Time) error {
	var months []time.Time
	for _, at := range times {
		if month := monthOf(at); !slices.Contains(months, month) {
			if err := addPartition(ctx, tx, month); err != nil {
				return err
			}
			months = append(months, month)
		}
	}
	return nil
}

// addPartition creates a month's partition unless it exists. Attaching a table, unlike PARTITION OF, does not wait for readers.
func addPartition(ctx context.Context, tx pgx.Tx, month time.Time) error {
	name := "muster." + month.Format(partitionLayout)
	var exists bool
	if err := tx.QueryRow(ctx, `SELECT to_regclass($1) IS NOT NULL`, name).Scan(&exists); err != nil || exists {
		return err
	}
	_, err := tx.Exec(ctx, fmt.Sprintf(`CREATE TABLE %[1]s (LIKE muster.messages INCLUDING CONSTRAINTS);
		ALTER TABLE muster.messages ATTACH PARTITION %[1]s FOR VALUES FROM ('%s') TO ('%s')`,
		name, month.Format(time.RFC3339), month.AddDate(0, 1, 0).Format(time.RFC3339)))
	return err
}

// dropEmptyPartitions frees the space of past months that retention has emptied. It gives up quickly if they are being read.
func dropEmptyPartitions(ctx context.Context, tx pgx.Tx, now time.Time) error {
	rows, _ := tx.Query(ctx, `SELECT c.relname FROM pg_inherits i JOIN pg_class c ON c.oid = i.inhrelid WHERE i.inhparent = 'muster.messages'::regclass`)
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return err
	}
	for _, name := range names {
		if month, err := time.Parse(partitionLayout, name); err != nil || !month.Before(monthOf(now)) {
			continue
		}
		_, err := tx.Exec(ctx, fmt.Sprintf(`DO $$ BEGIN
			IF NOT EXISTS (SELECT FROM muster.%[1]s) THEN SET LOCAL lock_timeout = '200ms'; DROP TABLE muster.%[1]s; END IF;
			EXCEPTION WHEN lock_not_available THEN NULL; END $$`, name))
		if err != nil {
			return err
		}
	}
	return nil
}

package postgres

import (
	"context"
	_ "embed"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// viewsRevision increases with each change of views.sql.
const viewsRevision = 2

// Muster does not read the views of views.sql, so they are not part of the schema version: nodes of an earlier release,
// which refuse a newer schema, keep working with the database during a rolling upgrade.
//
//go:embed views.sql
var viewsSQL string

// updateViews installs this release's views unless the database has these or later ones. It never holds up the export:
// after a failure, such as a report that is reading a view, the next maintenance tries again.
func (e *exporter) updateViews(ctx context.Context, conn *pgx.Conn) error {
	directions := "('I')"
	if e.live.Bool(setLogOutbound) {
		directions += ", ('O')"
	}
	var (
		installed string
		revision  int
	)
	wanted := fmt.Sprintf("Muster views, revision %d, directions %s", viewsRevision, directions)
	err := conn.QueryRow(ctx, `SELECT coalesce(c, ''), coalesce(substring(c FROM 'revision (\d+)')::int, 0)
		FROM obj_description(to_regclass('muster.tc_messages'), 'pg_class') c`).Scan(&installed, &revision)
	if err != nil || installed == wanted || revision > viewsRevision {
		return err
	}
	err = pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, fmt.Sprintf("SET LOCAL lock_timeout = '200ms'; SELECT pg_advisory_xact_lock(%d);\n%s\nCOMMENT ON VIEW muster.tc_messages IS $$%s$$",
			migrationLock, strings.Replace(viewsSQL, "/* directions */", directions, 1), wanted))
		return err
	})
	if sqlState(err) == "" {
		return err
	}
	if text := describe(err); text != e.viewsProblem {
		e.viewsProblem = text
		e.logger.Warn("postgresql_views_outdated", "error", text)
	}
	return nil
}

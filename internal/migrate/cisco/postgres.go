package cisco

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	neturl "net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"muster/internal/fault"
	"muster/internal/security/fips"
)

const (
	connectTimeout = 15 * time.Second
	lockTimeout    = "30s"
	readTimeout    = 2 * time.Minute  // for the next row
	searchTimeout  = 30 * time.Minute // with --since, the server may read most of a table before it finds a row

	undefinedTable   = "42P01" // SQLSTATE
	lockNotAvailable = "55P03"
)

// IsDatabase reports whether a source is a PostgreSQL URL.
func IsDatabase(source string) bool {
	return strings.HasPrefix(source, "postgresql://") || strings.HasPrefix(source, "postgres://")
}

type database struct {
	name   string // without credentials
	config *pgconn.Config
}

// AddRemoteDatabase is AddDatabase for a caller who must not use this machine's files, sockets or stored passwords.
func (s *Sources) AddRemoteDatabase(ctx context.Context, url, password string) error {
	u, err := neturl.Parse(url)
	if err != nil || !IsDatabase(url) || u.Hostname() == "" || strings.ContainsAny(u.Host, "/,%") || u.User.Username() == "" {
		return invalid("a database URL must have the form postgresql://USER@HOST:PORT/DATABASE; export the tables of Oracle or SQL Server as CSV files")
	}
	if _, has := u.User.Password(); has {
		return invalid("enter the database password in its own field, and not in the URL")
	}
	query := u.Query()
	for name := range query {
		if !slices.Contains([]string{"sslmode", "search_path", "lock_timeout"}, name) {
			return invalid("the URL parameter %s requires `muster cisco import`; the console accepts sslmode, search_path and lock_timeout", name)
		}
	}
	checked := neturl.URL{Scheme: u.Scheme, User: u.User, Host: u.Host, Path: u.Path, RawQuery: query.Encode()}
	return s.AddDatabase(ctx, checked.String(), cmp.Or(password, "none")) // an empty one would select the stored passwords
}

// parseURL is pgconn.ParseConfig, but the default of sslmode is verify-full, unless the server is on this machine.
func parseURL(url string) (*pgconn.Config, error) {
	config, err := pgconn.ParseConfig(url)
	if err != nil {
		return nil, err
	}

	base, query, _ := strings.Cut(url, "?")
	parameters, _ := neturl.ParseQuery(query) // ParseConfig has accepted it
	chosen := parameters.Has("sslmode") || os.Getenv("PGSSLMODE") != ""
	local := isLocal(config.Host) && !slices.ContainsFunc(config.Fallbacks, func(f *pgconn.FallbackConfig) bool { return !isLocal(f.Host) })
	if chosen || local {
		return config, nil
	}
	return pgconn.ParseConfig(base + "?" + strings.TrimPrefix(query+"&sslmode=verify-full", "&"))
}

// isLocal reports whether a host is a Unix socket's directory or loopback.
func isLocal(host string) bool {
	ip, _ := netip.ParseAddr(host) // the zero address is no loopback
	return ip.IsLoopback() || host == "localhost" || strings.HasPrefix(host, "/")
}

// AddDatabase adds the tables of a PostgreSQL database. Without a password, the rules of libpq apply.
func (s *Sources) AddDatabase(ctx context.Context, url, password string) error {
	config, err := parseURL(url)
	if err != nil { // its text may contain the password
		return invalid("the PostgreSQL URL is invalid, or names a certificate file that cannot be read: expected postgresql://USER@HOST:PORT/DATABASE")
	}
	config.Password, config.ConnectTimeout = cmp.Or(password, config.Password), cmp.Or(config.ConnectTimeout, connectTimeout)
	if fips.Enabled() {
		if config.RequireAuth != "" && config.RequireAuth != "scram-sha-256" {
			return invalid("in FIPS mode, require_auth must be scram-sha-256 or omitted")
		}
		config.RequireAuth = cmp.Or(config.RequireAuth, "!md5")
	}
	config.RuntimeParams["application_name"] = "muster cisco import"
	db, before := database{fmt.Sprintf("%s:%d/%s", config.Host, config.Port, config.Database), config}, len(s.Found)
	for _, t := range tables {
		columns, err := db.query(ctx, t, "SELECT * FROM "+t.name+" LIMIT 0", readTimeout, nil)
		var refusal *pgconn.PgError
		if errors.As(err, &refusal) && refusal.Code == undefinedTable {
			continue
		} else if t == aftLog && (refusal != nil || err == nil && len(t.missing(columns)) > 0) { // only transferred files require it
			s.Found = append(s.Found, db.name+": aft_log is ignored, because it cannot be read or lacks columns")
			continue
		} else if err != nil {
			return err
		}
		if missing := t.missing(columns); len(missing) > 0 {
			return invalid("%s: the table %s lacks the columns %s; check that this is the external database of IM and Presence", db.name, t.name, strings.Join(missing, ", "))
		}
		wanted := slices.DeleteFunc(slices.Concat(t.required, t.optional), func(c string) bool { return !slices.Contains(columns, c) })
		s.add(db.name, t, db.scanner(t, wanted))
	}
	if len(s.Found) == before {
		return invalid("%s has none of the tables tc_rooms, tc_users, tc_msgarchive, jm and aft_log: check the database name, or add ?search_path=SCHEMA to the URL", db.name)
	}
	return nil
}

func (db database) scanner(t *table, columns []string) scanner {
	return func(ctx context.Context, s selection, visit func(*row) error) error {
		sql := "SELECT " + strings.Join(columns, ", ") + " FROM " + t.name
		timeout := readTimeout
		if !s.since.IsZero() { // a day earlier covers every time zone
			timeout = searchTimeout
			sql += " WHERE sent_date >= '" + s.since.UTC().AddDate(0, 0, -1).Format(time.DateTime) + "'"
		}
		if s.limit > 0 {
			sql += fmt.Sprint(" LIMIT ", s.limit)
		}
		_, err := db.query(ctx, t, sql, timeout, visit)
		return err
	}
}

// query streams a result in a read-only transaction. It has its own connection, because an idle one would not outlast another source's import.
// The timeout limits each wait for the server, and excludes the time spent in visit.
func (db database) query(parent context.Context, t *table, sql string, timeout time.Duration, visit func(*row) error) (columns []string, err error) {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	idle := time.AfterFunc(timeout, cancel)
	defer idle.Stop()
	failed := func(err error) error {
		why := err.Error()
		var refusal *pgconn.PgError
		switch {
		case parent.Err() != nil:
			why = "the import was interrupted"
		case ctx.Err() != nil:
			why = fmt.Sprintf("no response for %.0f minutes; check the database server and the network, and import again", timeout.Minutes())
		case errors.As(err, &refusal) && refusal.Code == lockNotAvailable:
			why = "the table is locked by another session; wait for that session or end it (see pg_locks), and import again"
		case strings.Contains(why, "tls error") || strings.Contains(why, "x509:"):
			why += "; name the server's CA with ?sslrootcert=FILE in the URL, or accept an unverified server with ?sslmode=prefer"
		}
		return &fault.Error{Code: fault.Unavailable, Op: operation, Subject: db.name, Err: err, Text: "cannot read " + t.name + " from PostgreSQL at " + db.name + ": " + why}
	}
	conn, err := pgconn.ConnectConfig(ctx, db.config)
	if err != nil {
		return nil, failed(err)
	}
	defer conn.Close(ctx)
	begin := "BEGIN READ ONLY; SET LOCAL DateStyle = ISO; SET LOCAL client_encoding = 'UTF8'; SET LOCAL statement_timeout = 0"
	if db.config.RuntimeParams["lock_timeout"] == "" {
		begin += "; SET LOCAL lock_timeout = '" + lockTimeout + "'"
	}
	if err := conn.Exec(ctx, begin).Close(); err != nil {
		return nil, failed(err)
	}
	result := conn.ExecParams(ctx, sql, nil, nil, nil, nil)
	for _, f := range result.FieldDescriptions() {
		columns = append(columns, f.Name)
	}
	r := &row{columns: columns, cells: make([]string, len(columns)), where: func() string { return db.name + ", table " + t.name }}
	for result.NextRow() {
		for i, value := range result.Values() {
			r.cells[i] = string(value)
		}
		idle.Stop()
		if err := visit(r); err != nil {
			return nil, err
		}
		idle.Reset(timeout)
	}
	if _, err := result.Close(); err != nil {
		return nil, failed(err)
	}
	return columns, nil
}

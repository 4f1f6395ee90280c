package postgres

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"muster/fsm/config"
	"muster/internal/network/sockets"
	"muster/internal/outside"
	"muster/internal/process/pause"
	"muster/internal/security/fips"
	"muster/internal/security/tlspolicy"
)

const (
	systemName     = "postgresql"
	connectTimeout = 2 * time.Second  // leaves blocking mode the time to try a second server
	acquireTimeout = 15 * time.Second // for a free connection, including those that turn out to be dead
	workTimeout    = 15 * time.Minute // a rename or purge can update millions of rows; the watchdog finds a dead server earlier
	minVersion     = 13
)

// lane separates the connections by purpose, so that slow searches cannot hold up the export or blocking mode.
type lane uint8

const (
	writeLane lane = iota // export, blocking mode, retention
	readLane              // MAM, compliance search
)

// laneSize is the maximum number of connections of a lane on one node.
var laneSize = [...]int32{writeLane: 4, readLane: 6}

// client holds this node's connections. A change of the settings replaces them.
type client struct {
	live     *config.Live
	password func() string
	system   *outside.System

	watchEvery time.Duration
	rejections rejections

	mu      sync.Mutex
	account account
	pools   map[poolKey]*pgxpool.Pool
	primary string // the server that worked last
}

type poolKey struct {
	server string
	lane   lane
}

func newClient(hub *outside.Hub, live *config.Live, password func() string) *client {
	c := &client{live: live, password: password, watchEvery: watchEvery, pools: map[poolKey]*pgxpool.Pool{}}
	c.system = hub.System(outside.Spec{Name: systemName, Test: "muster test postgresql", Eager: true, OwnAlarm: true,
		Backoff: pause.Backoff{First: 250 * time.Millisecond, Max: 5 * time.Second},
		Config: func() outside.Config {
			servers := c.servers()
			if len(servers) == 0 {
				return outside.Config{}
			}
			return outside.Config{Servers: servers, Credentials: live.String(setUser) + "\x00" + password()}
		}})
	return c
}

func (c *client) servers() []string { return strings.Fields(c.live.String(setServers)) }

// lastServer returns the server that worked last; "" if none has.
func (c *client) lastServer() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.primary
}

// do runs work on a connection to the primary server. After a failure it may run again on the next server.
func (c *client) do(ctx context.Context, l lane, work func(ctx context.Context, conn *pgx.Conn) error) error {
	var found error // the primary's own failure says more than that another server is a standby
	err := c.system.Do(outside.Prefer(ctx, c.lastServer()), func(ctx context.Context, server string) error {
		now := accountOf(c.live, c.password())
		err := c.rejections.recent(now, server)
		if err != nil {
			return err
		}
		reached, err := c.exchange(ctx, now, poolKey{server, l}, work)
		if err = classify(err); reached || found == nil && !errors.Is(err, errStandby) {
			found = err
		}
		if sqlState(err) == stateBadPassword {
			return c.rejections.add(now, server, c.servers(), err)
		}
		return err
	})
	if outside.ClassOf(err) == outside.Temporary && found != nil {
		return found
	}
	return err
}

// exchange runs work on one server. reached says that the server is a usable primary.
func (c *client) exchange(ctx context.Context, a account, key poolKey, work func(context.Context, *pgx.Conn) error) (reached bool, err error) {
	pool, err := c.pool(a, key)
	if err != nil {
		return false, err
	}
	waiting, cancel := context.WithTimeout(ctx, acquireTimeout)
	defer cancel()
	conn, err := pool.Acquire(waiting)
	if err != nil {
		return false, err
	}
	defer conn.Release()
	working, cancel := context.WithTimeout(ctx, workTimeout)
	defer cancel()
	working, stop := c.watch(working, key.server, conn.Conn())
	defer stop()
	if err = work(working, conn.Conn()); err == nil {
		c.mu.Lock()
		c.primary = key.server
		c.mu.Unlock()
		return true, nil
	}
	if conn.Conn().IsClosed() && ctx.Err() == nil || sqlState(err) == stateReadOnly {
		pool.Reset() // the server restarted, went silent or was demoted, so the other connections are useless too
	}
	if errors.Is(context.Cause(working), errSilent) {
		return true, errSilent
	}
	return true, err
}

func (c *client) pool(now account, key poolKey) (*pgxpool.Pool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if pool := c.pools[key]; pool != nil && now == c.account {
		return pool, nil
	}
	c.dropLocked(now)
	conf, err := now.poolConfig(key.server)
	if err != nil {
		return nil, err
	}
	conf.MaxConns = laneSize[key.lane]
	conf.AfterConnect = checkServer
	if key.lane == readLane { // the best plan depends on the arguments
		conf.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), conf)
	if err == nil {
		c.pools[key] = pool
	}
	return pool, err
}

// dropLocked closes the connections that the settings no longer describe.
func (c *client) dropLocked(now account) {
	servers := c.servers()
	for key, pool := range c.pools { // order: any
		if now != c.account || !slices.Contains(servers, key.server) {
			delete(c.pools, key)
			go pool.Close() // waits for connections in use
		}
	}
	c.account = now
}

func (c *client) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropLocked(account{})
}

// poolConfig takes the server, the credentials and TLS from the settings alone, whatever the PG* environment variables say.
func (a account) poolConfig(server string) (*pgxpool.Config, error) {
	host, port, err := splitServer(server)
	if err != nil {
		return nil, err
	}
	conf, err := pgxpool.ParseConfig("host=localhost user=muster password=unused sslmode=disable")
	if err != nil {
		return nil, err
	}
	conf.MaxConnIdleTime, conf.PingTimeout = 5*time.Minute, connectTimeout
	c := conf.ConnConfig
	c.Host, c.Port, c.Database, c.User, c.Password, c.Fallbacks = host, port, a.database, a.user, a.password, nil
	c.ConnectTimeout = connectTimeout
	if fips.Enabled() {
		c.RequireAuth = "!md5"
	}
	c.DialFunc = (&sockets.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3}}).DialContext
	c.RuntimeParams = map[string]string{"application_name": "muster", "client_encoding": "UTF8"}
	if a.tls {
		a.secure(conf, host, server)
	}
	return conf, nil
}

// secure makes each connection use TLS under the policy of that moment.
func (a account) secure(conf *pgxpool.Config, host, server string) {
	link := tlspolicy.Link{Host: host, CAs: a.authorities}
	conf.ConnConfig.TLSConfig = a.policy.Config(link) // for connections outside the pool
	conf.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
		c.TLSConfig = a.policy.Config(link)
		return nil
	}
	conf.ConnConfig.AfterNetConnect = func(ctx context.Context, _ *pgconn.Config, conn net.Conn) (net.Conn, error) {
		secured := conn.(*tls.Conn)
		err := secured.HandshakeContext(ctx)
		if err == nil {
			a.policy.Watch(server, secured)
		}
		return conn, a.policy.Failed(server, err)
	}
}

var errStandby = errors.New("the server is a read-only standby")

// checkServer refuses a server that cannot store the archive, and prepares the session.
func checkServer(ctx context.Context, conn *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout) // the pool's context has no deadline
	defer cancel()
	var (
		backend  int
		version  int
		encoding string
		readOnly bool
	)
	err := conn.QueryRow(ctx, `SELECT current_setting('server_version_num')::int / 10000, current_setting('server_encoding'),
		current_setting('transaction_read_only')::bool, pg_backend_pid()`).Scan(&version, &encoding, &readOnly, &backend)
	switch {
	case err != nil:
		return err
	case readOnly:
		return errStandby
	case version < minVersion:
		return unusable(textOldServer.Text(version, minVersion))
	case encoding != "UTF8":
		return unusable(textEncoding.Text(encoding))
	}
	conn.PgConn().CustomData()[backendKey] = backend // a pooler reports another in the handshake
	// A commit must be durable, and a node that is cut off in a transaction must not keep the cursor locked.
	_, err = conn.Exec(ctx, `SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off';
		SET idle_in_transaction_session_timeout = '15s'; SET statement_timeout = '10min'; SET jit = off;
		SET default_transaction_isolation = 'read committed'; SET client_min_messages = warning`)
	return err
}

// unusable says why a database that responds cannot be used until an administrator acts.
type unusable string

func (u unusable) Error() string { return string(u) }

func isUnusable(err error) bool {
	_, ok := errors.AsType[unusable](err)
	return ok
}

// SQLSTATE codes (PostgreSQL manual, appendix A).
const (
	stateReadOnly      = "25006"
	stateBadPassword   = "28P01"
	stateNoTable       = "42P01"
	stateLocked        = "55P03"
	stateNoSchema      = "3F000"
	stateCheckFailed   = "23514"
	stateRaised        = "P0001" // by a trigger
	classDataException = "22"
	classLimitExceeded = "54"
)

func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

// rejectsData reports whether PostgreSQL refused the content of a row, so that a retry would fail too.
func rejectsData(err error) bool {
	state := sqlState(err)
	return strings.HasPrefix(state, classDataException) || strings.HasPrefix(state, classLimitExceeded) || state == stateCheckFailed || state == stateRaised
}

// classify gives an error its class of package outside, and a text of one line. Whether a rejected password
// suspends the system is up to rejections.
func classify(err error) error {
	if err == nil || isUnusable(err) || errors.Is(err, errStandby) {
		return err
	}
	short := &failure{err, describe(err)}
	if rejectsData(err) {
		return outside.Refused.Mark(short)
	}
	return short
}

type failure struct {
	cause error
	text  string
}

func (f *failure) Error() string { return f.text }
func (f *failure) Unwrap() error { return f.cause }

// describe omits pgx's account of every address it tried, and PostgreSQL's details, which can quote a message.
func describe(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return fmt.Sprintf("%s (SQLSTATE %s)", e.Message, e.Code)
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return textCertificate.Text(e.Err.Error())
	}
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e.Error()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "timeout"
	}
	if e, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		err = e.Unwrap()
	}
	return strings.Join(strings.Fields(err.Error()), " ")
}

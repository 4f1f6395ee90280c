package postgres

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/internal/security/tlspolicy"
)

const (
	secretName  = "postgresql.password"
	defaultPort = 5432
	maxServers  = 8  // each may take connectTimeout before the next is tried
	maxName     = 63 // bytes of a PostgreSQL identifier

	tlsVerify = "verify-full"
	tlsOff    = "disable"
)

var (
	setServers = config.String("postgresql.servers", "", checkServers, config.Cluster,
		"PostgreSQL servers of the external message archive, as HOST or HOST:PORT. Muster connects to the server that accepts writes (the primary). Empty: no external database.").List(config.Spaces)
	setDatabase = config.String("postgresql.database", "muster", checkName, config.Cluster,
		"Name of the PostgreSQL database. It must use the UTF8 encoding and belong to this cluster alone.")
	setUser = config.String("postgresql.user", "muster", checkName, config.Cluster,
		"PostgreSQL role that owns the database. Set its password with muster secret set postgresql.")
	setTLS = config.Enum("postgresql.tls", tlsVerify, []string{tlsVerify, tlsOff}, config.Cluster,
		"TLS mode for PostgreSQL. verify-full: encrypt, and verify the certificate and host name. disable: send messages unencrypted.")
	setAuthorities = config.Certificates("postgresql.authorities",
		"CA certificates (PEM) for verifying PostgreSQL servers. Empty: use tls.trusted_cas and the system's CAs.")
	setBlocking = config.Bool("postgresql.blocking", false, config.Cluster,
		"Whether a message is delivered only after PostgreSQL has committed a row for it. While PostgreSQL is unavailable, senders get an error.")
	setLocalRetention = config.Duration("postgresql.local_retention", 0, 0, 100*365*24*time.Hour, config.Cluster,
		"Retention period on the nodes for messages that have been exported to PostgreSQL, such as 30d. Older messages are read from PostgreSQL. 0: nodes store all messages.")
	setLogOutbound = config.Bool("postgresql.log_outbound", false, config.Cluster,
		"Whether the Cisco-compatible SQL view jm also has an outbound row (direction O) for each message, as with Cisco's Enable Outbound Message Logging. It applies to existing messages too, and needs no disk space.")
	setMaxLag = config.Duration("postgresql.max_lag", 5*time.Minute, time.Second, 7*24*time.Hour, config.Cluster,
		"Maximum time that a message may wait for export to PostgreSQL before the postgresql-lag alarm is raised.")
)

func checkServers(text string) error {
	servers := strings.Fields(text)
	if len(servers) > maxServers {
		return fmt.Errorf("must list at most %d servers", maxServers)
	}
	for _, server := range servers {
		if _, _, err := splitServer(server); err != nil {
			return err
		}
	}
	return nil
}

// splitServer parses HOST, HOST:PORT, an IPv6 address or [IPv6]:PORT.
func splitServer(server string) (host string, port uint16, err error) {
	host, digits, err := net.SplitHostPort(server)
	if err != nil {
		host, digits = strings.TrimSuffix(strings.TrimPrefix(server, "["), "]"), strconv.Itoa(defaultPort)
	}
	n, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || n == 0 || host == "" || net.ParseIP(host) == nil && strings.ContainsFunc(host, notInHostName) {
		return "", 0, errors.New("must be host names or IP addresses with an optional port, such as db1.example.com db2.example.com:5433")
	}
	return host, uint16(n), nil
}

func notInHostName(r rune) bool {
	return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' || r == '.' || r == '_')
}

func checkName(text string) error {
	if text == "" || len(text) > maxName || strings.ContainsRune(text, 0) {
		return fmt.Errorf("must be a name of 1 to %d bytes", maxName)
	}
	return nil
}

// account is everything but the server that a connection depends on.
type account struct {
	database, user, password string
	tls                      bool
	authorities              string
	policy                   *tlspolicy.Policy
}

func accountOf(live *config.Live, password string) account {
	return account{live.String(setDatabase), live.String(setUser), password, live.String(setTLS) == tlsVerify, live.String(setAuthorities), live.TLS()}
}

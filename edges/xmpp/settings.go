package xmpp

import (
	"log/slog"
	"runtime"
	"time"

	"muster/fsm/config"
	"muster/fsm/token"
)

// Fixed limits of a stream. MaxStanzaBytes is advertised (XEP-0478).
const (
	MaxStanzaBytes    = 256 << 10        // of one stanza on the wire, as other servers
	maxDepthBefore    = 8                // open elements before login: SASL needs 2
	maxElementsBefore = 32               // elements of one item before login: all that can be asked for at login makes 15
	maxBytesBefore    = 64 << 10         // of all that one connection sends before login; five tries need 5 KiB
	maxBearerBytes    = 48 << 10         // of one element before login while OpenID Connect is configured: the largest token in base64
	maxTries          = 5                // logins tried on one connection (RFC 6120 section 6.4.5 allows 2 to 5)
	maxRounds         = 4                // messages of one login attempt; SCRAM needs 2
	maxBinds          = 5                // failed bind requests on one stream
	partialTimeout    = 2 * time.Minute  // for a stanza that has begun to arrive: 256 KiB at 2 KiB/s
	closeTimeout      = 5 * time.Second  // for the last bytes of a stream that the server ends
	partingTime       = time.Second / 3  // for a client that has ended its stream to hang up first
	bindTimeout       = 20 * time.Second // for the router to attach a session
	hangUpAfter       = time.Second      // a connection that waited for so long is looked at before its handshake: its client may have given up
	minKey            = 16               // bytes of the cluster's secret
)

// The settings of client connections.
var (
	setPerAddress = config.Int("c2s.unauthenticated_per_address", 100, 1, 1_000_000, config.Node,
		"Maximum unauthenticated client connections per IP address and node.")
	setUnauthenticated = config.Int("c2s.unauthenticated", 5_000, 1, 1_000_000, config.Node,
		"Maximum unauthenticated client connections per node.")
	setRatePerAddress = config.Int("c2s.connection_rate_per_address", 50, 1, 1_000_000, config.Node,
		"Maximum new client connections per second from one IP address. Burst: four times this value.")
	setRate = config.Int("c2s.connection_rate", 2_000, 1, 1_000_000, config.Node,
		"Maximum new client connections per second and node. Further connections wait.")
	setLoginShare = config.Int("c2s.login_share", 100, 1, 1_000, config.Node,
		"Maximum concurrent TLS handshakes and password checks, as a percentage of the node's CPU cores. 100: one per core; 200: two per core.")
	setLoginQueue = config.Int("c2s.login_queue", 10_000, 1, 1_000_000, config.Node,
		"Maximum client connections queued for a TLS handshake, per node. Further connections are rejected.")
	setLoginWait = config.Duration("c2s.login_wait", 15*time.Second, 100*time.Millisecond, 10*time.Minute, config.Node,
		"Maximum time a client connection is queued for its TLS handshake before it is closed.")
	setHeaderTimeout = config.Duration("c2s.header_timeout", 10*time.Second, 100*time.Millisecond, 5*time.Minute, config.Cluster,
		"Timeout from connecting to the first XMPP stream header, including a direct TLS handshake but not time in the login queue.")
	setLoginTimeout = config.Duration("c2s.login_timeout", 30*time.Second, 100*time.Millisecond, 10*time.Minute, config.Cluster,
		"Timeout from connecting to resource binding, excluding time in the login queue.")
	setWriteTimeout = config.Duration("c2s.write_timeout", time.Minute, 100*time.Millisecond, 10*time.Minute, config.Cluster,
		"Write timeout for client connections. A client that reads nothing for this long is disconnected.")
	setIdleTimeout = config.Duration("c2s.idle_timeout", defaultIdle, time.Second, 24*time.Hour, config.Cluster,
		"Idle time after which the server sends a keepalive probe to a client. With the default, an inactive client (XEP-0352), such as a sleeping phone, is probed only after 10 minutes.")
	setProbeTimeout = config.Duration("c2s.probe_timeout", time.Minute, 100*time.Millisecond, time.Hour, config.Cluster,
		"Time a client has to answer a keepalive probe before it is disconnected.")
	setQueueStanzas = config.Int("c2s.queue_stanzas", 50_000, 100, 1_000_000, config.Cluster,
		"Maximum stanzas in a connected client's outbound queue. Set it higher than the number of contacts in the largest roster.")
	setQueueBytes = config.Int("c2s.queue_bytes", 16<<20, 512<<10, 1<<30, config.Cluster,
		"Maximum size of a connected client's outbound queue, in bytes.").Size(config.Bytes)
	setResumeStanzas = config.Int("c2s.resume_queue_stanzas", 1_000, 10, 100_000, config.Cluster,
		"Maximum stanzas queued for a session awaiting resumption, not counting presence. If it is exceeded, the session ends and queued messages become offline messages.")
	setResumeBytes = config.Int("c2s.resume_queue_bytes", 1<<20, 512<<10, 1<<30, config.Cluster,
		"Maximum size of the queue for a session awaiting resumption, in bytes. Presence is limited separately, by c2s.queue_bytes.").Size(config.Bytes)
	setTokenLifetime = config.Duration("c2s.token_lifetime", 21*24*time.Hour, 0, token.MaxDays*24*time.Hour, config.Cluster,
		"Lifetime of a FAST login token (XEP-0484), counted from the end of the day (UTC) it was issued. 0: tokens are off.")
	setTokenRenewal = config.Duration("c2s.token_renewal", 14*24*time.Hour, 0, token.MaxDays*24*time.Hour, config.Cluster,
		"Renewal threshold for FAST login tokens (XEP-0484). A client gets a new token at login if its current token expires within this time.")
	setByteRate = config.Int("c2s.byte_rate", 20<<10, 1<<10, 1<<30, config.Cluster,
		"Inbound rate limit per client connection, in bytes per second. Administrators are exempt.").Size(config.Bytes)
	setByteBurst = config.Int("c2s.byte_burst", 128<<10, 4<<10, 1<<30, config.Cluster,
		"Number of bytes that a client may send at once before the rate limit c2s.byte_rate applies.").Size(config.Bytes)
	setStanzaRate = config.Int("c2s.stanza_rate", 50, 1, 1_000_000, config.Cluster,
		"Inbound rate limit per client connection, in stanzas per second. Administrators are exempt.")
	setStanzaBurst = config.Int("c2s.stanza_burst", 200, 1, 1_000_000, config.Cluster,
		"Number of stanzas that a client may send at once before the rate limit c2s.stanza_rate applies.")
)

func (o *Options) complete() {
	if o.Listen == nil {
		o.Listen = listenTCP
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
}

// cores is the number of CPU cores that the process uses.
func cores() int { return runtime.GOMAXPROCS(0) }

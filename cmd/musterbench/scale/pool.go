package scale

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/ledger"
	"muster/cmd/musterbench/proc"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/webchat"
)

const (
	sampleSize = 1000 // approximate number of clients that track their contacts' presence
	sourceIPs  = 250  // loopback addresses, so that ephemeral ports do not run out

	healthInterval = 2 * time.Second // see Behavior.HealthChecks
)

// poolConfig describes the clients of one process.
type poolConfig struct {
	Dataset
	Teams
	Behavior
	Login              string
	Members            []int    // user numbers
	Addresses          []string // by node
	Logins, Reconnects int      // concurrency limits; 0: none
}

// page returns nil for the minimal login.
func (c poolConfig) page() *webchat.Page { return webchat.Pages[c.Login] }

func (c poolConfig) transport() client.Transport {
	if c.page() != nil {
		return client.WebSocket
	}
	return client.Direct
}

// request polls a pool.
type request struct {
	Down    int          // the node to avoid, or noNode
	Ping    bool         // send the final ping from every client
	Verify  *expectation // check every client
	Reset   bool         // begin a new period for LongestOffline
	Balance bool         // from now on, the pool chooses the nodes of pages too

	Attendance bool  // account for the all-hands room
	Join       []int // with Attendance: users who join it now, sorted
}

// poolStatus is the state of one pool, or the sum of several. Counters are cumulative.
type poolStatus struct {
	Online                  int // excluding clients still connected to the node that is down
	Resumed, Logins, Failed int
	Abandoned               int   // attempts, because another node answered first
	TimedOut                int   // requests of web chats
	ByNode                  []int // connected clients
	LastOnline              time.Time
	LongestOffline          time.Duration // from a client's disconnection until it was back
	LastError, Violation    string
	CPU                     time.Duration
	RSS                     int64
	Verification            Verification
	Attendance              Attendance
	Activity                Activity
	Refused                 map[string]int // login requests, by namespace
}

func (s *poolStatus) add(o poolStatus) {
	s.Online += o.Online
	s.Resumed += o.Resumed
	s.Logins += o.Logins
	s.Failed += o.Failed
	s.Abandoned += o.Abandoned
	s.TimedOut += o.TimedOut
	s.CPU += o.CPU
	s.RSS += o.RSS
	s.LongestOffline = max(s.LongestOffline, o.LongestOffline)
	for node, n := range o.ByNode {
		s.ByNode[node] += n
	}
	if o.LastOnline.After(s.LastOnline) {
		s.LastOnline = o.LastOnline
	}
	s.LastError, s.Violation = cmp.Or(o.LastError, s.LastError), cmp.Or(s.Violation, o.Violation)
	s.Verification.add(o.Verification)
	s.Attendance.add(o.Attendance)
	s.Activity.add(o.Activity)
	for namespace, n := range o.Refused {
		s.Refused[namespace] += n
	}
}

// limiter bounds concurrency; with capacity 0 there is no limit.
type limiter chan struct{}

func (l limiter) acquire() (release func()) {
	if cap(l) == 0 {
		return func() {}
	}
	l <- struct{}{}
	return func() { <-l }
}

// pool runs the clients of one process and acts as their least-connections load balancer.
type pool struct {
	config     poolConfig
	tls        *tls.Config
	rosters    target.Rosters
	ledger     *ledger.Ledger
	sessions   []*session
	reconnects limiter
	teams      teams
	wallet     client.Wallet
	chatPaused atomic.Bool
	balanced   atomic.Bool // see request.Balance

	mu       sync.Mutex // acquired after a session's
	down     int
	reserved []int             // connections and attempts, by node
	online   []int             // by node
	closed   map[int]time.Time // by node: when its port last refused a connection
	status   poolStatus
}

func newPool(c poolConfig) (p *pool, err error) {
	p = &pool{config: c, ledger: newLedger(c.page() != nil), reconnects: make(limiter, c.Reconnects), down: noNode,
		closed:   map[int]time.Time{},
		reserved: make([]int, c.Nodes), online: make([]int, c.Nodes), teams: c.assign(c.Users), status: poolStatus{Refused: map[string]int{}}}
	if p.rosters, err = target.NewRosters(c.Rosters, c.Users, c.Contacts); err != nil {
		return nil, err
	}
	for _, user := range c.Members {
		s := newSession(p, user)
		if user%max(1, c.Users/sampleSize) == 0 {
			s.view = map[string]string{}
		}
		p.sessions = append(p.sessions, s)
	}
	p.tls, err = client.TLSConfig("", domain, c.transport(), false)
	return p, err
}

// login starts all sessions.
func (p *pool) login(ctx context.Context) {
	if p.config.page() != nil {
		go p.watchTabs(ctx)
	}

	logins := make(limiter, p.config.Logins)
	for _, s := range p.sessions {
		s.release = logins.acquire()
		s.Start(ctx)
	}
}

func (p *pool) options(user, node int) client.Options {
	o := client.Options{Address: p.config.Addresses[node], Transport: p.config.transport(), TLS: p.tls, Mechanism: "SCRAM-SHA-1",
		Resource: resource, Timeout: loginTimeout, Source: net.IPv4(127, 0, 20, byte(1+user%sourceIPs))}
	if p.config.page() != nil {
		o.Mechanism, o.Wallet = "SCRAM-SHA-256", &p.wallet
	}
	return o
}

// reserve picks the least loaded node. Attempts count too, so no node ever exceeds its share with one node down.
func (p *pool) reserve() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	load := func(node int) int {
		if time.Since(p.closed[node]) < healthInterval {
			return p.reserved[node] + p.config.Users // only if all ports are closed
		}
		return p.reserved[node]
	}

	best := noNode
	for node := range p.reserved {
		if node != p.down && (best == noNode || load(node) < load(best)) {
			best = node
		}
	}
	p.reserved[best]++
	return best
}

func (p *pool) isDown(node int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return node == p.down
}

// reserveAt counts a connection to a node that the client has chosen.
func (p *pool) reserveAt(node int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reserved[node]++
}

// connected counts a client that is online, after it was disconnected at lost; that is zero for its first login.
func (p *pool) connected(node int, resumed bool, lost time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.online[node]++
	p.status.LastOnline = time.Now()
	if !lost.IsZero() {
		p.status.LongestOffline = max(p.status.LongestOffline, time.Since(lost))
	}
	if resumed {
		p.status.Resumed++
	} else {
		p.status.Logins++
	}
}

// disconnected releases a reservation.
func (p *pool) disconnected(node int, wasOnline bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.reserved[node]--
	if wasOnline {
		p.online[node]--
		return
	}
	p.status.Failed++
	p.status.LastError = err.Error()
	if p.config.HealthChecks && errors.Is(err, syscall.ECONNREFUSED) {
		p.closed[node] = time.Now()
	}
}

// dialFailed counts a connection that did not open. A page cannot know which node is down, so that one does not count.
func (p *pool) dialFailed(node int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case node == p.down:
	case err == nil:
		p.status.Abandoned++
	default:
		p.status.Failed++
		p.status.LastError = err.Error()
	}
}

func (p *pool) refused(namespace string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status.Refused[namespace]++
}

func (p *pool) timedOut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status.TimedOut++
}

func (p *pool) poll(q request) poolStatus {
	if q.Balance {
		p.balanced.Store(true)
	}

	p.mu.Lock()
	p.down = q.Down
	status := p.status
	status.ByNode, status.Refused = slices.Clone(p.online), maps.Clone(status.Refused)
	if q.Reset {
		p.status.LongestOffline = 0
	}
	for node, n := range p.online {
		if node != p.down {
			status.Online += n
		}
	}
	p.mu.Unlock()
	if invalid := p.ledger.InvalidAcks(); len(invalid) > 0 {
		status.Violation = invalid[0]
	}
	if q.Ping {
		for _, s := range p.sessions {
			s.ifOnline(func(s *session) {
				s.pinging = true
				s.send([]byte(ping))
			})
		}
	}
	if q.Attendance {
		for _, s := range p.sessions {
			_, join := slices.BinarySearch(q.Join, s.user)
			status.Attendance.add(s.attend(join))
		}
	}
	if q.Verify != nil {
		for _, s := range p.sessions {
			status.Verification.add(s.verify(q.Verify))
		}
	}
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // cannot fail with these arguments
	status.CPU, status.RSS = time.Duration(usage.Utime.Nano()+usage.Stime.Nano()), proc.Resident(syscall.Getpid())
	return status
}

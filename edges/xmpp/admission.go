package xmpp

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"muster/router/stanza"
)

// When a node dies, thousands of clients come to the others at once. Served together, they would all finish at the end,
// after most had given up, and Raft and the connected users would wait behind them.
//
// So a connection needs one of a few slots from its TLS handshake until it has a session. It waits for the slot in the
// login queue, where it costs nothing, and each completed login admits the next. A connection that is held up by its
// client or by a failed node loses the slot. It authenticates without one, and returns to the head of the queue to bind.
// Only c2s.login_timeout ends that wait, since a refusal would waste the handshake.

const (
	slotsPerTurn = 32 // enough for logins to share commits
	minSlots     = 2

	// The total time for which a slot waits for its client. At the minimum, an idle connection delays the queue by about
	// as much as its handshake does.
	minGrace = 100 * time.Millisecond
	maxGrace = time.Second

	loginExchanges = 3 // after TLS: the stream header and two steps of SCRAM

	// The time for which a slot waits for the cluster. A request that takes far longer than the others waits for a
	// failed node or for a quorum.
	minLease    = time.Second
	leaseFactor = 4

	congestedLag = 500 * time.Millisecond // see workers.lag

	bindTimeWeight = 8
	bindTimeMemory = 10 * time.Second

	refusalMemory = 10 * time.Second // long enough for heartbeats to carry it to the other nodes
)

// admission is the state of a node's login queue. It outlasts a run, as the HTTPS port does.
type admission struct {
	srv     *Server
	lag     func() time.Duration // workers.lag
	slots   turnstile            // logins in progress; its queue is the login queue
	turns   turnstile            // of those, the ones that use a core
	reserve turnstile            // TLS handshakes of HTTPS connections that are not taken for logins
	https   httpsSources
	refused atomic.Int64 // when a client was last turned away through no fault of its own, in Unix nanoseconds

	mu       sync.Mutex
	bindTime time.Duration // moving average of the time that the cluster takes to bind or resume a session
	measured time.Time
}

func newAdmission(s *Server) *admission {
	a := &admission{srv: s, lag: s.workers.lag}
	a.slots.size = a.slotCount
	a.turns.size = a.turnCount
	a.reserve.size = a.turnCount
	a.https.queued = map[netip.Addr]int{}
	a.https.tools = map[netip.Addr]time.Time{}
	return a
}

func (a *admission) turnCount() int {
	return max(1, cores()*int(a.srv.o.Live.Int(setLoginShare))/100)
}

func (a *admission) slotCount() int {
	return max(minSlots, int(float64(a.turnCount()*slotsPerTurn)/a.congestion()))
}

func (a *admission) congestion() float64 {
	own := max(1, float64(a.lag())/float64(congestedLag))
	if a.srv.o.Congestion == nil {
		return own
	}
	return max(own, a.srv.o.Congestion())
}

// grace follows the bind time, so that distant clients are not admitted faster than the cluster serves them.
// The node's own lag is not held against a client.
func (a *admission) grace() time.Duration {
	return min(max(minGrace, a.recentBindTime()), maxGrace) + loginExchanges*a.lag()
}

func (a *admission) lease() time.Duration {
	least := time.Duration(float64(minLease) * a.congestion())
	return min(max(least, leaseFactor*a.recentBindTime()), resumeWait)
}

func (a *admission) recentBindTime() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.measured) > bindTimeMemory {
		a.bindTime = 0
	}
	return a.bindTime
}

func (a *admission) observeBind(took time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.bindTime += (took - a.bindTime) / bindTimeWeight
	a.measured = time.Now()
}

// full reports whether the queue would refuse a new connection.
func (a *admission) full() bool { return a.slots.waiting() >= int(a.srv.o.Live.Int(setLoginQueue)) }

// noteRefusal records that a client, which may have a session to resume, was turned away or kept waiting.
func (a *admission) noteRefusal() { a.refused.Store(time.Now().UnixNano()) }

func (a *admission) refusedLately() bool {
	return time.Since(time.Unix(0, a.refused.Load())) < refusalMemory
}

// countRefusal counts a connection that a limit has rejected.
func (s *Server) countRefusal(why refusal) {
	s.counters.refuse(why)
	if why != refusedAddress && why != refusedRate { // one host must not prolong everybody's sessions
		s.admission.noteRefusal()
	}
}

// present makes t the stream's ticket until it has a session.
func (st *stream) present(t *ticket) {
	t.st = st
	st.wire.ticket.Store(t)
	if st.run.stopping.Load() || st.closed.Load() {
		t.end()
	}
}

// postpone moves the deadline of a stream that is not ending.
func (st *stream) postpone(to time.Time) {
	if due := st.deadline.Load(); !st.ending.Load() {
		st.deadline.CompareAndSwap(due, to.UnixNano())
	}
}

// yield is called before the stream waits for something that must not hold up other logins.
func (st *stream) yield() { st.wire.ticket.Load().pause() }

// mayBind reports whether the stream may ask the cluster for a session. It waits for a slot if it has lost its own.
func (st *stream) mayBind() bool {
	t := st.wire.ticket.Load()
	return t == nil || t.beginBind() && !st.ending.Load()
}

// tooManyLogins ends a stream that admission control has refused.
func (st *stream) tooManyLogins() {
	if st.run.stopping.Load() {
		st.end(stanza.StreamSystemShutdown, "this node is shutting down", nil)
		return
	}
	st.end(stanza.StreamResourceConstraint, "too many concurrent logins; try again in a moment", nil)
}

// graduate admits the next connection, because this stream has a session.
func (st *stream) graduate() {
	t := st.wire.ticket.Swap(nil)
	if t != nil && !t.bindBegan.IsZero() {
		t.a.observeBind(time.Since(t.bindBegan))
	}
	t.end()
}

package peering

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/identity/peers/state"
	"muster/feature/identity/peers/state/peeringpb"
	"muster/internal/fault"
	"muster/internal/network/peerlink"
	"muster/internal/process/pause"
)

const (
	heartbeatInterval = 5 * time.Second
	heartbeatTimeout  = 15 * time.Second
	minRetry          = 250 * time.Millisecond
	maxRetry          = 5 * time.Second
	maxConns          = 1024 // with one peer, on one node
)

// link is this node's connections with one peer.
type link struct {
	f       *Feature
	peer    atomic.Pointer[Peer]
	ctx     context.Context // ends when the peer is removed or the node stops
	cancel  context.CancelFunc
	up      atomic.Bool
	changed chan struct{} // an endpoint went up or down
	calls   chan struct{} // semaphore of outbound calls

	mu        sync.Mutex
	endpoints []*endpoint
	conns     map[*conn]*endpoint // nil for inbound connections
	idle      []*conn             // call connections, most recently used last
	since     time.Time           // when up last changed
	pinned    peerlink.Chain      // the peer's current CA
}

// endpoint is one node of a peer, monitored over a connection of its own.
type endpoint struct {
	Node
	cancel context.CancelFunc
	retry  chan struct{}

	// Under link.mu: the result of the last attempt. Before the first, both are zero.
	stage stage
	err   error
}

func newLink(f *Feature) *link {
	l := &link{f: f, changed: make(chan struct{}, 1), calls: make(chan struct{}, maxCalls), conns: map[*conn]*endpoint{}, since: time.Now()}
	l.ctx, l.cancel = context.WithCancel(f.ctx)
	f.spawn(l.run)
	return l
}

// run reports changes of reachability, and closes the connections when the link ends.
func (l *link) run() {
	for l.ctx.Err() == nil {
		select {
		case <-l.changed:
		case <-l.ctx.Done():
			l.close()
		}
		l.mu.Lock()
		up := l.ctx.Err() == nil && slices.ContainsFunc(l.endpoints, func(e *endpoint) bool { return e.stage == stageDone })
		if up != l.up.Load() {
			l.since = time.Now()
		}
		l.mu.Unlock()
		if l.up.Swap(up) == up || l.f.ctx.Err() != nil {
			continue
		}
		p := *l.peer.Load()
		l.f.router.Logger().Info("peer_reachability_changed", "peer", p.Name, "reachable", up)
		for _, fn := range hooks(l.f, &l.f.onPeer) {
			l.f.router.Guard("peering", func() { fn(p, up) })
		}
	}
	l.close()
}

func (l *link) close() {
	l.cancel()
	l.drop(func(*conn, *endpoint) bool { return true })
}

// drop closes the connections that match.
func (l *link) drop(match func(*conn, *endpoint) bool) {
	var doomed []*conn
	l.mu.Lock()
	for c, e := range l.conns {
		if match(c, e) {
			doomed = append(doomed, c)
		}
	}
	l.mu.Unlock()
	for _, c := range doomed {
		_ = c.Close()
	}
}

// update follows a peer's description: it monitors the listed nodes and disconnects the others.
func (l *link) update(c *peeringpb.Cluster, suspended bool) {
	nodes := l.peer.Load().Nodes
	if suspended {
		nodes = nil
	}
	l.mu.Lock()
	old := l.endpoints
	l.endpoints = nil
	for _, n := range nodes {
		if i := slices.IndexFunc(old, func(e *endpoint) bool { return e.Node == n }); i >= 0 {
			l.endpoints = append(l.endpoints, old[i])
			old = slices.Delete(old, i, i+1)
			continue
		}
		ctx, cancel := context.WithCancel(l.ctx)
		e := &endpoint{Node: n, cancel: cancel, retry: make(chan struct{}, 1)}
		l.endpoints = append(l.endpoints, e)
		l.f.spawn(func() { l.monitor(ctx, e) })
	}
	l.mu.Unlock()
	for _, e := range old {
		e.cancel()
	}
	l.drop(func(open *conn, e *endpoint) bool {
		return slices.Contains(old, e) || admitNode(c, open.subject) != nil
	})
	l.pin(peerlink.Chain(c.CaChain))
	signal(l.changed)
}

// track registers a connection, so that it ends with the peer's access.
func (l *link) track(c *conn, e *endpoint) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.ctx.Err() != nil:
		return errNoPeer
	case len(l.conns) >= maxConns:
		return fault.New(fault.Overloaded, "peer.connect", "", "too many connections between the clusters")
	}
	l.conns[c] = e
	c.release = func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.conns, c)
		l.idle = slices.DeleteFunc(l.idle, func(other *conn) bool { return other == c })
	}
	return nil
}

var errNoPeer = fault.New(fault.NotFound, "peer", "", "no such peer; list the peers with muster status peer")

// connect opens a tracked connection to one node.
func (l *link) connect(ctx context.Context, e *endpoint, tag byte, payload []byte) (*conn, stage, error) {
	p := l.peer.Load()
	c, _, stage, err := l.f.connect(ctx, e.Address, func(s peerlink.Subject) error {
		if s.CA.ID() != p.ID {
			return fault.New(fault.Unauthorized, "peer.connect", e.Address, "the certificate of "+e.Address+" was not issued by the CA of cluster "+p.Name+"; if that cluster was reinstalled or has a new cluster key, remove the peer and pair again")
		}
		return admit(state.Peer(l.f.router.State(), p.ID), s)
	}, tag, payload)
	if err != nil {
		return nil, stage, err
	}
	if err := l.track(c, e); err != nil {
		_ = c.Close()
		return nil, stageAccess, err
	}
	if err := admit(state.Peer(l.f.router.State(), p.ID), c.subject); err != nil { // revoked since the handshake
		_ = c.Close()
		return nil, stageTLS, err
	}
	return c, stageDone, nil
}

// monitor keeps a heartbeat connection to a node and records its state.
func (l *link) monitor(ctx context.Context, e *endpoint) {
	for failures := 1; ; failures++ {
		c, stage, err := l.connect(ctx, e, openHeartbeat, nil)
		if err == nil {
			l.record(e, stageDone, nil)
			began := time.Now()
			stage, err = stageTCP, lost(e.Address, echo(c))
			l.drop(func(_ *conn, to *endpoint) bool { return to == e }) // they would hang on a dead link
			if time.Since(began) > heartbeatInterval {
				failures = 1
			}
		}
		l.record(e, stage, err)
		delay := pause.Backoff{First: minRetry, Max: maxRetry}.Delay(failures)
		if !sleep(ctx, delay/2+rand.N(delay/2), e.retry) {
			return
		}
	}
}

// echo answers heartbeats until the connection fails.
func echo(c net.Conn) error {
	for beat := make([]byte, 1); ; {
		_ = c.SetDeadline(time.Now().Add(heartbeatTimeout))
		if _, err := c.Read(beat); err != nil {
			return err
		}
		if _, err := c.Write(beat); err != nil {
			return err
		}
	}
}

func (l *link) record(e *endpoint, s stage, err error) {
	l.mu.Lock()
	e.stage, e.err = s, err
	l.mu.Unlock()
	signal(l.changed)
}

// retryNow ends the backoff for a node that has just connected to this one.
func (l *link) retryNow(node uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.endpoints {
		if e.ID == node && e.stage != stageDone {
			signal(e.retry)
		}
	}
}

// candidates returns the nodes to try, or why there are none. Each local node starts at another one, which spreads the load.
func (l *link) candidates() (all []*endpoint, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var untried []*endpoint
	err = errSuspended
	for i := range l.endpoints {
		switch e := l.endpoints[(i+int(l.f.router.Node()))%len(l.endpoints)]; {
		case e.stage == stageDone:
			all = append(all, e)
		case e.err == nil:
			untried = append(untried, e)
		default:
			err = e.err
		}
	}
	return append(all, untried...), err
}

// open connects to any node that is not known to be down.
func (l *link) open(ctx context.Context, tag byte, payload []byte) (*conn, error) {
	candidates, err := l.candidates()
	for _, e := range candidates {
		var c *conn
		if c, _, err = l.connect(ctx, e, tag, payload); err == nil || fault.Is(err, fault.NotSupported) {
			return c, err
		}
	}
	name := l.peer.Load().Name
	return nil, unreachable(name, "peer "+name+" is unreachable: "+fault.Public(err), err)
}

// Dial opens an authenticated stream to any reachable node of a peer. The stream is closed when that node stops
// answering heartbeats or the peer is removed. Faults: NotFound (no such peer), NotSupported (the peer lacks the
// protocol), Unavailable (at once if all its nodes are known to be down).
func (f *Feature) Dial(ctx context.Context, peerID, protocol string) (net.Conn, error) {
	l := f.view.Load().links[peerID]
	if l == nil {
		return nil, errNoPeer
	}
	c, err := l.open(ctx, openStream, []byte(protocol))
	if err != nil {
		return nil, err
	}
	return c, nil
}

package link

import (
	"context"
	"log/slog"
	"net"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/fault"
)

// Mesh provides the transport for links: streams between authenticated nodes.
type Mesh interface {
	Dial(ctx context.Context, node uint32) (net.Conn, error)
	Accept() (net.Conn, uint32, error)
}

// Manager keeps a link to each peer.
type Manager struct {
	self    uint32
	mesh    Mesh
	handler Handler
	logger  *slog.Logger
	started time.Time // when the manager was created; link timestamps are measured from this moment
	ctx     context.Context
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	mu    sync.RWMutex
	links map[uint32]*Link

	patience atomic.Int64
	counters struct{ sent, received atomic.Uint64 }
}

// New returns a manager without peers. If mesh is nil, the manager never has any peers.
func New(self uint32, mesh Mesh, handler Handler, logger *slog.Logger) *Manager {
	m := &Manager{self: self, mesh: mesh, handler: handler, logger: logger, started: time.Now(), links: map[uint32]*Link{}}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// now returns the nanoseconds since the manager was created.
func (m *Manager) now() int64 { return int64(time.Since(m.started)) }

// SetPatience multiplies the timeouts of all links.
func (m *Manager) SetPatience(factor int) { m.patience.Store(int64(factor)) }

// Patient returns a timeout as SetPatience has extended it.
func (m *Manager) Patient(timeout time.Duration) time.Duration {
	return timeout * time.Duration(max(m.patience.Load(), 1))
}

// Expect restarts the timer that detects a silent peer. This gives a node that has just started time to connect.
// It also dials at once, because that node's presence is outdated until then.
func (m *Manager) Expect(peer uint32) {
	if l := m.link(peer); l != nil {
		l.lastReceived.Store(m.now())
		select {
		case l.redial <- struct{}{}:
		default:
		}
	}
}

// Start begins accepting connections from peers.
func (m *Manager) Start() {
	if m.mesh != nil {
		go m.acceptLoop()
	}
}

// Stop closes all links. Queued frames are dropped without a call to Handler.Lost.
func (m *Manager) Stop() {
	m.cancel()
	m.mu.Lock()
	links := m.links
	m.links = map[uint32]*Link{}
	m.mu.Unlock()
	for _, l := range links {
		l.end()
	}
	m.wg.Wait()
}

// SetPeers maintains links to exactly these nodes. Links to other nodes are closed and reset.
func (m *Manager) SetPeers(peers []uint32) {
	if m.mesh == nil {
		return
	}
	wanted := map[uint32]bool{}
	var ended []*Link
	m.mu.Lock()
	for _, p := range peers {
		wanted[p] = p != m.self
		if p != m.self && m.links[p] == nil && m.ctx.Err() == nil {
			l := newLink(m, p)
			m.links[p] = l
			if m.self < p {
				m.wg.Go(l.dialLoop)
			}
		}
	}
	for p, l := range m.links {
		if !wanted[p] {
			delete(m.links, p)
			ended = append(ended, l)
		}
	}
	m.mu.Unlock()
	for _, l := range ended {
		l.end()
		l.reset()
	}
}

func (l *Link) end() {
	close(l.done)
	l.mu.Lock()
	if l.conn != nil {
		_ = l.conn.Close()
	}
	l.generation++
	l.drained.Broadcast()
	l.mu.Unlock()
}

func (m *Manager) acceptLoop() {
	for {
		conn, peer, err := m.mesh.Accept()
		if err != nil {
			if m.ctx.Err() == nil {
				m.logger.Error("link_accept_ended", "error", err)
			}
			return
		}
		l := m.link(peer)
		if l == nil || peer > m.self || m.ctx.Err() != nil {
			_ = conn.Close() // the peer is not known yet, or is not the side that dials; it will retry
			continue
		}
		previous, next := l.enqueue(conn)
		go func() {
			m.logger.Debug("link_down", "peer", peer, "error", l.use(previous, next))
		}()
	}
}

func (m *Manager) link(peer uint32) *Link {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.links[peer]
}

// Send queues a frame for a peer; payload must not be modified afterwards. An urgent frame is accepted even above the
// queue's soft limit, because it belongs to an exchange that must not lose a frame. Send fails with Unavailable
// (unknown peer), Overloaded or TooLarge.
func (m *Manager) Send(peer uint32, kind byte, payload []byte, urgent bool) error {
	return m.send(peer, Frame{kind, payload}, urgent, false)
}

// SendDelayed is Send for an urgent frame that may wait 2 ms, so that it shares a write with others. It keeps its place
// in the queue, and leaves at the latest with the next frame of Send.
func (m *Manager) SendDelayed(peer uint32, kind byte, payload []byte) error {
	return m.send(peer, Frame{kind, payload}, true, true)
}

func (m *Manager) send(peer uint32, f Frame, urgent, delayed bool) error {
	l := m.link(peer)
	if l == nil {
		return fault.New(fault.Unavailable, "link.send", "", "the other node is not a member of the cluster")
	}
	return l.send(f, urgent, delayed)
}

// Full reports whether the send queue to a peer is so long that callers should postpone traffic that can wait. The
// threshold is a quarter of the soft limit, the size at which Send starts to reject non-urgent frames.
func (m *Manager) Full(peer uint32) bool {
	l := m.link(peer)
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.full()
}

// Resend queues a frame again after a channel reset passed it to Handler.Lost. It returns an Overloaded fault once the
// queue has reached three quarters of its hard limit. Without that margin, the resent frames could fill the queue, the
// next frame would cause another reset, and the cycle would never end.
func (m *Manager) Resend(peer uint32, f Frame) error {
	if l := m.link(peer); l != nil {
		l.mu.Lock()
		full := len(l.queue) >= hardFrames/4*3 || l.bytes >= hardBytes/4*3
		l.mu.Unlock()
		if full {
			return fault.New(fault.Overloaded, "link.resend", "", "the link to the other node is congested; try again")
		}
	}
	return m.Send(peer, f.Kind, f.Payload, true)
}

// full reports whether the send queue is long enough that callers should postpone traffic; see Manager.Full. The caller
// must hold the l.mu mutex.
func (l *Link) full() bool { return len(l.queue) >= softFrames/4 || l.bytes >= softBytes/4 }

// Congested reports whether the link to any connected peer is Full.
func (m *Manager) Congested() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, l := range m.links {
		l.mu.Lock()
		congested := l.connected && l.full()
		l.mu.Unlock()
		if congested {
			return true
		}
	}
	return false
}

// Reset starts a new channel with a peer and passes the unacknowledged frames to Handler.Lost.
func (m *Manager) Reset(peer uint32) {
	if l := m.link(peer); l != nil {
		l.reset()
	}
}

// Stream returns a sender for frames of one kind. It is valid until the channel is reset or closed.
func (m *Manager) Stream(peer uint32, kind byte) *Stream {
	l := m.link(peer)
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return &Stream{l, kind, l.generation}
}

// Stream sends frames of one kind to a peer, until the link is reset or closed.
type Stream struct {
	l          *Link
	kind       byte
	generation uint64
}

// Send queues a frame for the peer. It returns false if the link has been reset or closed since the Stream was created,
// if the queue overflows, or if the frame is too large.
func (s *Stream) Send(payload []byte) bool {
	s.l.mu.Lock()
	ended := s.l.generation != s.generation
	s.l.mu.Unlock()
	return !ended && s.l.send(Frame{s.kind, payload}, true, false) == nil
}

// Wait blocks until the send queue has drained to lowWaterBytes or less. It returns false if the link has been reset or
// closed since the Stream was created.
func (s *Stream) Wait() bool {
	s.l.mu.Lock()
	defer s.l.mu.Unlock()
	for s.l.generation == s.generation && s.l.bytes > lowWaterBytes {
		s.l.drained.Wait()
	}
	return s.l.generation == s.generation
}

// Peer is a link's state for the health page.
type Peer struct {
	Node         uint32        `json:"node"`
	Connected    bool          `json:"connected"`
	Since        time.Time     `json:"since"`      // when the connection was established or lost
	LastReceived time.Time     `json:"last_heard"` // when the last frame arrived
	RTT          time.Duration `json:"rtt_ns"`
	Queued       int           `json:"queued"`       // number of frames that the peer has not acknowledged
	Bytes        int           `json:"queued_bytes"` // size of the queued frames
	Resets       uint64        `json:"resets"`       // number of channel resets
}

// Peers returns the state of all links, sorted by node ID.
func (m *Manager) Peers() []Peer {
	m.mu.RLock()
	defer m.mu.RUnlock()
	out := make([]Peer, 0, len(m.links))
	for node, l := range m.links {
		l.mu.Lock()
		out = append(out, Peer{Node: node, Connected: l.connected, Since: l.since, LastReceived: time.Now().Add(time.Duration(l.lastReceived.Load() - m.now())),
			RTT: l.rtt, Queued: len(l.queue), Bytes: l.bytes, Resets: l.resets})
		l.mu.Unlock()
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Node < out[j].Node })
	return out
}

// Frames returns how many data frames were sent and received on all links.
func (m *Manager) Frames() (sent, received uint64) {
	return m.counters.sent.Load(), m.counters.received.Load()
}

// Break closes the connection to a peer as a network failure would. The channel resumes on the next connection.
func (m *Manager) Break(peer uint32) {
	if l := m.link(peer); l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.conn != nil {
			_ = l.conn.Close()
		}
	}
}

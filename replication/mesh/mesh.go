// Package mesh connects the nodes of a cluster over one port, with mutual TLS 1.3 under the cluster's own CA, and
// provides named streams ("raft/control", "rpc", "link").
//
// Callers: package replication (Raft and its own RPCs) and the router's node links. Each connection serves one stream.
// After the TLS handshake the dialer sends the stream name, and the acceptor replies with a status byte and a reason.
// Name and reason have a one-byte length prefix.
//
// Invariants: a stream requires a certificate from this cluster's CA that names this cluster and a node that was not
// removed. Unauthenticated peers are limited in bytes, time and connections, and never delay an authenticated peer.
package mesh

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"muster/internal/fault"
	"muster/internal/network/rawio"
	"muster/internal/network/sockets"
	"muster/replication/pki"
)

// Protocols that the cluster port speaks, by ALPN.
const (
	ALPN     = "muster/1"      // protocol between members; both sides present a certificate
	ALPNJoin = "muster-join/1" // protocol for a joining node, which has no certificate yet
)

// Limits for unauthenticated peers.
const (
	HandshakeTimeout   = 10 * time.Second // maximum time from accepting a connection until its stream name is received
	MaxUnauthenticated = 64               // maximum number of concurrent handshakes; further connections are closed at once
	DialTimeout        = 3 * time.Second  // timeout for dialing, including the handshake, unless the context ends earlier
	backlog            = 64               // maximum number of authenticated connections waiting for Accept, per stream
)

// MemberState is a peer's membership status as seen by this node.
type MemberState uint8

// The membership states. A lagging node does not know the newest members yet. It accepts them as Unknown, since the CA
// signed their certificates.
const (
	Unknown MemberState = iota
	Present
	Removed
)

// Network creates raw connections. Simulations supply their own implementation.
type Network interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// TCP is the production Network.
type TCP struct{}

// Listen implements Network.
func (TCP) Listen(addr string) (net.Listener, error) { return sockets.Listen("tcp", addr) }

// Dial implements Network.
func (TCP) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return sockets.Dial(ctx, "tcp", addr)
}

// Config configures a Mesh.
type Config struct {
	Identity *pki.Identity                            // this node's identity; with Plain, only ClusterID and NodeID are used
	Listen   string                                   // address of the cluster port
	Network  Network                                  // creates the raw connections; nil means TCP
	AddrOf   func(node uint32) (addr string, ok bool) // returns a member's cluster address
	Member   func(node uint32) MemberState            // returns a node's membership status; if nil, every node is Unknown
	Logger   *slog.Logger                             // nil: slog.Default()
	OnReset  func(peer uint32)                        // called when a peer closes or resets a connection; must not block; may be nil
	// Plain disables TLS. It exists for in-process simulations; no setting enables it.
	Plain bool
}

// Mesh is one node's end of the connections between nodes.
type Mesh struct {
	cfg             Config
	identity        atomic.Pointer[pki.Identity]
	isolated        atomic.Bool
	ln              net.Listener
	unauthenticated chan struct{} // semaphore for connections in the handshake
	received        sync.Map      // maps a peer's node ID to an *atomic.Uint64 that counts reads from that peer

	mu      sync.Mutex
	streams map[string]*Listener
	join    func(net.Conn)
	guest   *Guest
	conns   map[*Conn]struct{}
	raw     map[net.Conn]struct{}
	closed  bool
	done    sync.WaitGroup
}

// New returns a mesh that can dial; Start makes it listen.
func New(cfg Config) *Mesh {
	if cfg.Network == nil {
		cfg.Network = TCP{}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Member == nil {
		cfg.Member = func(uint32) MemberState { return Unknown }
	}
	m := &Mesh{cfg: cfg, unauthenticated: make(chan struct{}, MaxUnauthenticated), streams: map[string]*Listener{},
		conns: map[*Conn]struct{}{}, raw: map[net.Conn]struct{}{}}
	m.identity.Store(cfg.Identity)
	return m
}

// Start opens the cluster port.
func (m *Mesh) Start() error {
	ln, err := m.cfg.Network.Listen(m.cfg.Listen)
	if err != nil {
		return &fault.Error{Code: fault.Unavailable, Op: "mesh.listen", Subject: m.cfg.Listen, Text: "the cluster port cannot be opened", Err: err}
	}
	m.mu.Lock()
	m.ln = ln
	m.mu.Unlock()
	m.done.Add(1)
	go m.acceptLoop(ln)
	return nil
}

// Addr is the address that Start listens on.
func (m *Mesh) Addr() net.Addr { return m.ln.Addr() }

// Identity returns this node's identity.
func (m *Mesh) Identity() *pki.Identity { return m.identity.Load() }

// SetIdentity activates a renewed certificate for new connections. Existing connections stay open.
func (m *Mesh) SetIdentity(id *pki.Identity) { m.identity.Store(id) }

// HandleJoin sets the handler for connections of joining nodes. fn owns the connection.
func (m *Mesh) HandleJoin(fn func(net.Conn)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.join = fn
}

// Close ends all connections and the listener.
func (m *Mesh) Close() error {
	m.mu.Lock()
	m.closed = true
	if m.ln != nil {
		_ = m.ln.Close()
	}
	var open []net.Conn
	for c := range m.conns {
		open = append(open, c)
	}
	for c := range m.raw {
		open = append(open, c)
	}
	streams := m.streams
	m.streams = map[string]*Listener{}
	m.mu.Unlock()
	for _, c := range open {
		_ = c.Close()
	}
	for _, l := range streams {
		_ = l.Close()
	}
	m.done.Wait()
	return nil
}

// DropPeer closes every connection with a removed node. It does nothing and returns false unless Config.Member reports
// the node as Removed.
func (m *Mesh) DropPeer(node uint32) bool {
	if m.cfg.Member(node) != Removed {
		return false
	}
	m.drop(func(c *Conn) bool { return c.peer == node })
	return true
}

// DropExcluded closes all connections to nodes that the last cluster recovery excluded.
func (m *Mesh) DropExcluded() {
	m.drop(func(c *Conn) bool { return m.excludes(c.Conn, c.peer) })
}

// Isolate stops all traffic with other nodes. It is called when this node learns that a cluster recovery rebuilt the
// cluster without it. Other nodes that were left out may still connect to this node. They are rejected with Excluded
// and so learn of the recovery too. The nodes left out thus cannot keep a quorum of their own.
func (m *Mesh) Isolate() {
	m.isolated.Store(true)
	m.drop(func(*Conn) bool { return true })
}

// Isolated reports whether Isolate was called.
func (m *Mesh) Isolated() bool { return m.isolated.Load() }

func (m *Mesh) drop(which func(*Conn) bool) {
	m.mu.Lock()
	var drop []*Conn
	for c := range m.conns {
		if which(c) {
			drop = append(drop, c)
		}
	}
	m.mu.Unlock()
	for _, c := range drop {
		_ = c.Close()
	}
}

// Conn is a connection with an authenticated peer.
type Conn struct {
	net.Conn
	peer     uint32
	mesh     *Mesh
	received *atomic.Uint64
}

// Peer is the node at the other end.
func (c *Conn) Peer() uint32 { return c.peer }

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.mesh.mu.Lock()
	delete(c.mesh.conns, c)
	c.mesh.mu.Unlock()
	return c.Conn.Close()
}

// track wraps and registers an authenticated connection. It closes the connection and returns false if the mesh is
// closing, or if a cluster recovery excluded either node during the handshake.
func (m *Mesh) track(raw net.Conn, peer uint32) (c *Conn, ok bool) {
	c = &Conn{Conn: raw, peer: peer, mesh: m, received: m.counterOf(peer)}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed || m.excludes(raw, peer) {
		_ = raw.Close()
		return nil, false
	}
	m.conns[c] = struct{}{}
	return c, true
}

// Listener accepts the connections of one stream.
type Listener struct {
	mesh   *Mesh
	stream string
	ready  chan *Conn
	closed chan struct{}
	once   sync.Once
}

// Listen returns a listener for the named stream. It panics if the stream already has one, which is a programming
// error.
func (m *Mesh) Listen(stream string) *Listener {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.streams[stream] != nil {
		panic("mesh: two listeners for " + stream)
	}
	l := &Listener{mesh: m, stream: stream, ready: make(chan *Conn, backlog), closed: make(chan struct{})}
	m.streams[stream] = l
	return l
}

// Accept waits for the next connection and returns it with the peer's node ID.
func (l *Listener) Accept() (net.Conn, uint32, error) {
	select {
	case c := <-l.ready:
		return c, c.peer, nil
	case <-l.closed:
		return nil, 0, net.ErrClosed
	}
}

// Close stops accepting connections for the stream. Accepted connections stay open.
func (l *Listener) Close() error {
	l.once.Do(func() {
		close(l.closed)
		l.mesh.mu.Lock()
		if l.mesh.streams[l.stream] == l {
			delete(l.mesh.streams, l.stream)
		}
		l.mesh.mu.Unlock()
	})
	return nil
}

// Dial opens a stream to a member. Faults: NotFound (no known address), Unavailable (unreachable), Unauthorized (either
// side rejects the other as not belonging to its cluster), Gone (this node was removed).
func (m *Mesh) Dial(ctx context.Context, node uint32, stream string) (net.Conn, error) {
	if m.Isolated() {
		return nil, fault.New(fault.Gone, "mesh.dial", fmt.Sprint(node), Excluded)
	}
	addr, ok, err := m.addrOf(node)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, fault.New(fault.NotFound, "mesh.dial", fmt.Sprint(node), "cannot connect to another cluster node, because no address is known for the node; check muster node list")
	}
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	raw, err := m.cfg.Network.Dial(ctx, addr)
	if err != nil {
		return nil, &fault.Error{Code: fault.Unavailable, Op: "mesh.dial", Subject: addr, Text: "the node cannot be reached", Err: err}
	}
	deadline, _ := ctx.Deadline()
	_ = raw.SetDeadline(deadline)
	conn, err := m.open(ctx, raw, node, stream)
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	_ = conn.SetDeadline(time.Time{})
	c, ok := m.track(conn, node)
	if !ok {
		return nil, net.ErrClosed
	}
	return c, nil
}

// addrOf looks up a member's address. After Close it does not call Config.AddrOf, whose state store may be closed too.
func (m *Mesh) addrOf(node uint32) (addr string, ok bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return "", false, net.ErrClosed
	}
	addr, ok = m.cfg.AddrOf(node)
	return addr, ok, nil
}

// open performs mutual authentication and requests the stream.
func (m *Mesh) open(ctx context.Context, raw net.Conn, node uint32, stream string) (net.Conn, error) {
	id := m.Identity()
	conn := raw
	if m.cfg.Plain {
		if err := writePlain(raw, id.ClusterID, id.NodeID); err != nil {
			return nil, unreachable(node, err)
		}
	} else {
		tc := tls.Client(rawio.Wrap(raw), clientConfig(id, node))
		if err := tc.HandshakeContext(ctx); err != nil {
			return nil, handshakeFault(node, err)
		}
		conn = tc
	}
	if err := writeText(conn, stream); err != nil {
		return nil, unreachable(node, err)
	}
	return conn, readVerdict(conn, node)
}

func unreachable(node uint32, err error) error {
	return &fault.Error{Code: fault.Unavailable, Op: "mesh.dial", Subject: fmt.Sprint(node), Text: "the connection to the node was interrupted", Err: err}
}

func handshakeFault(node uint32, err error) error {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return f
	}
	return unreachable(node, err)
}

func (m *Mesh) acceptLoop(ln net.Listener) {
	defer m.done.Done()
	logged := rate.Sometimes{Interval: time.Minute}
	for {
		raw, err := ln.Accept()
		if err != nil {
			if m.isClosed() || errors.Is(err, net.ErrClosed) || errors.Is(err, io.EOF) {
				return
			}
			logged.Do(func() { m.cfg.Logger.Warn("mesh_accept_failed", "err", err) })
			time.Sleep(10 * time.Millisecond) // out of file descriptors: give others time to close some
			continue
		}
		select {
		case m.unauthenticated <- struct{}{}:
			if !m.serve(raw) {
				return
			}
		default:
			_ = raw.Close()
		}
	}
}

func (m *Mesh) isClosed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.closed
}

// serve runs the handshake in a new goroutine. It returns false if the mesh is closing.
func (m *Mesh) serve(raw net.Conn) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		_ = raw.Close()
		return false
	}
	m.raw[raw] = struct{}{}
	m.done.Go(func() {
		next := m.admit(rawio.Wrap(raw))
		m.mu.Lock()
		delete(m.raw, raw)
		m.mu.Unlock()
		<-m.unauthenticated
		if next == nil {
			_ = raw.Close()
			return
		}
		next()
	})
	return true
}

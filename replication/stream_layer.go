package replication

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"muster/replication/mesh"
)

// streamLayer implements raft.StreamLayer on the mesh.
type streamLayer struct {
	mesh   *mesh.Mesh
	stream string
	node   uint32
	ln     *mesh.Listener

	mu          sync.Mutex
	conns       map[*layerConn]struct{} // open incoming and outgoing connections, which Close closes
	onDialError func(error)             // called when a dial fails
	shut        bool
	silent      bool // see setSilent
}

type layerConn struct {
	net.Conn
	layer    *streamLayer
	deadline time.Time // needs no lock: one goroutine at a time uses a connection
}

// Close implements net.Conn.
func (c *layerConn) Close() error {
	c.layer.mu.Lock()
	delete(c.layer.conns, c)
	c.layer.mu.Unlock()
	return c.Conn.Close()
}

func newStreamLayer(m *mesh.Mesh, stream string, node uint32, gone func(error)) *streamLayer {
	return &streamLayer{mesh: m, stream: stream, node: node, conns: map[*layerConn]struct{}{}, onDialError: gone}
}

func (s *streamLayer) listen() { s.ln = s.mesh.Listen(s.stream) }

func (s *streamLayer) track(c net.Conn) (net.Conn, error) {
	lc := &layerConn{Conn: c, layer: s}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.shut:
		_ = c.Close()
		return nil, net.ErrClosed
	case s.silent:
		_ = c.Close()
		return nil, errSilent
	}
	s.conns[lc] = struct{}{}
	return lc, nil
}

// Accept implements net.Listener.
func (s *streamLayer) Accept() (net.Conn, error) {
	for {
		c, _, err := s.ln.Accept()
		if err != nil {
			return nil, err
		}
		if tracked, err := s.track(c); err != errSilent { // the library would back off after an error
			return tracked, err
		}
	}
}

// Dial implements raft.StreamLayer.
func (s *streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c, err := s.mesh.Dial(ctx, nodeOf(strings.TrimSuffix(string(to), noticeSuffix)), s.stream)
	if err != nil {
		s.onDialError(err)
		return nil, err
	}
	return s.track(c)
}

var errSilent = errors.New("this node's disk is stalled")

// setSilent drops all Raft traffic, or lets it pass again. To Raft, a silent node is partitioned.
func (s *streamLayer) setSilent(silent bool) {
	s.mu.Lock()
	s.silent = silent
	s.mu.Unlock()
	if silent {
		for _, c := range s.open() {
			go c.Close() // a TLS close can wait for the peer
		}
	}
}

func (s *streamLayer) open() []*layerConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

// Close implements net.Listener; it ends all connections too.
func (s *streamLayer) Close() error {
	s.mu.Lock()
	s.shut = true
	s.mu.Unlock()
	for _, c := range s.open() {
		_ = c.Close()
	}
	return s.ln.Close()
}

// Addr implements net.Listener. The address is this node's ID.
func (s *streamLayer) Addr() net.Addr { return nodeAddr(serverID(s.node)) }

type nodeAddr string

// Network implements net.Addr.
func (nodeAddr) Network() string { return "muster" }

// String implements net.Addr.
func (a nodeAddr) String() string { return string(a) }

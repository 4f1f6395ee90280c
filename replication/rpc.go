package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/rpc"
	"muster/log"
	"muster/replication/mesh"
)

// Limits of requests between nodes.
const (
	maxRPC      = log.MaxBatch + 64<<10 // maximum size of one request or response, in bytes
	maxIdleRPC  = 2 * maxInFlight       // idle pooled connections per peer: enough for proposals, heartbeats and health requests
	maxRPCConns = 256                   // maximum number of incoming connections, across all peers
	rpcTimeout  = 10 * time.Second      // timeout for handling one request
)

// The RPCs of a group. Those of proposals and reads have binary formats, which their handlers describe.
const (
	proposeRPC   rpc.Member[[]byte, []byte]   = "propose"
	deferredRPC  rpc.Member[[]byte, []byte]   = "propose-deferred"
	readIndexRPC rpc.Member[rpc.None, []byte] = "read-index"
	releaseRPC   rpc.Member[[]byte, []byte]   = "release"

	statusRPC    rpc.Member[[]byte, statusReply]      = "status"
	digestsRPC   rpc.Member[[]byte, digestSample]     = "digests"
	watermarkRPC rpc.Member[rpc.None, logEnd]         = "known"
	rollbackRPC  rpc.Member[rollbackNotice, rpc.None] = "put-back"
	catchUpRPC   rpc.Member[rpc.None, followerState]  = "catch-up"
)

type rpcHandler struct {
	fn      func(ctx context.Context, from uint32, request []byte) ([]byte, error)
	timeout time.Duration
}

// rpcPeers is the client and server for RPCs between nodes: a connection pool and a handler table. A request is a
// length (4 bytes), a name (with a one-byte length prefix) and a body. A response is a length, a fault code (0: none)
// and the body or error text.
type rpcPeers struct {
	mesh   *mesh.Mesh
	stream string
	ln     *mesh.Listener

	mu       sync.Mutex
	idle     map[uint32][]net.Conn
	serving  map[net.Conn]struct{}
	handlers map[string]rpcHandler
	closed   bool
	done     sync.WaitGroup
}

func rpcStream(log string) string { return "rpc/" + log }

func newRPCPeers(m *mesh.Mesh, stream string) *rpcPeers {
	return &rpcPeers{mesh: m, stream: stream, ln: m.Listen(stream), idle: map[uint32][]net.Conn{},
		serving: map[net.Conn]struct{}{}, handlers: map[string]rpcHandler{}}
}

func (r *rpcPeers) close() {
	r.mu.Lock()
	r.closed = true
	var open []net.Conn
	for _, conns := range r.idle {
		open = append(open, conns...)
	}
	for c := range r.serving {
		open = append(open, c)
	}
	r.mu.Unlock()
	_ = r.ln.Close()
	for _, c := range open {
		_ = c.Close()
	}
	r.done.Wait()
}

// call sends an RPC to a node. If a pooled connection is broken it retries once on a new one, which is safe because
// every RPC is idempotent. The error wraps errUnsent if the request was never sent.
func (r *rpcPeers) call[Q, A any](ctx context.Context, node uint32, method rpc.Member[Q, A], request Q) (A, error) {
	return rpc.Result[A](r.send(ctx, node, string(method), rpc.Encode(request)))
}

func (r *rpcPeers) send(ctx context.Context, node uint32, name string, body []byte) ([]byte, error) {
	conn := r.pooled(node)
	fresh := conn == nil
	if !fresh {
		reply, err := r.exchange(ctx, conn, node, name, body)
		if err == nil || !errors.Is(err, errBroken) || ctx.Err() != nil {
			return reply, err
		}
	}
	conn, err := r.mesh.Dial(ctx, node, r.stream)
	switch {
	case err != nil && fresh:
		return nil, errors.Join(errUnsent, err)
	case err != nil:
		return nil, err
	}
	return r.exchange(ctx, conn, node, name, body)
}

var (
	errBroken = errors.New("the connection broke")
	errUnsent = errors.New("the request was not sent")
)

func (r *rpcPeers) pooled(node uint32) net.Conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	conns := r.idle[node]
	if len(conns) == 0 {
		return nil
	}
	c := conns[len(conns)-1]
	r.idle[node] = conns[:len(conns)-1]
	return c
}

func (r *rpcPeers) returnToPool(node uint32, c net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || len(r.idle[node]) >= maxIdleRPC {
		_ = c.Close()
		return
	}
	r.idle[node] = append(r.idle[node], c)
}

func (r *rpcPeers) exchange(ctx context.Context, conn net.Conn, node uint32, name string, body []byte) ([]byte, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(rpcTimeout)
	}
	_ = conn.SetDeadline(deadline)
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	reply, err := roundTrip(conn, name, body)
	if !stop() || err != nil && fault.CodeOf(err) == fault.Unavailable && errors.Is(err, errBroken) {
		_ = conn.Close()
		if err == nil {
			return reply, nil
		}
		return nil, err
	}
	_ = conn.SetDeadline(time.Time{})
	r.returnToPool(node, conn)
	return reply, err
}

func roundTrip(conn net.Conn, name string, body []byte) ([]byte, error) {
	req := make([]byte, 0, 4+1+len(name)+len(body))
	req = binary.BigEndian.AppendUint32(req, uint32(1+len(name)+len(body)))
	req = append(append(append(req, byte(len(name))), name...), body...)
	if _, err := conn.Write(req); err != nil {
		return nil, broken(err)
	}
	reply, err := readMessage(conn)
	if err != nil {
		return nil, broken(err)
	}
	if len(reply) == 0 {
		return nil, broken(io.ErrUnexpectedEOF)
	}
	if code := fault.Code(reply[0]); code != 0 {
		return nil, fault.New(code, "replication.call", name, string(reply[1:]))
	}
	return reply[1:], nil
}

func broken(err error) error {
	return &fault.Error{Code: fault.Unavailable, Op: "replication.call", Text: "the other node does not answer", Err: errors.Join(errBroken, err)}
}

// readMessage reads a length-prefixed message. Large buffers grow as data arrives, so a bogus length causes no large
// allocation.
func readMessage(r io.Reader) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxRPC {
		return nil, fmt.Errorf("a message of %d bytes is too large", n)
	}
	if n <= 64<<10 {
		b := make([]byte, n)
		_, err := io.ReadFull(r, b)
		return b, err
	}
	b, err := io.ReadAll(io.LimitReader(r, int64(n)))
	if err == nil && len(b) < int(n) {
		err = io.ErrUnexpectedEOF
	}
	return b, err
}

// serve handles incoming RPCs until the listener closes.
func (r *rpcPeers) serve(ctx context.Context) {
	for {
		conn, from, err := r.ln.Accept()
		if err != nil {
			return
		}
		r.mu.Lock()
		if r.closed || len(r.serving) >= maxRPCConns {
			r.mu.Unlock()
			_ = conn.Close()
			continue
		}
		r.serving[conn] = struct{}{}
		r.done.Add(1)
		r.mu.Unlock()
		go func() {
			defer r.done.Done()
			for r.serveOne(ctx, conn, from) == nil {
			}
			r.mu.Lock()
			delete(r.serving, conn)
			r.mu.Unlock()
			_ = conn.Close()
		}()
	}
}

func (r *rpcPeers) serveOne(ctx context.Context, conn net.Conn, from uint32) error {
	req, err := readMessage(conn)
	if err != nil {
		return err
	}
	if len(req) == 0 || len(req) < 1+int(req[0]) {
		return io.ErrUnexpectedEOF
	}
	name, body := string(req[1:1+req[0]]), req[1+req[0]:]
	reply, err := r.dispatch(ctx, from, name, body)
	out := make([]byte, 4, 5+len(reply))
	out = append(out, byte(fault.CodeOf(err)))
	if err != nil {
		reply = []byte(fault.Public(err))
	}
	out = append(out, reply...)
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	_ = conn.SetWriteDeadline(time.Now().Add(rpcTimeout))
	_, err = conn.Write(out)
	return err
}

func (r *rpcPeers) dispatch(ctx context.Context, from uint32, name string, body []byte) ([]byte, error) {
	r.mu.Lock()
	h := r.handlers[name]
	r.mu.Unlock()
	if h.fn == nil {
		return nil, fault.New(fault.NotSupported, "replication.serve", name, "this node's release does not support the request "+name)
	}
	ctx, cancel := context.WithTimeout(ctx, h.timeout)
	defer cancel()
	return h.fn(ctx, from, body)
}

// Handle registers the handler of an RPC from members, whose name has at most 255 bytes. The handler returns the
// response, or a fault whose code and public text are sent to the caller.
func (g *Group) Handle[Q, A any](method rpc.Member[Q, A], fn func(ctx context.Context, from uint32, request Q) (A, error)) {
	g.HandleWithin(method, rpcTimeout, fn)
}

// HandleWithin is Handle for a handler that needs more than the usual ten seconds.
func (g *Group) HandleWithin[Q, A any](method rpc.Member[Q, A], timeout time.Duration, fn func(context.Context, uint32, Q) (A, error)) {
	serve := func(ctx context.Context, from uint32, body []byte) ([]byte, error) {
		request, err := rpc.Decode[Q](body)
		if err != nil {
			return nil, err
		}
		return rpc.Response(fn(ctx, from, request))
	}

	g.rpc.mu.Lock()
	defer g.rpc.mu.Unlock()
	g.rpc.handlers[string(method)] = rpcHandler{serve, timeout}
}

// Call sends an RPC to a member. A call to this node itself bypasses the network.
func (g *Group) Call[Q, A any](ctx context.Context, node uint32, method rpc.Member[Q, A], request Q) (A, error) {
	if node == g.cfg.NodeID {
		return rpc.Result[A](g.rpc.dispatch(ctx, node, string(method), rpc.Encode(request)))
	}
	return g.rpc.call(ctx, node, method, request)
}

// rpcServe handles incoming RPCs until the group closes.
func (g *Group) rpcServe() {
	g.rpc.serve(g.ctx)
}

// reader decodes integers and bytes from a message. After a short read, r.bad is true and all reads return zero.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) bytes(n int) []byte {
	if r.bad || n < 0 || n > len(r.b) {
		r.bad = true
		return nil
	}
	out := r.b[:n:n]
	r.b = r.b[n:]
	return out
}

func (r *reader) uint(n int) (v uint64) {
	for _, c := range r.bytes(n) {
		v = v<<8 | uint64(c)
	}
	return v
}

func (r *reader) u8() uint8   { return uint8(r.uint(1)) }
func (r *reader) u16() uint16 { return uint16(r.uint(2)) }
func (r *reader) u32() uint32 { return uint32(r.uint(4)) }
func (r *reader) u64() uint64 { return r.uint(8) }

func be64(v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v) }

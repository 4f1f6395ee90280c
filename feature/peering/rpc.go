package peering

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/network/peerlink"
)

const (
	maxCalls    = 32              // concurrent calls from one node to one peer
	maxIdle     = 4               // call connections kept for reuse
	idleTimeout = time.Minute     // after which the caller does not reuse one; the callee waits twice as long
	callTimeout = 2 * time.Minute // unless the context ends earlier
	maxMethod   = 255             // bytes
)

// protobuf is a request or response in that encoding.
type protobuf[M proto.Message] struct{ message M }

func (p *protobuf[M]) EncodeRPC() []byte { return fsm.Encode(p.message) }

func (p *protobuf[M]) DecodeRPC(body []byte) error {
	p.message = p.message.ProtoReflect().New().Interface().(M)
	return decode(body, p.message)
}

// Call implements rpc.PeerCaller, with any reachable node of the peer. The handler's fault code and public text are preserved.
func (f *Feature) Call(ctx context.Context, peerID, method string, req []byte) ([]byte, error) {
	l := f.view.Load().links[peerID]
	switch {
	case l == nil:
		return nil, errNoPeer
	case len(req) > MaxCall:
		return nil, fault.New(fault.TooLarge, "peer.call", method, "the request is too large for a peer cluster and was not sent")
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	late := func() error {
		return fault.New(fault.Timeout, "peer.call", method, "peer "+l.peer.Load().Name+" did not respond in time; check the connection with muster status peer")
	}
	select {
	case l.calls <- struct{}{}:
		defer func() { <-l.calls }()
	case <-ctx.Done():
		return nil, late()
	}
	c, err := l.callConn(ctx)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	result, failure, err := exchange(c, method, req)
	if stop() && err == nil {
		l.recycle(c)
		return result, failure
	}
	_ = c.Close()
	if ctx.Err() != nil {
		return nil, late()
	}
	return nil, lost("peer "+l.peer.Load().Name, err)
}

// exchange sends a request frame, whose tag is the length of the method name that precedes the request.
func exchange(c *conn, method string, req []byte) (result []byte, failure, err error) {
	if err := peerlink.WriteFrame(c, byte(len(method)), append([]byte(method), req...)); err != nil {
		return nil, nil, err
	}
	return peerlink.ReadReply(c, MaxCall)
}

func (l *link) callConn(ctx context.Context) (*conn, error) {
	for c := l.takeIdle(); c != nil; c = l.takeIdle() {
		if time.Since(c.idle) < idleTimeout {
			return c, nil
		}
		_ = c.Close()
	}
	return l.open(ctx, openCalls, nil)
}

func (l *link) takeIdle() (c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.idle); n > 0 {
		c, l.idle = l.idle[n-1], l.idle[:n-1]
	}
	return c
}

func (l *link) recycle(c *conn) {
	l.mu.Lock()
	_, open := l.conns[c]
	keep := open && len(l.idle) < maxIdle
	if keep {
		c.idle, l.idle = time.Now(), append(l.idle, c)
	}
	l.mu.Unlock()
	if !keep {
		_ = c.Close()
	}
}

// serveCalls answers one connection's calls in sequence.
func (l *link) serveCalls(c *conn) {
	for {
		_ = c.SetDeadline(time.Now().Add(2 * idleTimeout))
		n, frame, err := peerlink.ReadFrame(c, MaxCall+maxMethod)
		if err != nil || int(n) > len(frame) || !l.awaitCheck(c) {
			return
		}
		result, err := l.handle(string(frame[:n]), frame[n:])
		_ = c.SetDeadline(time.Now().Add(callTimeout))
		if peerlink.WriteReply(c, result, err) != nil {
			return
		}
	}
}

func (l *link) handle(method string, req []byte) ([]byte, error) {
	l.f.mu.RLock()
	h := l.f.calls[method]
	l.f.mu.RUnlock()
	if h == nil {
		return nil, errNotSupported
	}
	ctx, cancel := context.WithTimeout(l.ctx, callTimeout)
	defer cancel()
	result, err := h(ctx, *l.peer.Load(), req)
	if len(result) > MaxCall {
		return nil, fault.New(fault.TooLarge, "peer.call", method, "the result is too large for a peer cluster; narrow the query")
	}
	return result, err
}

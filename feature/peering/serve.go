package peering

import (
	"crypto/tls"
	"time"

	"muster/feature/identity/peers/state"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/network/peerlink"
)

var (
	errNotReady     = fault.New(fault.Unavailable, "peer.accept", "", "the node is starting, stopping or without quorum; try again shortly")
	errNotSupported = fault.New(fault.NotSupported, "peer.accept", "", "the peer's release does not support this request; upgrade it")
	errSuspended    = fault.New(fault.Unavailable, "peer.accept", "", textSuspended.Text())
)

// TLSConfig returns the configuration for a connection to the cluster port that asks for peerlink.ALPN.
func (f *Feature) TLSConfig() (*tls.Config, error) {
	ca, err := f.currentCA()
	if err != nil {
		return nil, err
	}
	return f.host.Identity.ServerConfig(ca.Issuer, generation(f.router.State()), f.router.Node())
}

// Admit authenticates such a connection after its handshake and answers its first frame.
// It returns a function that starts serving the connection, or nil if it is finished.
func (f *Feature) Admit(tc *tls.Conn) (start func()) {
	c := &conn{Conn: tc}
	f.router.Guard("peering", func() {
		tag, payload, err := peerlink.ReadFrame(c, maxOpen) // under the handshake's deadline
		if err != nil {
			return
		}
		_ = c.SetDeadline(time.Now().Add(openTimeout))
		reply, serve, err := f.accept(c, tag, payload)
		if err != nil {
			f.router.Logger().Debug("peer_refused", "remote", c.RemoteAddr().String(), "error", err)
		}
		if peerlink.WriteReply(c, reply, err) != nil || serve == nil {
			return
		}
		_ = c.SetDeadline(time.Time{})
		start = func() {
			f.spawn(func() { // after the router has stopped, the link closes c instead
				defer c.Close()
				serve()
			})
		}
	})
	if start == nil {
		_ = c.Close()
	}
	return start
}

// ready returns an error while this node must not talk to peers. Without quorum it might miss a peer's removal.
func (f *Feature) ready() error {
	if isolated, _ := f.router.Isolated(); isolated || !f.started.Load() || f.ctx.Err() != nil {
		return errNotReady
	}
	if restore.Pending(f.router.State()) {
		return errSuspended
	}
	return nil
}

// accept authorizes a connection's first frame. It returns the reply, and what serves the connection afterwards.
func (f *Feature) accept(c *conn, tag byte, payload []byte) (reply []byte, serve func(), err error) {
	if c.subject, err = f.host.Identity.Verify(c.ConnectionState()); err != nil {
		return nil, nil, err
	}
	if err := f.ready(); err != nil {
		return nil, nil, err
	}
	if tag == openPair {
		reply, err = f.servePair(c, payload)
		return reply, nil, err
	}
	id := c.subject.CA.ID()
	l := f.view.Load().links[id]
	if l != nil { // before the check, so that a concurrent removal closes it
		if err := l.track(c, nil); err != nil {
			return nil, nil, err
		}
	}
	if err := admit(state.Peer(f.router.State(), id), c.subject); err != nil {
		return nil, nil, err
	}
	if l == nil {
		return nil, nil, errNotReady // the view lags the state
	}
	switch tag {
	case openHeartbeat:
		l.retryNow(c.subject.Node)
		return nil, func() { l.serveHeartbeat(c) }, nil
	case openCalls:
		return nil, func() { l.serveCalls(c) }, nil
	case openStream:
		f.mu.RLock()
		defer f.mu.RUnlock()
		if h := f.streams[string(payload)]; h != nil {
			return nil, func() { h(*l.peer.Load(), c) }, nil
		}
	}
	return nil, nil, errNotSupported
}

// serveHeartbeat sends heartbeats. If this node loses its quorum, it disconnects the peer, which then uses another node.
func (l *link) serveHeartbeat(c *conn) {
	for beat := make([]byte, 1); sleep(l.ctx, heartbeatInterval, nil); {
		if l.f.ready() != nil {
			l.drop(func(_ *conn, e *endpoint) bool { return e == nil })
			return
		}
		_ = c.SetDeadline(time.Now().Add(heartbeatTimeout))
		_, err := c.Write(beat)
		if err == nil {
			_, err = c.Read(beat)
		}
		if err != nil {
			return
		}
	}
}

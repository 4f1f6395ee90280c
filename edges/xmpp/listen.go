package xmpp

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"golang.org/x/time/rate"

	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/process/openfiles"
	"muster/router/stanza"
	"muster/router/xmltok"
)

// acceptPause is how long accepting rests after an error such as too many open files.
const acceptPause = 100 * time.Millisecond

// listenTCP opens a TCP listener. The runtime's keep-alive probes stay on: they find dead peers that send nothing.
func listenTCP(address string) (net.Listener, error) { return sockets.Listen("tcp", address) }

// listen opens all listeners and begins to accept.
func (r *run) listen() error {
	if !r.srv.refusing.Load() {
		if err := r.openPorts(); err != nil {
			return err
		}
	}
	for _, a := range r.srv.o.BOSH {
		l, err := r.srv.o.Listen(a)
		if err != nil {
			return cannotListen(a, err)
		}
		r.boshPorts = append(r.boshPorts, l)
		r.serveBosh(l)
	}
	return nil
}

func cannotListen(address string, err error) error {
	return &fault.Error{Code: fault.Unavailable, Op: "xmpp.listen", Subject: address, Err: err,
		Text: "cannot listen on " + address + ": the port is in use, or the address is not local"}
}

func (r *run) accept(l net.Listener, direct bool) {
	logged := rate.Sometimes{Interval: time.Minute}
	for shard := 0; ; shard++ {
		c, err := l.Accept()
		switch {
		case err == nil:
			r.admit(c, direct, shard%streamShards)
		case r.ctx.Err() != nil || errors.Is(err, net.ErrClosed):
			return
		default:
			logged.Do(func() { r.srv.o.Logger.Warn("accept_failed", "address", l.Addr().String(), "error", err.Error()) })
			time.Sleep(acceptPause)
		}
	}
}

// admit lets a connection in, or closes it.
func (r *run) admit(c net.Conn, direct bool, shard int) {
	now := time.Now()
	addr := clientAddress(c.RemoteAddr())
	free := addr.IsValid() && r.srv.o.Auth.Unlimited(addr) || !addr.IsValid()
	if takesReserve(c, openfiles.Limit()) {
		r.srv.countRefusal(refusedFiles)
		c.Close()
		return
	}
	if why := r.refuse(addr, free, now); why != "" {
		r.srv.countRefusal(why)
		c.Close()
		return
	}
	if r.waitTurn(free) != nil {
		r.gate.leave(addr, free)
		c.Close()
		return
	}
	st := &stream{run: r, wire: newWire(c), addr: addr, unlimited: free, direct: direct, shard: shard,
		began: now, dec: xmltok.NewDecoder(r.srv.before)}
	st.conn = st.wire
	st.begin()
	go st.serve()
}

// begin makes a connection that the gate let in one of the run's streams.
func (st *stream) begin() {
	r := st.run
	r.srv.counters.accepted.Add(1)
	st.counted, st.neg, st.wire.stall = true, &negotiation{}, r.writeTimeout
	st.heard.Store(st.began.UnixNano())
	st.deadline.Store(st.began.Add(r.srv.o.Live.Duration(setHeaderTimeout)).UnixNano())
	r.done.Add(1)
	r.streams.add(st)
	if r.stopping.Load() {
		st.kill()
	}
}

func (r *run) refuse(addr netip.Addr, free bool, now time.Time) refusal {
	live := r.srv.o.Live
	return r.gate.enter(addr, limits{
		perAddress: int(live.Int(setPerAddress)), total: int(live.Int(setUnauthenticated)),
		addressRate: int(live.Int(setRatePerAddress)), unlimited: free,
	}, now)
}

// waitTurn delays accepting to the node's rate.
func (r *run) waitTurn(free bool) error {
	if free {
		return nil
	}
	n, limit := r.gate.node, rate.Limit(r.srv.o.Live.Int(setRate))
	if n.Limit() != limit || n.Burst() != int(limit) { // another listener may be between the two calls
		n.SetBurst(int(limit))
		n.SetLimit(limit)
	}
	return n.Wait(r.ctx)
}

// shutdown ends the run: no new connections, a last word to the present ones, and the end of their sessions.
func (r *run) shutdown(ctx context.Context) {
	r.stopping.Store(true)
	r.closeListeners()
	r.streams.each(func(st *stream) { st.wire.ticket.Load().end() })
	r.srv.o.Router.SuspendSessions(ctx)
	r.handedOver.Store(true)
	for _, s := range r.resumable.all() {
		s.leaveToOthers()
	}
	r.streams.each(func(st *stream) { go st.end(stanza.StreamSystemShutdown, "this node is shutting down", nil) })
	for _, s := range r.resumable.all() {
		s.endIfLost()
	}
	gone := make(chan struct{})
	go func() {
		r.done.Wait()
		close(gone)
	}()
	r.linger(ctx)
	r.streams.each((*stream).kill)
	r.close()
	<-gone
}

// linger waits for the clients to hang up, at most closeTimeout.
func (r *run) linger(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	poll := time.NewTicker(acceptPause / 10)
	defer poll.Stop()
	for r.streams.count() > 0 {
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
		}
	}
}

// leaveToOthers lets the session's client resume it at another node, if this one stops as a whole and it is on record. Its
// connection breaks then, without the end of the stream, which would be the session's.
func (s *session) leaveToOthers() {
	s.mu.Lock()
	bound, over := s.bound, s.over
	s.mu.Unlock()
	if bound != nil && !over {
		bound.Suspend()
	}
}

// endIfLost ends a session that waits for its client.
func (s *session) endIfLost() {
	s.mu.Lock()
	lost := s.st == nil
	s.mu.Unlock()
	if lost {
		s.end(false)
	}
}

func (r *run) closeListeners() {
	r.closePorts()
	closeAll(r.boshPorts)
}

func (r *run) close() {
	r.cancel()
	r.closeListeners()
	for _, w := range r.web {
		w.Close()
	}
	r.poller.close()
}

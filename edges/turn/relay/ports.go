package relay

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"syscall"

	"golang.org/x/time/rate"

	"muster/internal/network/rawudp"
	"muster/internal/network/sockets"
)

var (
	errNoPort  = errors.New("no relay port is free")
	errRefused = errors.New("allocation refused")
)

// owner is a user who has allocations on this node.
type owner struct {
	count     int
	bandwidth *rate.Limiter
}

// withinQuota reports whether a user may have another allocation. The caller holds s.mu.
func (s *Server) withinQuota(name string) bool {
	p := s.policy.Load()
	if o := s.owners[name]; o != nil && o.count >= p.UserAllocations {
		s.o.Counters.UserQuota.Add(1)
		return false
	}
	if s.count >= p.NodeAllocations {
		s.o.Counters.NodeQuota.Add(1)
		return false
	}
	return true
}

// bind opens a random relay port among the suitable ones. It skips ports that other processes use.
func (s *Server) bind(ip netip.Addr, suitable func(port int) bool) (sockets.UDPConn, error) {
	start, services, exhausted := rand.IntN(len(s.ports)), s.policy.Load().Services, true
	for n := range s.ports {
		i := (start + n) % len(s.ports)
		port := s.o.FirstPort + uint16(i)
		if s.ports[i].Load() != nil || services[port] {
			continue
		}
		if !suitable(int(port)) {
			exhausted = false
			continue
		}
		conn, err := sockets.ListenUDP(netip.AddrPortFrom(ip, port).String())
		if err == nil {
			return conn, nil
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			s.o.Logger.Warn("turn_bind_failed", "error", err)
			break
		}
	}
	if exhausted {
		s.o.Counters.NoPort.Add(1)
	}
	return nil, errNoPort
}

// register gives an allocation its relay port, which is any if wanted is 0.
func (s *Server) register(a *allocation, ip netip.Addr, wanted int) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := a.credential.owner
	// Checked again under the lock, or a concurrent Close, CloseRevoked or request could miss this allocation.
	if s.ctx.Err() != nil || s.revoked(a.credential) || !s.withinQuota(name) {
		return errRefused
	}
	conn, err := s.bind(ip, func(port int) bool { return wanted == 0 || port == wanted })
	if err != nil {
		return err
	}
	if s.owners[name] == nil {
		s.owners[name] = &owner{bandwidth: newBandwidth(s.policy.Load().UserRate)}
	}
	a.PacketConn, a.socket, a.local, a.owner = conn, rawudp.Wrap(conn), addrPort(conn.LocalAddr()), s.owners[name]
	a.owner.count++
	s.count++
	s.o.Counters.Allocations.Add(1)
	s.ports[a.local.Port()-s.o.FirstPort].Store(a)
	a.transport.attach(a)
	return nil
}

// release frees an allocation's port and quota. Pion then fails to read from it and deletes its own state.
func (a *allocation) release() {
	s := a.transport.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ports[a.local.Port()-s.o.FirstPort].CompareAndSwap(a, nil) {
		return
	}
	s.count--
	if a.owner.count--; a.owner.count == 0 {
		delete(s.owners, a.credential.owner)
	}
	a.transport.detach(a)
	_ = a.PacketConn.Close()
}

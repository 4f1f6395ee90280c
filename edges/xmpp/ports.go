package xmpp

import (
	"net"
	"slices"
	"sync"
)

// ports are a run's listeners for XMPP over TCP.
type ports struct {
	mu        sync.Mutex
	listeners []net.Listener // STARTTLS first; the closed ones while !open
	open      bool
}

// AcceptClients opens or closes the server to new streams, also for later starts. Established ones are not affected.
// Closed ports make clients and load balancers try another node at once. The error is a fault that names the address.
func (s *Server) AcceptClients(accept bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.run == nil:
	case !accept:
		s.run.closePorts()
	default:
		if err := s.run.openPorts(); err != nil {
			return err
		}
	}
	s.refusing.Store(!accept)
	return nil
}

// openPorts opens all of the ports or none, and begins to accept.
func (r *run) openPorts() error {
	p := &r.ports
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open {
		return nil
	}
	var opened []net.Listener
	for i, address := range slices.Concat(r.srv.o.StartTLS, r.srv.o.DirectTLS) {
		if _, port, _ := net.SplitHostPort(address); port == "0" && p.listeners != nil {
			address = p.listeners[i].Addr().String()
		}
		l, err := r.srv.o.Listen(address)
		if err != nil {
			closeAll(opened)
			return cannotListen(address, err)
		}
		opened = append(opened, l)
	}
	p.listeners, p.open = opened, true
	for i, l := range opened {
		r.done.Go(func() { r.accept(l, i >= len(r.srv.o.StartTLS)) })
	}
	return nil
}

func (r *run) closePorts() {
	r.ports.mu.Lock()
	defer r.ports.mu.Unlock()
	if r.ports.open {
		closeAll(r.ports.listeners)
	}
	r.ports.open = false
}

func closeAll(listeners []net.Listener) {
	for _, l := range listeners {
		l.Close()
	}
}

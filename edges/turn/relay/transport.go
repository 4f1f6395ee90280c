package relay

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pion/stun/v4"
)

// link carries messages between clients and the server: a UDP socket, or one TCP or TLS connection.
type link interface {
	// read returns the next message. An error ends the link.
	read(b []byte) (int, netip.AddrPort, error)
	write(b []byte, to netip.AddrPort)
	// setAllocated reports that a client got or lost its allocation.
	setAllocated(on bool)
}

// transport presents a link to a pion server of its own, as a net.PacketConn.
type transport struct {
	endpoint
	server *Server
	link   link
	ended  chan struct{}

	// The message that pion is handling. It calls ReadFrom and the request callbacks on one goroutine.
	message    stun.Message
	client     netip.AddrPort
	credential credential

	mu          sync.RWMutex
	allocations map[netip.AddrPort]*allocation // by client
}

func addrPort(a net.Addr) netip.AddrPort {
	if ip, ok := a.(interface{ AddrPort() netip.AddrPort }); ok {
		return canonical(ip.AddrPort())
	}
	return netip.AddrPort{}
}

func (t *transport) allocationOf(client netip.AddrPort) *allocation {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.allocations[client]
}

func (t *transport) attach(a *allocation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.allocations[a.client] = a
	t.link.setAllocated(true)
}

func (t *transport) detach(a *allocation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.allocations[a.client] == a {
		delete(t.allocations, a.client)
		t.link.setAllocated(false)
	}
}

// ReadFrom implements net.PacketConn. It forwards channel data, and returns STUN messages that are within the rate limits.
func (t *transport) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, client, err := t.link.read(b)
		if err != nil {
			close(t.ended)
			return 0, nil, err
		}
		a := t.allocationOf(client)
		if channel, payload, ok := parseChannelData(b[:n]); ok && a != nil {
			a.sendOnChannel(channel, payload)
		} else if parseSTUN(b[:n], &t.message) && t.admits(client, a) {
			t.client = client
			return n, net.UDPAddrFromAddrPort(client), nil
		}
	}
}

func (t *transport) admits(client netip.AddrPort, a *allocation) (ok bool) {
	switch {
	case t.message.Type.Class != stun.ClassRequest:
		return a != nil
	case a != nil:
		ok = a.requests.Allow()
	default:
		ok = t.server.requests.allow(client.Addr(), time.Now())
	}
	if !ok {
		t.server.o.Counters.RateLimited.Add(1)
	}
	return ok
}

// WriteTo implements net.PacketConn.
func (t *transport) WriteTo(b []byte, client net.Addr) (int, error) {
	t.link.write(b, addrPort(client))
	return len(b), nil
}

// endpoint is the part of net.PacketConn that a TCP connection has too.
type endpoint interface {
	LocalAddr() net.Addr
	Close() error
	SetDeadline(time.Time) error
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

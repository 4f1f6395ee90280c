package simnet

import (
	"bytes"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"muster/internal/network/sockets"
)

// maxDatagrams is the capacity of a UDP socket's receive queue. Further datagrams are dropped.
const maxDatagrams = 256

type udpConn struct {
	m             *Machine
	local, remote netip.AddrPort // remote is zero unless the socket was dialed
	queue         chan udpPacket
	closed        chan struct{}
	rd            deadline
}

type udpPacket struct {
	from netip.AddrPort
	data []byte
}

// ListenUDP implements sockets.Simulation.
func (m *Machine) ListenUDP(address string) (sockets.UDPConn, error) {
	at, err := resolve(address)
	if err == nil {
		if c := m.bindUDP(at, netip.AddrPort{}); c != nil {
			return c, nil
		}
		err = os.NewSyscallError("bind", syscall.EADDRINUSE)
	}
	return nil, &net.OpError{Op: "listen", Net: "udp", Err: err}
}

// bindUDP returns nil if local is in use.
func (m *Machine) bindUDP(local, remote netip.AddrPort) *udpConn {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.udp[local] != nil {
		return nil
	}
	for local.Port() == 0 || m.udp[local] != nil {
		m.nextPort++
		local = netip.AddrPortFrom(local.Addr(), m.nextPort)
	}
	m.udp[local] = &udpConn{m: m, local: local, remote: remote, queue: make(chan udpPacket, maxDatagrams), closed: make(chan struct{})}
	return m.udp[local]
}

func (c *udpConn) ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error) {
	for !c.rd.passed() {
		var expired <-chan time.Time
		at, moved := c.rd.get()
		if !at.IsZero() {
			expired = time.After(time.Until(at))
		}
		select {
		case p := <-c.queue:
			return copy(b, p.data), p.from, nil
		case <-c.closed:
			return 0, netip.AddrPort{}, net.ErrClosed
		case <-moved:
		case <-expired:
		}
	}
	return 0, netip.AddrPort{}, os.ErrDeadlineExceeded
}

func (c *udpConn) WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error) {
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	if c.m.udp[c.local] != c {
		return 0, net.ErrClosed
	}
	if peer := c.m.udp[netip.AddrPortFrom(to.Addr().Unmap(), to.Port())]; peer != nil && (!peer.remote.IsValid() || peer.remote == c.local) {
		select {
		case peer.queue <- udpPacket{c.local, bytes.Clone(b)}:
		default:
		}
	}
	return len(b), nil
}

func (c *udpConn) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := c.ReadFromUDPAddrPort(b)
	return n, net.UDPAddrFromAddrPort(from), err
}

func (c *udpConn) WriteTo(b []byte, to net.Addr) (int, error) {
	udp, ok := to.(*net.UDPAddr)
	if !ok {
		return 0, syscall.EINVAL
	}
	return c.WriteToUDPAddrPort(b, udp.AddrPort())
}

func (c *udpConn) Read(b []byte) (int, error) {
	n, _, err := c.ReadFromUDPAddrPort(b)
	return n, err
}

func (c *udpConn) Write(b []byte) (int, error) { return c.WriteToUDPAddrPort(b, c.remote) }

func (c *udpConn) Close() error {
	c.m.mu.Lock()
	defer c.m.mu.Unlock()
	if c.m.udp[c.local] != c {
		return net.ErrClosed
	}
	delete(c.m.udp, c.local)
	close(c.closed)
	return nil
}

func (c *udpConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(c.local) }

func (c *udpConn) RemoteAddr() net.Addr { return net.UDPAddrFromAddrPort(c.remote) }

func (c *udpConn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }

func (c *udpConn) SetReadDeadline(t time.Time) error { c.rd.set(t); return nil }

// SetWriteDeadline has no effect: a write never blocks.
func (c *udpConn) SetWriteDeadline(time.Time) error { return nil }

package simnet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"

	"muster/internal/network/sockets"
)

// Machine simulates the TCP, UDP and Unix sockets of one machine that has every IP address, with the address types and
// errors of package net. The only host name is localhost. A wildcard address means 127.0.0.1.
type Machine struct {
	streams *Net // its hosts are IP addresses and socket paths

	mu       sync.Mutex
	hosts    map[string]bool // of streams, that have had a listener
	udp      map[netip.AddrPort]*udpConn
	nextPort uint16 // for UDP
}

var _ sockets.Simulation = (*Machine)(nil)

var loopback = netip.MustParseAddr("127.0.0.1")

// unixPort makes a socket's path an address of a Net.
const unixPort = "unix"

// NewMachine returns a machine without sockets.
func NewMachine() *Machine {
	return &Machine{streams: New(0), hosts: map[string]bool{}, udp: map[netip.AddrPort]*udpConn{}, nextPort: 40000}
}

// Close closes all sockets.
func (m *Machine) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for host := range m.hosts {
		m.streams.Reset(host)
	}
	for _, c := range m.udp {
		close(c.closed)
	}
	clear(m.udp)
}

func resolve(address string) (netip.AddrPort, error) {
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return netip.AddrPort{}, &net.AddrError{Err: "invalid port", Addr: service}
	}
	ip, err := netip.ParseAddr(host)
	if host == "" || host == "localhost" || ip.IsUnspecified() {
		ip = loopback
	} else if err != nil {
		return netip.AddrPort{}, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return netip.AddrPortFrom(ip.Unmap(), uint16(port)), nil
}

// Listen implements sockets.Simulation. A Unix socket appears as an empty file until it is closed.
func (m *Machine) Listen(network, address string) (net.Listener, error) {
	ln, err := m.listen(network, address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	return machineListener{ln}, nil
}

func (m *Machine) listen(network, address string) (net.Listener, error) {
	at := simAddr{address, unixPort}
	if network != "unix" {
		ip, err := resolve(address)
		if err != nil {
			return nil, err
		}
		at = simAddr{ip.Addr().String(), strconv.Itoa(int(ip.Port()))}
	} else if err := os.WriteFile(address, nil, 0o600); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hosts[at.host] = true
	ln, err := m.streams.Host(at.host).Listen(at.String())
	if err != nil {
		return nil, os.NewSyscallError("bind", syscall.EADDRINUSE)
	}
	return ln, nil
}

// Dial implements sockets.Simulation. It obeys the dialer's local TCP address and its Control function, which gets no
// syscall.RawConn. It takes no time.
func (m *Machine) Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	fail := func(to net.Addr, err error) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: to, Err: err}
	}
	if err := ctx.Err(); err != nil {
		return fail(nil, err)
	}
	var to net.Addr = simAddr{address, unixPort}
	if network != "unix" {
		ip, err := resolve(address)
		if err != nil {
			return fail(nil, err)
		}
		if to = net.TCPAddrFromAddrPort(ip); d.Control != nil {
			if err := d.Control(network, ip.String(), nil); err != nil {
				return fail(to, err)
			}
		}
		if network == "udp" {
			return m.bindUDP(netip.AddrPortFrom(loopback, 0), ip), nil
		}
	}
	from := loopback.String()
	if local, ok := d.LocalAddr.(*net.TCPAddr); ok {
		from = local.IP.String()
	}
	c, err := m.streams.Host(from).Dial(ctx, to.String())
	if err != nil {
		return fail(to, os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	return machineConn{c}, nil
}

// standard converts an address of a Machine's Net to the type that package net has for it.
func standard(a net.Addr) net.Addr {
	if s := a.(simAddr); s.port == unixPort {
		return &net.UnixAddr{Net: "unix", Name: s.host}
	}
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(a.String()))
}

type machineListener struct{ net.Listener }

func (l machineListener) Addr() net.Addr { return standard(l.Listener.Addr()) }

func (l machineListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return machineConn{c}, nil
}

func (l machineListener) Close() error {
	if unix, ok := l.Addr().(*net.UnixAddr); ok {
		_ = os.Remove(unix.Name) // its directory may be gone
	}
	return l.Listener.Close()
}

type machineConn struct{ net.Conn }

func (c machineConn) LocalAddr() net.Addr { return standard(c.Conn.LocalAddr()) }

func (c machineConn) RemoteAddr() net.Addr { return standard(c.Conn.RemoteAddr()) }

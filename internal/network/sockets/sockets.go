// Package sockets opens network connections and listeners. Its functions are those of package net, except while a test
// has replaced the operating system's network with Simulate.
//
// Callers: every part of a node that dials or listens, the CLI, and the simulators of external systems. A socket from
// package net would stop the virtual clock of a test that uses cmd/internal/nodetest.
package sockets

import (
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"
)

// Simulation replaces the operating system's network.
type Simulation interface {
	Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error)
	Listen(network, address string) (net.Listener, error)
	ListenUDP(address string) (UDPConn, error)
}

// UDPConn is a *net.UDPConn, or its simulation.
type UDPConn interface {
	net.PacketConn
	ReadFromUDPAddrPort(b []byte) (int, netip.AddrPort, error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
}

var simulation atomic.Pointer[Simulation]

// Simulate opens all of this process's new sockets in s until restore is called. Only tests call it.
func Simulate(s Simulation) (restore func()) {
	simulation.Store(&s)
	return func() { simulation.Store(nil) }
}

// Dialer has the options of net.Dialer.
type Dialer net.Dialer

// DialContext is net.Dialer.DialContext.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if s := simulation.Load(); s != nil {
		return (*s).Dial(ctx, (*net.Dialer)(d), network, address)
	}
	return (*net.Dialer)(d).DialContext(ctx, network, address)
}

// Dial is DialContext without options.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(Dialer).DialContext(ctx, network, address)
}

// DialTimeout is net.DialTimeout.
func DialTimeout(network, address string, timeout time.Duration) (net.Conn, error) {
	return (&Dialer{Timeout: timeout}).DialContext(context.Background(), network, address)
}

// Listen is net.Listen.
func Listen(network, address string) (net.Listener, error) {
	if s := simulation.Load(); s != nil {
		return (*s).Listen(network, address)
	}
	return net.Listen(network, address)
}

// ListenUDP is net.ListenPacket for UDP.
func ListenUDP(address string) (UDPConn, error) {
	if s := simulation.Load(); s != nil {
		return (*s).ListenUDP(address)
	}
	conn, err := net.ListenPacket("udp", address)
	if err != nil {
		return nil, err
	}
	return conn.(*net.UDPConn), nil
}

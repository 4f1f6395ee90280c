// Package rawudp reads and writes datagrams without allocating, and on Linux with raw system calls (see package rawio).
//
// Callers: the TURN relay and the media bridge. Invariants: a write never blocks, and source addresses are unmapped.
package rawudp

import (
	"net/netip"

	"muster/internal/network/sockets"
)

// Socket is a UDP socket with one reader and any number of writers.
type Socket interface {
	Read(b []byte) (int, netip.AddrPort, error)
	// Write drops the packet on an error.
	Write(b []byte, to netip.AddrPort)
}

type portableSocket struct{ conn sockets.UDPConn }

func (s portableSocket) Read(b []byte) (int, netip.AddrPort, error) {
	n, from, err := s.conn.ReadFromUDPAddrPort(b)
	return n, netip.AddrPortFrom(from.Addr().Unmap().WithZone(""), from.Port()), err
}

func (s portableSocket) Write(b []byte, to netip.AddrPort) { _, _ = s.conn.WriteToUDPAddrPort(b, to) }

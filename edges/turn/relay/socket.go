package relay

import (
	"net/netip"

	"muster/internal/network/sockets"
)

// socket is a UDP socket with one reader and any number of writers.
type socket interface {
	read(b []byte) (int, netip.AddrPort, error)
	// write drops the packet on an error.
	write(b []byte, to netip.AddrPort)
}

type portableSocket struct{ conn sockets.UDPConn }

func (s portableSocket) read(b []byte) (int, netip.AddrPort, error) {
	n, from, err := s.conn.ReadFromUDPAddrPort(b)
	return n, canonical(from), err
}

func (s portableSocket) write(b []byte, to netip.AddrPort) { _, _ = s.conn.WriteToUDPAddrPort(b, to) }

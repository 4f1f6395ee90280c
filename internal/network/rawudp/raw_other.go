//go:build !linux || !(amd64 || arm64) || race

package rawudp

import "muster/internal/network/sockets"

// Wrap returns the socket of conn. Closing conn ends a Read.
func Wrap(conn sockets.UDPConn) Socket { return portableSocket{conn} }

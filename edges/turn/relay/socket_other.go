//go:build !linux || !(amd64 || arm64) || race

package relay

import "muster/internal/network/sockets"

func newSocket(conn sockets.UDPConn) socket { return portableSocket{conn} }

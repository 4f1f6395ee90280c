package relay

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"golang.org/x/time/rate"

	"muster/internal/network/rawudp"
	"muster/internal/network/sockets"
)

const (
	// listenerBuffer is requested for the socket that all UDP clients share, in bytes. The kernel may grant less.
	listenerBuffer = 4 << 20
	errorPause     = 100 * time.Millisecond
	// errorLogInterval is the minimum time between two log events for the errors of one listener.
	errorLogInterval = time.Minute
)

func (s *Server) listenUDP(address netip.AddrPort) error {
	conn, err := sockets.ListenUDP(address.String())
	if err != nil {
		return err
	}
	if udp, ok := conn.(*net.UDPConn); ok {
		_, _ = udp.SetReadBuffer(listenerBuffer), udp.SetWriteBuffer(listenerBuffer)
	}
	s.listeners = append(s.listeners, conn.Close)
	s.running.Go(func() { s.serve(conn, newUDPLink(conn, s.o.Logger)) })
	return nil
}

type udpLink struct {
	socket rawudp.Socket
	logger *slog.Logger
	logged *rate.Sometimes
}

func newUDPLink(conn sockets.UDPConn, logger *slog.Logger) udpLink {
	return udpLink{rawudp.Wrap(conn), logger.With("address", conn.LocalAddr().String()), &rate.Sometimes{Interval: errorLogInterval}}
}

// read retries after temporary errors, on which pion would stop serving.
func (l udpLink) read(b []byte) (int, netip.AddrPort, error) {
	for {
		n, from, err := l.socket.Read(b)
		if err == nil || errors.Is(err, net.ErrClosed) {
			return n, from, err
		}
		l.logged.Do(func() { l.logger.Warn("turn_read_failed", "error", err) })
		time.Sleep(errorPause)
	}
}

func (l udpLink) write(b []byte, to netip.AddrPort) { l.socket.Write(b, to) }

func (udpLink) setAllocated(bool) {}

package datacenter

import (
	"context"
	"errors"
	"net"
	"os"

	"muster/internal/network/sockets"
)

// Workstation is the host of the sockets that the simulation itself opens through package sockets.
const Workstation = "198.51.100.1"

// adminPort stands for a machine's only Unix socket.
const adminPort = ":admin"

// network opens each socket on the machine of the calling goroutine. A dead process gets none.
type network struct{ *Datacenter }

func (n network) host() (string, error) {
	switch p := n.current(); {
	case p == nil:
		return Workstation, nil
	case p.dead:
		return "", ErrDown
	default:
		return p.machine.IP, nil
	}
}

func (n network) Dial(ctx context.Context, d *net.Dialer, kind, address string) (net.Conn, error) {
	host, err := n.host()
	if err != nil {
		return nil, err
	}
	if kind == "unix" {
		address = host + adminPort
	}
	if d.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}
	conn, err := n.Net.Host(host).Dial(ctx, address)
	if _, died := n.host(); err == nil && died != nil {
		return nil, errors.Join(died, conn.Close())
	}
	return conn, err
}

func (n network) Listen(kind, address string) (net.Listener, error) {
	host, err := n.host()
	if err == nil && kind == "unix" {
		err, address = os.WriteFile(address, nil, 0o600), adminPort
	}
	if err != nil {
		return nil, err
	}
	return n.Net.Host(host).Listen(address)
}

func (network) ListenUDP(string) (sockets.UDPConn, error) {
	return nil, errors.New("the simulated network has no UDP")
}

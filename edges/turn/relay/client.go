package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/pion/stun/v4"
	"github.com/pion/turn/v5"

	"muster/internal/network/sockets"
	"muster/internal/security/fips"
)

// resendInterval is how long Exchange waits for a packet before it sends another.
const resendInterval = 200 * time.Millisecond

// Client is an allocation on a TURN server, for health checks.
type Client struct {
	relayed net.PacketConn
	close   func()
}

// Dial creates an allocation. The transport is "UDP", "TCP" or "TLS". The client is closed when ctx ends.
func Dial(ctx context.Context, transport string, server netip.AddrPort, secure *tls.Config, username, password string) (*Client, error) {
	conn, err := dialLink(ctx, transport, server, secure)
	if err != nil {
		return nil, err
	}
	client, err := turn.NewClient(&turn.ClientConfig{TURNServerAddr: server.String(), Conn: conn, Username: username, Password: password, LoggerFactory: silent})
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	disconnect := func() {
		_ = conn.Close()
		client.Close()
	}
	defer context.AfterFunc(ctx, disconnect)()
	fips.ExternalTURN.Do(func() { _ = client.Listen() }) // fails only when called twice
	relayed, err := fips.Call(fips.ExternalTURN, client.Allocate)
	if err != nil {
		disconnect()
		if ctx.Err() != nil {
			err = errors.New("no response from " + server.String())
		}
		return nil, err
	}
	c := &Client{relayed, sync.OnceFunc(func() {
		fips.ExternalTURN.Do(func() { _ = relayed.Close() })
		disconnect()
	})}
	context.AfterFunc(ctx, c.close)
	return c, nil
}

// Bind repeats a STUN Binding request until the server responds or ctx ends.
func Bind(ctx context.Context, transport string, server netip.AddrPort, secure *tls.Config) error {
	conn, err := dialLink(ctx, transport, server, secure)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	request, b := stun.MustBuild(stun.TransactionID, stun.BindingRequest), make([]byte, maxPacket)
	for ctx.Err() == nil {
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		_ = conn.SetReadDeadline(time.Now().Add(time.Second))
		for _, err = conn.WriteTo(request.Raw, nil); err == nil; {
			var response stun.Message
			var n int
			if n, _, err = conn.ReadFrom(b); err == nil && parseSTUN(b[:min(n, len(b))], &response) && response.TransactionID == request.TransactionID && response.Type == stun.BindingSuccess {
				return nil
			}
		}
	}
	return errors.New("no response from " + server.String())
}

func dialLink(ctx context.Context, transport string, server netip.AddrPort, secure *tls.Config) (net.PacketConn, error) {
	if transport == "UDP" {
		conn, err := sockets.Dial(ctx, "udp", server.String())
		return connectedUDP{conn}, err
	}
	conn, err := sockets.Dial(ctx, "tcp", server.String())
	if err != nil || transport != "TLS" {
		return turn.NewSTUNConn(conn), err
	}
	client := tls.Client(conn, secure)
	if err := client.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return turn.NewSTUNConn(client), nil
}

// connectedUDP receives only from the server.
type connectedUDP struct{ net.Conn }

// ReadFrom implements net.PacketConn.
func (c connectedUDP) ReadFrom(b []byte) (int, net.Addr, error) {
	n, err := c.Read(b)
	return n, c.RemoteAddr(), err
}

// WriteTo implements net.PacketConn.
func (c connectedUDP) WriteTo(b []byte, _ net.Addr) (int, error) { return c.Write(b) }

// Close deletes the allocation.
func (c *Client) Close() { c.close() }

// Exchange relays a packet in each direction between two allocations, retrying until ctx ends.
func (c *Client) Exchange(ctx context.Context, other *Client) error {
	for ctx.Err() == nil {
		// The first packet only installs the permission for the second.
		if err := errors.Join(c.send(other), other.send(c), c.send(other)); err != nil && ctx.Err() == nil {
			return err
		}
		if c.receive(other) && other.receive(c) {
			return nil
		}
	}
	return errors.New("no packets pass between " + c.relayed.LocalAddr().String() + " and " + other.relayed.LocalAddr().String())
}

const probePayload = "Muster health check"

func (c *Client) send(to *Client) error {
	_, err := fips.Call(fips.ExternalTURN, func() (int, error) { return c.relayed.WriteTo([]byte(probePayload), to.relayed.LocalAddr()) })
	return err
}

func (c *Client) receive(from *Client) bool {
	b := make([]byte, maxPacket)
	_ = c.relayed.SetReadDeadline(time.Now().Add(resendInterval))
	n, source, err := c.relayed.ReadFrom(b)
	return err == nil && string(b[:n]) == probePayload && addrPort(source) == addrPort(from.relayed.LocalAddr())
}

// Package loopback gives a test the network 127.0.0.1: simulated within Simulate, real TCP otherwise. One fixture thus
// serves the tests of timeouts, in virtual time, and the tests that need real sockets.
//
// Callers: tests with a client and a server on one host. Clusters use simnet directly.
package loopback

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/testutil/simnet"
)

const host = "127.0.0.1"

var simulated sync.Map // *simnet.Net by testing.TB

// Simulate runs test in a synctest bubble with its own simulated network.
func Simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	SimulateLatency(t, 0, test)
}

// SimulateLatency is Simulate with a one-way delay, so that virtual time advances during continuous traffic.
func SimulateLatency(t *testing.T, latency time.Duration, test func(*testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := simnet.New(1)
		n.SetDelay(func(string, string) (time.Duration, time.Duration) { return latency, 0 })
		simulated.Store(t, n)
		t.Cleanup(func() {
			simulated.Delete(t)
			n.Reset(host)
			time.Sleep(time.Minute) // the clock stops with the test, which would strand goroutines that wait for a timer
		})
		test(t)
	})
}

// Network is a test's loopback network. The zero value is real TCP.
type Network struct{ sim *simnet.Net }

// Of returns the network of a test.
func Of(tb testing.TB) Network {
	value, _ := simulated.Load(tb)
	sim, _ := value.(*simnet.Net)
	return Network{sim}
}

// Listen listens on "127.0.0.1:port"; port 0 selects a free one.
func (n Network) Listen(address string) (net.Listener, error) {
	if n.sim == nil {
		return net.Listen("tcp", address)
	}
	l, err := n.sim.Host(host).Listen(address)
	if err != nil {
		return nil, err
	}
	return listener{l}, nil
}

// Dial connects to "127.0.0.1:port".
func (n Network) Dial(ctx context.Context, address string) (net.Conn, error) {
	if n.sim == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	return n.sim.Host(host).Dial(ctx, address)
}

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return accepted{c}, nil
}

// accepted reports its peer as a TCP address, which limits per IP address require.
type accepted struct{ net.Conn }

func (c accepted) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.Conn.RemoteAddr().String()))
}

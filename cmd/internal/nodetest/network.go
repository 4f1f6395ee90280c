package nodetest

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"muster/internal/network/sockets"
	"muster/internal/testutil/freeport"
)

// Simulated addresses have ports below those that simnet assigns.
const firstPort, ports = 20_000, 20_000

var addresses atomic.Int64

// Address returns a loopback address whose TCP and UDP ports are free.
func Address(tb testing.TB) string {
	tb.Helper()
	if virtual.Load() {
		return fmt.Sprint("127.0.0.1:", firstPort+addresses.Add(1)%ports)
	}
	return freeport.Address(tb)
}

// Listen returns a TCP listener that is closed when the test ends.
func Listen(tb testing.TB) net.Listener {
	tb.Helper()
	ln, err := sockets.Listen("tcp", "127.0.0.1:0")
	check(tb, err)
	tb.Cleanup(func() { _ = ln.Close() })
	return ln
}

// HTTPServer is httptest.NewServer on the test's network. It is closed when the test ends.
func HTTPServer(tb testing.TB, h http.Handler) *httptest.Server {
	s := newServer(tb, h)
	s.Start()
	return s
}

// HTTPSServer is HTTPServer with TLS.
func HTTPSServer(tb testing.TB, h http.Handler) *httptest.Server {
	s := newServer(tb, h)
	s.StartTLS()
	return s
}

func newServer(tb testing.TB, h http.Handler) *httptest.Server {
	s := &httptest.Server{Listener: Listen(tb), Config: &http.Server{Handler: h}}
	tb.Cleanup(s.Close)
	return s
}

// Transport returns an HTTP transport on the test's network.
func Transport(trust *tls.Config) *http.Transport {
	return &http.Transport{DialContext: sockets.Dial, TLSClientConfig: trust}
}

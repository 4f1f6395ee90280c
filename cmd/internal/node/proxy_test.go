package node

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	nethttp "net/http"
	"testing"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
)

// TestLockoutBehindProxies sends REST requests through a chain: client, HTTP proxy, TCP load balancer.
func TestLockoutBehindProxies(t *testing.T) {
	nodetest.Real(t, "the PROXY protocol listener requires a TCP socket")
	c, _ := nodetest.NewCluster(t)
	n := nodetest.Start(t, Open, Options{Config: c, Logger: nodetest.Logger(), Features: modules.Features("test")})
	nodetest.Await(t, "the node is not ready", func() bool { ok, _ := n.ready(); return ok })
	for name, value := range map[string]string{"proxy.protocol_from": "127.0.0.1", "proxy.forwarded_from": "192.0.2.1"} {
		if _, err := n.propose(t.Context(), config.SetEntry(name, value, 0)); err != nil {
			t.Fatal(err)
		}
	}
	attempts := 0
	try := func(source, forwardedFor string, want int) {
		t.Helper()
		raw, err := net.Dial("tcp", n.HTTPS())
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		attempts++
		fmt.Fprintf(raw, "PROXY TCP4 %s 127.0.0.1 4000 443\r\n", source)
		conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true})
		fmt.Fprintf(conn, "GET /api/users HTTP/1.1\r\nHost: x.test\r\nAuthorization: Bearer wrong%d\r\nX-Forwarded-For: %s\r\n\r\n", attempts, forwardedFor)
		if res, err := nethttp.ReadResponse(bufio.NewReader(conn), nil); err != nil || res.StatusCode != want {
			t.Fatalf("attempt %d: got %v, %v; want status %d", attempts, res, err, want)
		}
	}
	for range 5 {
		try("192.0.2.1", "192.0.2.7", nethttp.StatusUnauthorized)
	}
	try("192.0.2.1", "192.0.2.7", nethttp.StatusTooManyRequests)
	try("192.0.2.1", "192.0.2.8", nethttp.StatusUnauthorized)    // another client of the same proxy
	try("192.0.2.7", "192.0.2.8", nethttp.StatusTooManyRequests) // the client's own header is ignored
}

// Package proxytest is a forward HTTP proxy for tests. It reaches only the addresses that it is given.
package proxytest

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"sync/atomic"
	"testing"

	"muster/internal/outside"
)

// Proxy is a running proxy.
type Proxy struct {
	Setting  outside.Proxy
	Requests atomic.Int64 // tunnels and forwarded requests
}

// New runs a proxy for destinations (HOST:PORT) until the test ends.
func New(t testing.TB, destinations ...string) *Proxy {
	p := &Proxy{}
	forward := &httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}, Transport: &http.Transport{DisableKeepAlives: true}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !slices.Contains(destinations, r.URL.Host) {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		if p.Requests.Add(1); r.Method == http.MethodConnect {
			tunnel(w, r.URL.Host)
		} else {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	p.Setting.URL = server.URL
	return p
}

// Hub returns a hub that uses the proxy.
func (p *Proxy) Hub() *outside.Hub {
	return outside.NewHub(outside.Options{Proxy: func() outside.Proxy { return p.Setting }})
}

func tunnel(w http.ResponseWriter, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer server.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n") // the copies fail as well
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}

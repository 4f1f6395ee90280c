package outside

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"muster/internal/network/sockets"
	"muster/internal/security/tlspolicy"
)

// connectTimeout bounds the TCP connection and the TLS handshake, each.
const connectTimeout = 10 * time.Second

// Transport is an HTTP transport that obeys the current proxy settings and TLS policy on every request. Its fields
// may be adjusted before the first request, except Proxy and OnProxyConnectResponse.
type Transport struct {
	*http.Transport // the template of secured
	hub             *Hub
	secured         *tlspolicy.Transport
}

// Transport returns a transport for requests to outside systems. The link applies also through a proxy.
func (h *Hub) Transport(link tlspolicy.Link) *Transport {
	if h == nil {
		h = NewHub(Options{})
	}
	t := &Transport{hub: h, Transport: &http.Transport{
		DialContext: (&sockets.Dialer{Timeout: connectTimeout}).DialContext, TLSHandshakeTimeout: connectTimeout, IdleConnTimeout: time.Minute,
		Proxy: func(r *http.Request) (*url.URL, error) {
			via, _ := r.Context().Value(viaKey{}).(*url.URL)
			return via, nil
		},
		OnProxyConnectResponse: func(_ context.Context, _ *url.URL, r *http.Request, res *http.Response) error {
			if res.StatusCode == http.StatusOK {
				return nil
			}
			return &proxyRefusal{res.StatusCode, r.Host}
		},
	}}
	t.secured = h.TLS().Transport(link, t.Transport)
	return t
}

// CloseIdleConnections closes the connections that no request uses.
func (t *Transport) CloseIdleConnections() { t.secured.CloseIdleConnections() }

type viaKey struct{}

// proxyRefusal is the proxy's own error response.
type proxyRefusal struct {
	status      int
	destination string
}

// rejected reports whether authentication failed. Tinyproxy answers a wrong password with 401.
func (r *proxyRefusal) rejected() bool {
	return r.status == http.StatusProxyAuthRequired || r.status == http.StatusUnauthorized
}

func (r *proxyRefusal) Error() string {
	if r.rejected() {
		return fmt.Sprintf("authentication failed (HTTP status %d): check outbound.proxy_user, and set the password with muster secret set proxy", r.status)
	}
	return fmt.Sprintf("HTTP status %d for CONNECT %s: allow it at the proxy, or add it to outbound.proxy_bypass", r.status, r.destination)
}

// RoundTrip implements http.RoundTripper. The proxy is a system of its own, so its rejected password
// suspends the proxy. For the destination, every failure of the proxy is Temporary.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	via := t.hub.o.Proxy().route(r.URL)
	if via == nil {
		return t.secured.RoundTrip(r)
	}
	var (
		res  *http.Response
		err  error
		sent bool
	)
	ctx := context.WithValue(r.Context(), anonymousKey{}, nil) // a request without credentials of its own still uses the proxy's
	proxyErr := t.hub.proxy.Try(ctx, via.Host, func(ctx context.Context, _ string) error {
		sent = true
		res, err = t.secured.RoundTrip(r.WithContext(context.WithValue(ctx, viaKey{}, via)))
		if err == nil && res.StatusCode == http.StatusProxyAuthRequired && r.URL.Scheme == "http" {
			res.Body.Close()
			err = &proxyRefusal{status: res.StatusCode}
		}
		return proxyFailure(err)
	})
	if !sent && r.Body != nil {
		r.Body.Close()
	}
	if _, refused := errors.AsType[*proxyRefusal](err); refused || proxyErr != nil && ClassOf(proxyErr) != Refused {
		return nil, Temporary.Mark(fmt.Errorf("proxy %s: %s", via.Host, describe(proxyErr)))
	}
	return res, err
}

// proxyFailure classifies a request's error from the proxy's point of view.
func proxyFailure(err error) error {
	if refusal, ok := errors.AsType[*proxyRefusal](err); ok && refusal.rejected() {
		return Rejected.Mark(err)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "proxyconnect" {
		return op.Err
	}
	return Refused.Mark(err) // a matter of one destination
}

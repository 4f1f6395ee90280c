package tlspolicy

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
)

// Transport is an HTTP transport that follows a policy.
type Transport struct {
	policy   *Policy
	template *http.Transport

	mu      sync.Mutex
	profile Profile // of current
	current *http.Transport
}

// Transport returns a transport that works like template, whose TLSClientConfig is the base configuration and may be nil.
// template may be adjusted until the first request.
func (p *Policy) Transport(template *http.Transport) *Transport {
	return &Transport{policy: p, template: template}
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		if c, ok := got.Conn.(*tls.Conn); ok {
			t.policy.Watch(net.JoinHostPort(r.URL.Hostname(), cmp.Or(r.URL.Port(), "443")), c)
		}
	}})
	res, err := t.transport().RoundTrip(r.WithContext(ctx))
	return res, t.policy.Explain(err)
}

// transport returns the transport for the profile in force. Connections of an earlier profile are not reused.
func (t *Transport) transport() *http.Transport {
	profile := t.policy.Profile()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.profile != profile {
		if t.current != nil {
			t.current.CloseIdleConnections()
		}
		t.profile, t.current = profile, t.template.Clone()
		t.current.TLSClientConfig = t.policy.derive(profile, t.current.TLSClientConfig, nil, func(tls.ConnectionState) {})
		if slices.Contains(t.current.TLSClientConfig.NextProtos, "h2") { // a TLSClientConfig turns automatic HTTP/2 off
			t.current.ForceAttemptHTTP2 = true
		}
	}
	return t.current
}

// CloseIdleConnections closes the connections that no request uses.
func (t *Transport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current != nil {
		t.current.CloseIdleConnections()
	}
}

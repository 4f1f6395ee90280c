package tlspolicy

import (
	"cmp"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
)

// Transport is an HTTP transport that follows a policy.
type Transport struct {
	policy   *Policy
	link     Link
	template *http.Transport

	mu      sync.Mutex
	profile Profile // of current
	trusted string  // likewise
	current *http.Transport
}

// Transport returns a transport for a link that otherwise works like template. template may be adjusted until the
// first request, and needs ForceAttemptHTTP2 for HTTP/2.
func (p *Policy) Transport(l Link, template *http.Transport) *Transport {
	return &Transport{policy: p, link: l, template: template}
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	address := net.JoinHostPort(r.URL.Hostname(), cmp.Or(r.URL.Port(), "443"))
	ctx := httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		if c, ok := got.Conn.(*tls.Conn); ok {
			t.policy.Watch(address, c)
		}
	}})
	res, err := t.transport().RoundTrip(r.WithContext(ctx))
	return res, t.policy.Failed(address, err)
}

// transport returns the transport for the profile and the CAs in force. Connections of earlier ones are not reused.
func (t *Transport) transport() *http.Transport {
	profile, trusted := t.policy.Profile(), t.policy.trusted(t.link)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.profile == profile && t.trusted == trusted {
		return t.current
	}

	if t.current != nil {
		t.current.CloseIdleConnections()
	}
	t.profile, t.trusted = profile, trusted
	t.current = t.template.Clone()
	t.current.TLSClientConfig = t.policy.client(profile, nil, t.link)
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

package outside

import (
	"encoding/base64"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"muster/internal/security/tlspolicy"
)

func TestBypass(t *testing.T) {
	p := Proxy{URL: "http://proxy.test:3128/", Bypass: "Corp.test, *.lab.test 10.0.0.0/8,[::1],s3.test:9000"}
	for to, direct := range map[string]bool{
		"https://corp.test": true, "https://CUCM.corp.test.:8443": true, "https://notcorp.test": false, "http://a.lab.test": true,
		"https://10.2.3.4": true, "https://11.2.3.4": false, "https://[::1]:1": true, "http://s3.test:9000": true, "https://s3.test": false,
	} {
		u, _ := url.Parse(to)
		if got := p.route(u) == nil; got != direct {
			t.Errorf("%s: direct is %v", to, got)
		}
	}
	for _, bad := range []string{"proxy:3128", "https://proxy:3128", "http://proxy", "http://u:p@proxy:1", "http://proxy:0", "http://proxy:1/x"} {
		if CheckProxyURL(bad) == nil {
			t.Errorf("the URL %q was accepted", bad)
		}
	}
	for _, bad := range []string{"http://a", "10.0.0.0/33", "a:b", "*"} {
		if CheckBypass(bad) == nil {
			t.Errorf("the bypass list %q was accepted", bad)
		}
	}
}

func FuzzSettings(f *testing.F) {
	f.Add("http://[::1]:1", "a.test, 10.0.0.0/8 [::1]:80", "120")
	f.Fuzz(func(t *testing.T, proxy, bypass, retryAfter string) {
		if via := (Proxy{URL: proxy, Bypass: bypass}).route(&url.URL{Scheme: "https", Host: "a.test"}); via != nil && CheckProxyURL(proxy) != nil {
			t.Errorf("the invalid URL %q is used", proxy)
		}
		if d := RetryAfter(FromStatus(503, http.Header{"Retry-After": {retryAfter}}, nil)); d < 0 || d > MaxRetryAfter {
			t.Errorf("%q: %s", retryAfter, d)
		}
	})
}

func TestTransport(t *testing.T) {
	origin := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "origin"+r.Header.Get("Proxy-Authorization"))
	}))
	defer origin.Close()
	var requests atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1); {
		case r.Header.Get("Proxy-Authorization") == "Basic "+base64.StdEncoding.EncodeToString([]byte("muster:tiny")):
			w.WriteHeader(http.StatusUnauthorized)
		case r.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte("muster:p@ss")):
			w.WriteHeader(http.StatusProxyAuthRequired)
		case r.Method != http.MethodConnect:
			_, _ = io.WriteString(w, "forwarded")
		case r.Host != origin.Listener.Addr().String():
			w.WriteHeader(http.StatusForbidden)
		default:
			there, _ := net.Dial("tcp", r.Host)
			here, _, _ := w.(http.Hijacker).Hijack()
			defer here.Close()
			_, _ = io.WriteString(here, "HTTP/1.1 200 OK\r\n\r\n")
			go func() { _, _ = io.Copy(there, here); there.Close() }()
			_, _ = io.Copy(here, there)
		}
	}))
	defer proxy.Close()
	var current Proxy
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: origin.Certificate().Raw})
	transport := NewHub(Options{Proxy: func() Proxy { return current }}).Transport(tlspolicy.Link{CAs: string(ca)})
	defer transport.CloseIdleConnections()
	right := Proxy{URL: proxy.URL, User: "muster", Password: "p@ss"}
	for _, tt := range []struct {
		name      string
		proxy     Proxy
		url, want string
		requests  int32
	}{
		{"no proxy", Proxy{}, origin.URL, "origin", 0},
		{"wrong password", Proxy{URL: proxy.URL, User: "muster", Password: "wrong"}, origin.URL, "407", 1},
		{"the same again", Proxy{URL: proxy.URL, User: "muster", Password: "wrong"}, origin.URL, "suspended", 0},
		{"401 instead of 407", Proxy{URL: proxy.URL, User: "muster", Password: "tiny"}, origin.URL, "authentication failed", 1},
		{"no password, plain HTTP", Proxy{URL: proxy.URL}, "http://origin.test", "407", 1},
		{"CONNECT", right, origin.URL, "origin", 1},
		{"plain HTTP", right, "http://origin.test", "forwarded", 1},
		{"denied destination", right, "https://origin.test", "outbound.proxy_bypass", 1},
		{"bypass", Proxy{URL: proxy.URL, Bypass: "127.0.0.0/8"}, origin.URL, "origin", 0},
	} {
		current = tt.proxy
		requests.Store(0)
		var got string
		if res, err := (&http.Client{Transport: transport}).Get(tt.url); err != nil {
			if got = err.Error(); ClassOf(err) != Temporary {
				t.Errorf("%s: the proxy's failure is %s for the destination", tt.name, ClassOf(err))
			}
		} else {
			body, _ := io.ReadAll(res.Body)
			res.Body.Close()
			got = string(body)
		}
		if !strings.Contains(got, tt.want) || strings.Contains(got, "Basic") || strings.Contains(got, "p@ss") || requests.Load() != tt.requests {
			t.Errorf("%s: %q after %d requests to the proxy", tt.name, got, requests.Load())
		}
	}
}

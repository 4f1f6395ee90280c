package calendar

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"muster/internal/model/freebusy"
	"muster/internal/outside"
	"muster/internal/security/tlspolicy"
	"muster/internal/testutil/loopback"
)

// ntlmChallenge is a minimal CHALLENGE_MESSAGE.
var ntlmChallenge = base64.StdEncoding.EncodeToString([]byte("NTLMSSP\x00\x02\x00\x00\x00" + "\x00\x00\x00\x00\x30\x00\x00\x00" + "\x01\x02\x08\x00" + "12345678" + strings.Repeat("\x00", 16)))

// serve returns the URL of a server on the test's network.
func serve(t *testing.T, handler http.Handler) string {
	listener, err := loopback.Of(t).Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	server := &http.Server{Handler: handler}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return "http://" + listener.Addr().String()
}

func loopbackTransport(t *testing.T) *outside.Transport {
	transport := outside.NewHub(outside.Options{}).Transport(tlspolicy.Link{})
	transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		return loopback.Of(t).Dial(ctx, address)
	}
	return transport
}

func TestAuthentication(t *testing.T) {
	for _, tt := range []struct {
		name, user, offers string
		accepts            string // the step that succeeds
		closes, resets     string // the step after and during which the connection ends
		steps              string
		status             int // 0: an error
	}{
		{name: "Basic is preferred", user: `A\b`, offers: "Negotiate, NTLM, Basic realm=x", accepts: "Basic", steps: "none Basic", status: 200},
		{name: "one attempt for a domain account", user: `A\b`, offers: "NTLM, Basic realm=x", steps: "none Basic", status: 401},
		{name: "a name that only NTLM knows", user: "b", offers: "NTLM, Basic realm=x", accepts: "3", steps: "none Basic 1 3", status: 200},
		{name: "wrong password", user: `A\b`, offers: "Negotiate", steps: "none 1 3", status: 401},
		{name: "reset", user: `A\b`, offers: "NTLM", resets: "3", steps: "none 1 3"},
		{name: "closed after the challenge", user: `A\b`, offers: "NTLM", closes: "1", steps: "none 1 1 1"},
		{name: "no usable scheme", user: `A\b`, offers: "Bearer", steps: "none"},
	} {
		test := func(t *testing.T) {
			var mu sync.Mutex
			var steps []string
			address := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				step, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
				if message, _ := base64.StdEncoding.DecodeString(token); step == "" {
					step = "none"
				} else if step != "Basic" {
					step = fmt.Sprint(message[8])
				}
				mu.Lock()
				steps = append(steps, step)
				mu.Unlock()
				w.Header().Set("WWW-Authenticate", tt.offers)
				if step == "1" {
					w.Header().Set("WWW-Authenticate", "NTLM "+ntlmChallenge)
				}
				switch step {
				case tt.accepts:
					return
				case tt.resets:
					panic(http.ErrAbortHandler)
				case tt.closes:
					w.Header().Set("Connection", "close")
				}
				http.Error(w, "denied", http.StatusUnauthorized)
			}))
			a := &authenticator{user: tt.user, password: "secret", open: func() *outside.Transport { return loopbackTransport(t) }}
			defer a.close()
			status := 0
			res, err := a.post(t.Context(), address, http.Header{}, []byte("request"))
			if err == nil {
				status = res.StatusCode
				res.Body.Close()
			}
			mu.Lock()
			defer mu.Unlock()
			if got := strings.Join(steps, " "); got != tt.steps || status != tt.status {
				t.Errorf("steps %q, status %d, %v", got, status, err)
			}
		}
		t.Run(tt.name, func(t *testing.T) { loopback.Simulate(t, test) })
	}
}

// stalledConn returns from the write of a request with an NTLM message only when it is closed, as if the writing
// goroutine got no CPU time.
type stalledConn struct {
	net.Conn
	closed chan struct{}
}

func (c stalledConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if bytes.Contains(b, []byte("Authorization: NTLM")) {
		<-c.closed
	}
	return n, err
}

func (c stalledConn) Close() error {
	close(c.closed)
	return c.Conn.Close()
}

// TestHandshakeOnBusyHost: net/http discards the connection of the challenge, although nothing is wrong with it.
func TestHandshakeOnBusyHost(t *testing.T) { loopback.Simulate(t, testHandshakeOnBusyHost) }

func testHandshakeOnBusyHost(t *testing.T) {
	var challenged sync.Map // by the client's address
	address := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		message, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Authorization"), "NTLM "))
		_, known := challenged.Load(r.RemoteAddr)
		switch {
		case len(message) > 0 && message[8] == 1:
			challenged.Store(r.RemoteAddr, true)
			w.Header().Set("WWW-Authenticate", "NTLM "+ntlmChallenge)
		case len(message) > 0 && known:
			return
		default:
			w.Header().Set("WWW-Authenticate", "NTLM")
		}
		w.WriteHeader(http.StatusUnauthorized)
	}))

	var dials atomic.Int32
	transport := loopbackTransport(t)
	transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := loopback.Of(t).Dial(ctx, address)
		if err == nil && dials.Add(1) == 1 {
			conn = stalledConn{conn, make(chan struct{})}
		}
		return conn, err
	}
	a := &authenticator{user: `A\b`, password: "secret", open: func() *outside.Transport { return transport }}
	defer a.close()

	res, err := a.post(t.Context(), address, http.Header{}, []byte("request"))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK || dials.Load() != 2 {
		t.Errorf("status %d after %d connections", res.StatusCode, dials.Load())
	}
}

func FuzzOffer(f *testing.F) {
	f.Add(`Negotiate, NTLM abc=, Basic realm="a, b"`)
	f.Fuzz(func(t *testing.T, header string) {
		if token, ok := offer(&http.Response{Header: http.Header{"Www-Authenticate": {header}}}, "NTLM"); !strings.Contains(header, token) || !ok && token != "" {
			t.Errorf("%q, %v", token, ok)
		}
	})
}

// TestGraphFailures: a mailbox that is denied or broken affects no other, and a failing token service rejects nothing.
func TestGraphFailures(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case strings.HasPrefix(path, "/down/"):
			http.Error(w, `{"error":"server_error"}`, http.StatusInternalServerError)
		case strings.HasSuffix(path, "/token"):
			io.WriteString(w, `{"access_token":"t","expires_in":3599}`)
		case strings.Contains(path, "/denied@"):
			w.WriteHeader(http.StatusForbidden)
		case strings.Contains(path, "/guest@"):
			w.WriteHeader(http.StatusUnauthorized)
		case strings.Contains(path, "/moving@"):
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			json.NewEncoder(w).Encode(map[string]any{"value": []any{map[string]string{"scheduleId": "ada@x.test", "availabilityView": "2"}}})
		}
	}))
	defer server.Close()
	open := func(tenant string) way {
		g, err := newGraph(account{servers: server.URL, login: server.URL, tenant: tenant, user: "app", password: "secret",
			certificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(g.close)
		return g
	}
	read := func(g way, mailboxes ...string) ([]freebusy.Answer, error) {
		return g.read(t.Context(), "", mailboxes, time.Now(), time.Now().Add(time.Hour))
	}
	got, err := read(open("t"), "denied@x.test", "guest@x.test", "ada@x.test")
	if err != nil || !errors.Is(got[0].Err, freebusy.ErrRefused) || !errors.Is(got[1].Err, freebusy.ErrRefused) || len(got[2].Spans) != 1 {
		t.Errorf("with denied mailboxes: %+v, %v", got, err)
	}
	g := open("t")
	if _, err := read(g, "moving@x.test", "ada@x.test"); outside.ClassOf(err) != outside.Temporary {
		t.Errorf("HTTP 503: %v", err)
	}
	if got, err := read(g, "moving@x.test", "ada@x.test"); err != nil || len(got[1].Spans) != 1 {
		t.Errorf("the retry: %+v, %v", got, err)
	}
	if _, err := read(open("down"), "ada@x.test"); outside.ClassOf(err) != outside.Temporary {
		t.Errorf("a failing token service: %v", err)
	}
}

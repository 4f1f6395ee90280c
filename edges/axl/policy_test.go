package axl

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/internal/fault"
	"muster/internal/outside"
)

// stub is an AXL server that answers everything, unless a failure is set.
type stub struct {
	*httptest.Server
	failure  atomic.Pointer[http.HandlerFunc]
	requests atomic.Int32
}

func newStub(t *testing.T) *stub {
	s := new(stub)
	s.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.requests.Add(1)
		_, _ = io.Copy(io.Discard, r.Body)
		if fail := s.failure.Load(); fail != nil {
			(*fail)(w, r)
			return
		}
		_, _ = io.WriteString(w, answer(`<anyResponse><return><user><userid>ann</userid></user></return></anyResponse>`))
	}))
	t.Cleanup(s.Close)
	return s
}

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "120")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func stall(w http.ResponseWriter, r *http.Request) {
	_, _ = io.WriteString(w, answer("<anyResponse/>")[:120])
	w.(http.Flusher).Flush()
	<-r.Context().Done()
}

func TestFailureClasses(t *testing.T) {
	t.Parallel()
	soapFault := func(text string) http.HandlerFunc {
		return respond(500, answer(`<e:Fault><faultstring>`+text+`</faultstring></e:Fault>`))
	}
	for _, tt := range []struct {
		name          string
		first, second http.HandlerFunc
		code          fault.Code
		state         outside.State
		backoff       time.Duration // of the first server, at least
	}{
		{"503", respond(503, ""), nil, 0, outside.Degraded, 2 * time.Minute},
		{"429", respond(429, ""), nil, 0, outside.Degraded, 2 * time.Minute},
		{"out of memory", soapFault("Maximum AXL Memory Allocation Consumed"), nil, 0, outside.Degraded, time.Second},
		{"reset", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, nil, 0, outside.Degraded, time.Second},
		{"stalled body", stall, nil, 0, outside.Degraded, time.Second},
		{"no AXL service", respond(404, ""), nil, 0, outside.Degraded, time.Second},
		{"credentials rejected", respond(401, ""), nil, fault.Unauthorized, outside.Suspended, 0},
		{"item refused", soapFault("Invalid user"), nil, fault.NotAcceptable, outside.Healthy, 0},
		{"no recent success", respond(502, ""), respond(502, ""), fault.Unavailable, outside.Stale, 2 * time.Minute},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			first, second, now, password := newStub(t), newStub(t), time.Now(), "secret"
			m := NewFurther("", Account{User: "axl", Servers: first.Listener.Addr().String() + "," + second.Listener.Addr().String(),
				Certificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: first.Certificate().Raw}))}, func() (string, error) { return password, nil })
			m.Track(outside.NewHub(outside.Options{Now: func() time.Time { return now }}), "", func() outside.Config {
				c := m.Config()
				c.MaxAge = time.Minute
				return c
			})
			c, err := m.Connect(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			first.failure.Store(&tt.first)
			if tt.second != nil {
				second.failure.Store(&tt.second)
			}
			ctx := t.Context()
			if tt.name == "stalled body" { // only the stalled request gets the short timeout
				m.requestTime = time.Second
				ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(string) { m.requestTime = requestTime }})
			}
			p, _, err := c.Person(ctx, "a")
			if fault.CodeOf(err) != tt.code || err == nil && (p.UserID != "ann" || !strings.HasSuffix(second.URL, c.Server)) {
				t.Fatalf("got %+v from %s, %v", p, c.Server, err)
			}
			if retry := m.system.Status().Servers[0].Retry; tt.backoff > 0 && retry.Before(now.Add(tt.backoff)) {
				t.Errorf("the first server is retried after %s", retry.Sub(now))
			}
			now = now.Add(90 * time.Second)
			if s := m.system.Status(); s.State != tt.state {
				t.Errorf("status: %+v", s)
			}
			if tt.state != outside.Suspended {
				return
			}
			before := first.requests.Load()
			if _, err := m.Connect(t.Context(), nil); !fault.Is(err, fault.Unauthorized) || first.requests.Load() != before || second.requests.Load() != 0 {
				t.Errorf("the rejected password was sent again: %v", err)
			}
			if m.Examine(t.Context()); first.requests.Load()+second.requests.Load() != before+1 {
				t.Errorf("a test made %d attempts", first.requests.Load()+second.requests.Load()-before)
			}
			password = "corrected"
			first.failure.Store(nil)
			if _, err := m.Connect(t.Context(), nil); err != nil {
				t.Errorf("with a new password: %v", err)
			}
		})
	}
}

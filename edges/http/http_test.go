package http

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	nethttp "net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/monitor"
)

func TestEveryFaultHasAStatus(t *testing.T) {
	for _, c := range fault.Codes() {
		s, ok := statuses[c]
		if !ok || s < 400 || s > 599 {
			t.Errorf("%s maps to %d", c, s)
		}
		if c.Retryable() && s < 500 && s != nethttp.StatusTooManyRequests && s != nethttp.StatusPreconditionFailed {
			t.Errorf("%s may be tried again, and its status %d says that it may not", c, s)
		}
	}
	if len(statuses) != len(fault.Codes()) {
		t.Errorf("%d statuses for %d codes", len(statuses), len(fault.Codes()))
	}
	if Status(fault.Code(200)) != nethttp.StatusInternalServerError {
		t.Error("an unknown code is not an internal error")
	}
}

func TestWriteErrorShowsOnlyThePublicPart(t *testing.T) {
	w := httptest.NewRecorder()
	writeError(w, &fault.Error{Code: fault.NoQuorum, Op: "x", Text: "try again", Err: errors.New("secret detail")})
	if w.Code != 503 || w.Header().Get("Retry-After") == "" || strings.Contains(w.Body.String(), "secret") {
		t.Errorf("%d %v %s", w.Code, w.Header(), w.Body)
	}
	var e adminapi.Error
	if err := json.Unmarshal(w.Body.Bytes(), &e); err != nil || e.Code != "no-quorum" || e.Text != "try again" {
		t.Errorf("%+v %v", e, err)
	}
	w = httptest.NewRecorder()
	writeError(w, errors.New("secret detail"))
	if w.Code != 500 || strings.Contains(w.Body.String(), "secret") || w.Header().Get("Retry-After") != "" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

// pages is a Health that a test steers.
type pages struct {
	live, replication error
	ready             string
	panics            bool
	problems          []string
}

func (p *pages) Live() error { return p.live }
func (p *pages) Verdict() monitor.NodeVerdict {
	if p.panics {
		panic("secret")
	}
	return monitor.NodeVerdict{Ready: p.ready == "", Reason: p.ready}
}
func (p *pages) Replication(context.Context) (adminapi.Replication, error) {
	return adminapi.Replication{Node: "n1", State: 2, Problems: p.problems}, p.replication
}

func samples() []metric.Sample {
	return []metric.Sample{
		{Name: "muster_one", Help: "One.", Value: 7},
		{Name: "muster_two_total", Help: "Two.", Counter: true, Value: 3, Labels: []metric.Label{{Name: "kind", Value: "a"}}},
		{Name: "muster_two_total", Help: "Two.", Counter: true, Value: 4, Labels: []metric.Label{{Name: "kind", Value: "b"}}},
	}
}

func TestPublicPages(t *testing.T) {
	h := &pages{}
	handler := contain(Public(h, everybody, samples), slog.New(slog.DiscardHandler))
	for _, tc := range []struct {
		name, method, path string
		change             func()
		status             int
		want               string
	}{
		{"live", "GET", "/health/live", func() {}, 200, `"status": "ok"`},
		{"live by HEAD", "HEAD", "/health/live", func() {}, 200, ""},
		{"ready", "GET", "/health/ready", func() {}, 200, `"status": "ok"`},
		{"replication", "GET", "/health/replication", func() {}, 200, `"node": "n1"`},
		{"strict", "GET", "/health/replication?strict=1", func() {}, 200, `"node": "n1"`},
		{"strict without quorum", "GET", "/health/replication?strict=1", func() { h.problems = []string{"no quorum"} }, 503, "no quorum"},
		{"strict without a value", "GET", "/health/replication?strict", func() { h.problems = []string{"no quorum"} }, 503, "no quorum"},
		{"strict off", "GET", "/health/replication?strict=0", func() { h.problems = []string{"no quorum"} }, 200, `"node": "n1"`},
		{"strict misspelt", "GET", "/health/replication?strict=jes", func() {}, 400, "1 or 0"},
		{"plain without quorum", "GET", "/health/replication", func() { h.problems = []string{"no quorum"} }, 200, `"node": "n1"`},
		{"metrics", "GET", "/metrics", func() {}, 200, "muster_one 7"},
		{"metrics with labels", "GET", "/metrics", func() {}, 200, `muster_two_total{kind="b"} 4`},
		{"metrics of the process", "GET", "/metrics", func() {}, 200, "go_goroutines"},
		{"waiting", "GET", "/health/ready", func() { h.ready = "waits for the control log" }, 503, "waits for the control log"},
		{"halted", "GET", "/health/live", func() { h.live = fault.New(fault.Unavailable, "x", "", "halted") }, 503, "halted"},
		{"no replication", "GET", "/health/replication", func() { h.replication = fault.New(fault.Timeout, "x", "", "late") }, 504, "late"},
		{"changing a page", "POST", "/health/live", func() {}, 405, ""},
		{"no such page", "GET", "/admin/status", func() {}, 404, ""},
		{"the root", "GET", "/", func() {}, 404, ""},
		{"a panic", "GET", "/health/ready", func() { h.panics = true }, 500, `"code": "internal"`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			*h = pages{}
			tc.change()
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, httptest.NewRequest(tc.method, tc.path, nil))
			if w.Code != tc.status || !strings.Contains(w.Body.String(), tc.want) {
				t.Errorf("%d, want %d; %q in\n%s", w.Code, tc.status, tc.want, w.Body)
			}
			if w.Header().Get("X-Content-Type-Options") != "nosniff" || strings.Contains(w.Body.String(), "secret") {
				t.Errorf("headers %v, body %s", w.Header(), w.Body)
			}
		})
	}
}

func everybody(*nethttp.Request) error { return nil }

func TestPagesWithoutAuthorization(t *testing.T) {
	nobody := func(*nethttp.Request) error { return fault.New(fault.Unauthorized, "x", "", "no token") }
	failure := fault.New(fault.Timeout, "x", "", "details")
	for _, c := range []struct {
		path  string
		pages pages
		code  int
		word  string
	}{
		{"/health/live", pages{}, 200, "ok"},
		{"/health/live", pages{live: failure}, 503, "unavailable"},
		{"/health/ready", pages{}, 200, "ok"},
		{"/health/ready", pages{ready: "details"}, 503, "unavailable"},
		{"/health/replication", pages{}, 200, "ok"},
		{"/health/replication", pages{problems: []string{"details"}}, 200, "unavailable"},
		{"/health/replication", pages{replication: failure}, 504, "unavailable"},
		{"/health/replication?strict=1", pages{problems: []string{"details"}}, 503, "unavailable"},
	} {
		w := httptest.NewRecorder()
		Public(&c.pages, nobody, samples).ServeHTTP(w, httptest.NewRequest("GET", c.path, nil))
		if body := strings.Join(strings.Fields(w.Body.String()), ""); w.Code != c.code || body != `{"status":"`+c.word+`"}` {
			t.Errorf("%s with %+v: %d %s", c.path, c.pages, w.Code, body)
		}
	}

	w := httptest.NewRecorder()
	Public(&pages{}, nobody, samples).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if w.Code != 401 || strings.Contains(w.Body.String(), "muster_one") {
		t.Errorf("metrics: %d %s", w.Code, w.Body)
	}
}

func TestABadSampleBreaksOnlyItself(t *testing.T) {
	h := Public(&pages{}, everybody, func() []metric.Sample { return []metric.Sample{{Name: "bad name"}, {Name: "good", Value: 1}} })
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if w.Code != 200 || !strings.Contains(w.Body.String(), "good 1") {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

// operator implements a few operations with routes. Package operate tests the real ones.
type operator struct {
	calls  []string
	err    error
	actor  string
	backup func(w io.Writer) error
	size   int64 // that a backup announces
}

func routed[In any](route, name string, run func(context.Context, *In) error) operation.Operation {
	o := operation.New(name, operation.Administrator, "Test a route.", func(ctx context.Context, in *In) (*adminapi.Done, error) {
		return &adminapi.Done{}, run(ctx, in)
	}, operation.Custom)
	o.Route = route
	return o
}

// handler serves the operations as the administrative socket does.
func (o *operator) handler() nethttp.Handler {
	fail := func(context.Context, *adminapi.ByUser) error { return o.err }
	create := routed("POST /users", "user.create", func(ctx context.Context, _ *adminapi.Body[[]adminapi.NewUser]) error {
		o.calls, o.actor = append(o.calls, "create"), operation.CallerOf(ctx).Name
		return o.err
	})
	backup := routed("POST /backup", "backup.create", func(_ context.Context, in *adminapi.CreateBackup) error {
		o.calls = append(o.calls, fmt.Sprint("backup ", in.Body.Passphrase, " ", in.Body.NoMessages))
		in.To.SetSize(o.size)
		return o.backup(in.To)
	})
	backup.MediaType = operation.OctetStream
	x := &operation.Executor{Logger: slog.New(slog.DiscardHandler)}
	x.Add(routed("GET /users/{user}", "user.show", fail), routed("DELETE /users/{user}", "user.delete", fail), create, backup)
	return Admin(x, nil)
}

func adminRequest(method, path string, body io.Reader) *nethttp.Request {
	return httptest.NewRequestWithContext(operation.As(context.Background(), operation.Caller{Role: operation.Administrator}), method, path, body)
}

func TestAdminRefusesLargeBodies(t *testing.T) {
	op, w := &operator{}, httptest.NewRecorder()
	body := `[{"jid":"` + strings.Repeat("a", MaxBody) + `"}]`
	contain(op.handler(), slog.New(slog.DiscardHandler)).ServeHTTP(w, adminRequest("POST", "/admin/users", strings.NewReader(body)))
	if w.Code != 413 || op.calls != nil {
		t.Errorf("status %d after the calls %v: %s", w.Code, op.calls, w.Body)
	}
}

func TestAdminPassesFaultsOn(t *testing.T) {
	for _, code := range fault.Codes() {
		op := &operator{err: fault.New(code, "op", "subject", "what to do")}
		w := httptest.NewRecorder()
		op.handler().ServeHTTP(w, adminRequest("GET", "/admin/users/a@b", nil))
		var e adminapi.Error
		if err := json.Unmarshal(w.Body.Bytes(), &e); err != nil || w.Code != Status(code) || e.Code != code.String() || e.Text != "what to do" {
			t.Errorf("%s: %d %+v %v", code, w.Code, e, err)
		}
	}
}

// socket serves op on a Unix socket and returns its data folder.
func socket(t *testing.T, op *operator) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "adm")
	if err != nil {
		t.Fatal(err)
	}
	ln, err := ListenSocket(dir)
	if err != nil {
		t.Fatal(err)
	}
	s := Serve(ln, op.handler(), nil, slog.New(slog.DiscardHandler))
	t.Cleanup(func() {
		if err := s.Stop(context.Background()); err != nil {
			t.Error(err)
		}
		os.RemoveAll(dir)
	})
	return dir
}

func TestSocketIsPrivateAndKnowsItsPeer(t *testing.T) {
	op := &operator{}
	dir := socket(t, op)
	info, err := os.Stat(filepath.Join(dir, adminapi.SocketName))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	c := adminapi.NewClient(dir)
	if err := c.Call(t.Context(), "POST", "/users", []adminapi.NewUser{{JID: "a@b"}}, nil); err != nil {
		t.Fatal(err)
	}
	if want := fmt.Sprintf("local:%d", os.Getuid()); op.actor != want && op.actor != "local" {
		t.Errorf("the actor is %q", op.actor)
	}
	op.err = fault.New(fault.Stale, "x", "", "read again")
	if err := c.Call(t.Context(), "DELETE", "/users/a@b", nil, nil); !fault.Is(err, fault.Stale) || fault.Public(err) != "read again" {
		t.Errorf("the client gets %v", err)
	}
	if _, err := ListenSocket(dir); !fault.Is(err, fault.Conflict) {
		t.Errorf("a second server on the folder: %v", err)
	}
}

func TestSocketLeftBehindIsReplaced(t *testing.T) {
	dir, err := os.MkdirTemp("", "adm")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ln, err := net.Listen("unix", filepath.Join(dir, adminapi.SocketName))
	if err != nil {
		t.Fatal(err)
	}
	ln.(*net.UnixListener).SetUnlinkOnClose(false) // as a process that was killed leaves it
	ln.Close()
	ln, err = ListenSocket(dir)
	if err != nil {
		t.Fatal(err)
	}
	ln.Close()
	if _, err := ListenSocket(filepath.Join(dir, strings.Repeat("x", 120))); !fault.Is(err, fault.Unavailable) {
		t.Errorf("a path that is too long: %v", err)
	}
}

func TestBackupStream(t *testing.T) {
	data := bytes.Repeat([]byte("backup"), 100_000)
	op := &operator{size: int64(len(data))}
	c := adminapi.NewClient(socket(t, op))
	read := func() ([]byte, error) {
		body, size, err := c.Stream(t.Context(), "POST", "/backup", adminapi.BackupRequest{Passphrase: "p", NoMessages: true})
		if err != nil {
			return nil, err
		}
		if size != op.size {
			t.Errorf("the client hears of %d bytes", size)
		}
		defer body.Close()
		return io.ReadAll(body)
	}
	op.backup = func(w io.Writer) error { _, err := w.Write(data); return err }
	if got, err := read(); err != nil || !bytes.Equal(got, data) || op.calls[0] != "backup p true" {
		t.Errorf("%d bytes, %v, %v", len(got), err, op.calls)
	}
	op.backup = func(io.Writer) error { return fault.New(fault.NotAcceptable, "b", "", "too short") }
	if _, err := read(); !fault.Is(err, fault.NotAcceptable) {
		t.Errorf("a refusal comes as %v", err)
	}
	op.backup = func(w io.Writer) error {
		if _, err := w.Write(data[:1000]); err != nil {
			return err
		}
		return errors.New("disk on fire")
	}
	if got, err := read(); err == nil {
		t.Errorf("a broken backup of %d bytes looks whole", len(got))
	}
}

func TestStopEndsHangingAnswers(t *testing.T) {
	entered, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := Serve(ln, nethttp.HandlerFunc(func(nethttp.ResponseWriter, *nethttp.Request) { close(entered); <-release }), nil, slog.New(slog.DiscardHandler))
	go nethttp.Get("http://" + s.Addr().String()) // it is cut off
	<-entered
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := s.Stop(ctx); err != nil {
		t.Error(err)
	}
	if c, err := net.Dial("tcp", s.Addr().String()); err == nil {
		c.Close()
		t.Error("it still listens")
	}
}

func TestClientErrors(t *testing.T) {
	c := adminapi.NewClient("/nowhere")
	err := c.Call(t.Context(), "GET", "/status", nil, nil)
	if !fault.Is(err, fault.Unavailable) || !strings.Contains(fault.Public(err), "is musterd running?") {
		t.Errorf("got %v", err)
	}
	if err := c.Call(t.Context(), "GET", "/status", func() {}, nil); !fault.Is(err, fault.BadRequest) {
		t.Errorf("what cannot be sent gives %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := adminapi.NewClient(socket(t, &operator{})).Call(ctx, "GET", "/status", nil, nil); !fault.Is(err, fault.Timeout) {
		t.Errorf("a call that was given up gives %v", err)
	}
}

package acme

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/process/panics"
	"muster/router/jobs"
)

const (
	challengePath = "/.well-known/acme-challenge/"

	// The port is unauthenticated, so it must not exhaust the node's file descriptors or memory.
	maxConnections = 512
	maxHeader      = 8 << 10 // bytes
	httpTimeout    = 5 * time.Second
)

// responder is this node's HTTP-01 listener (RFC 8555 section 8.3). It serves only the current order's key authorizations.
type responder struct {
	logger *slog.Logger
	ended  jobs.Signal // the listener failed

	mu       sync.Mutex
	server   *http.Server // nil unless it listens
	listener net.Listener
	problem  error // why it does not
	answers  map[string]string
	expires  time.Time
}

func newResponder(logger *slog.Logger) *responder {
	return &responder{logger: logger, ended: jobs.NewSignal()}
}

// listenOn moves the listener to an address; "" closes it.
func (r *responder) listenOn(address string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.server != nil {
		if r.server.Addr == address {
			return nil
		}
		_ = r.server.Close()
		_ = r.listener.Close() // in case Serve has not started yet
	}
	if r.server, r.problem = nil, nil; address == "" {
		return nil
	}
	ln, err := sockets.Listen("tcp", address)
	if err != nil {
		r.problem = fault.New(fault.Unavailable, "acme.listen", address, textListen.Text(address, err.Error()))
		return r.problem
	}
	server := &http.Server{Addr: address, Handler: r, MaxHeaderBytes: maxHeader, ReadTimeout: httpTimeout, WriteTimeout: httpTimeout,
		ErrorLog: slog.NewLogLogger(r.logger.Handler(), slog.LevelDebug)}
	server.SetKeepAlivesEnabled(false)
	r.server, r.listener = server, ln
	go func() {
		defer panics.Recover(r.logger, "acme_listener_panicked", nil)
		if err := server.Serve(netutil.LimitListener(ln, maxConnections)); !errors.Is(err, http.ErrServerClosed) {
			r.forget(server)
		}
	}()
	return nil
}

// forget has the job reopen a listener that failed.
func (r *responder) forget(server *http.Server) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.server == server {
		r.server = nil
		r.ended.Send()
	}
}

func (r *responder) close() { _ = r.listenOn("") }

// status returns the address of the open listener, or why it could not be opened.
func (r *responder) status() (address, problem string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.server != nil:
		return r.server.Addr, ""
	case r.problem != nil:
		return "", fault.Public(r.problem)
	}
	return "", ""
}

// offer replaces the key authorizations, by token.
func (r *responder) offer(answers map[string]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answers, r.expires = answers, time.Now().Add(orderTimeout)
}

// ServeHTTP implements http.Handler.
func (r *responder) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	token, isChallenge := strings.CutPrefix(request.URL.Path, challengePath)
	r.mu.Lock()
	answer, known := r.answers[token]
	known = known && time.Now().Before(r.expires)
	r.mu.Unlock()
	if !isChallenge || !known || request.Method != http.MethodGet {
		http.NotFound(w, request)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	_, _ = io.WriteString(w, answer)
	r.logger.Info("acme_challenge_answered", "host", printable(request.Host), "from", request.RemoteAddr)
}

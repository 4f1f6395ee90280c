// Package http is a node's HTTP edge. It serves the health and metrics endpoints on the HTTPS listener, which it
// shares with the web console (package console), and the administrative API on a Unix socket in the data directory.
//
// Callers: cmd/internal/node builds both servers and supplies their data through small interfaces. Invariants: requests
// that change state or reveal more than a one-word status must be authorized, except on the socket, which only its owner can open;
// body sizes, header sizes and request times are bounded; a response contains only the public part of an error.
package http

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	nethttp "net/http"
	"os"
	"path/filepath"
	"time"

	"muster/edges"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/operation"
	"muster/internal/process/panics"
)

// Limits of both servers (docs/threats.md: S14, S22).
const (
	MaxHeader  = 32 << 10         // bytes of a request's head
	MaxBody    = 4 << 20          // bytes of a request's body: MaxBatch users with verifiers have half a megabyte
	HeadTime   = 5 * time.Second  // to read a request's head
	ReadTime   = 30 * time.Second // to read a whole request
	WriteTime  = 30 * time.Second // to write an answer, except a backup
	IdleTime   = 60 * time.Second // between two requests of a connection
	maxStreams = 100              // HTTP/2 streams of one connection
	stopTime   = 2 * time.Second  // for answers under way when the server stops
)

// Server is one listener with its handler.
type Server struct {
	srv    *nethttp.Server
	ln     net.Listener
	logger *slog.Logger
}

// Serve starts to answer on ln. tlsConfig nil means plain HTTP, for the Unix socket.
func Serve(ln net.Listener, h nethttp.Handler, tlsConfig *tls.Config, logger *slog.Logger) *Server {
	s := &Server{ln: ln, logger: logger}
	closing := make(chan struct{})
	s.srv = &nethttp.Server{
		Handler: contain(h, logger), TLSConfig: tlsConfig, MaxHeaderBytes: MaxHeader,
		ReadHeaderTimeout: HeadTime, ReadTimeout: ReadTime, WriteTimeout: WriteTime, IdleTimeout: IdleTime,
		HTTP2:    &nethttp.HTTP2Config{MaxConcurrentStreams: maxStreams},
		ErrorLog: slog.NewLogLogger(logger.With("part", "http").Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			ctx = edges.WithConn(ctx, c)
			ctx = context.WithValue(ctx, closingKey{}, (<-chan struct{})(closing))
			if tlsConfig != nil { // no rights until a handler has authenticated the caller
				return operation.As(ctx, operation.Caller{Surface: "https"})
			}
			return operation.As(ctx, operation.Caller{Name: cmp.Or(peerOf(c), "local"), Surface: "cli", Role: operation.Administrator})
		},
	}
	s.srv.RegisterOnShutdown(func() { close(closing) }) // event streams end, or the server would wait for them
	go s.run()
	return s
}

func (s *Server) run() {
	var err error
	if s.srv.TLSConfig != nil {
		err = s.srv.ServeTLS(s.ln, "", "")
	} else {
		err = s.srv.Serve(s.ln)
	}
	if !errors.Is(err, nethttp.ErrServerClosed) {
		s.logger.Error("http_ended", "address", s.ln.Addr().String(), "error", err)
	}
}

// Addr is the address that the server listens on.
func (s *Server) Addr() net.Addr { return s.ln.Addr() }

// Stop lets answers under way finish for a moment and closes the listener and all connections.
func (s *Server) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	if err := s.srv.Shutdown(ctx); err != nil {
		return s.srv.Close()
	}
	return nil
}

// contain answers a panic with an error of its own request only (S28).
func contain(h nethttp.Handler, logger *slog.Logger) nethttp.Handler {
	return nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		defer panics.Recover(logger, "http_panic", func(error) { writeError(w, fault.New(fault.Internal, "http.serve", r.URL.Path, "")) }, "path", r.URL.Path)
		r.Body = bounded{nethttp.MaxBytesReader(w, r.Body, MaxBody), r.Body}
		h.ServeHTTP(w, r)
	})
}

// bounded is a request's body up to MaxBody.
type bounded struct {
	io.ReadCloser
	whole io.ReadCloser
}

// unbounded gives a handler whole bodies.
func unbounded(h nethttp.Handler) nethttp.Handler {
	return nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		if b, ok := r.Body.(bounded); ok {
			r.Body = b.whole
		}
		h.ServeHTTP(w, r)
	})
}

// ListenSocket opens the administrative socket in the data folder, for its owner
// only. A socket left behind by a process that died is replaced; one that answers is a Conflict.
func ListenSocket(data string) (net.Listener, error) {
	path := filepath.Join(data, adminapi.SocketName)
	if c, err := sockets.DialTimeout("unix", path, time.Second); err == nil {
		c.Close()
		return nil, fault.New(fault.Conflict, "admin.listen", path, "another musterd is using this data directory; stop it first")
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fault.Wrap(err, fault.Forbidden, "admin.listen", path)
	}
	ln, err := sockets.Listen("unix", path)
	if err != nil {
		return nil, &fault.Error{Code: fault.Unavailable, Op: "admin.listen", Subject: path,
			Text: "cannot open the admin socket; the data directory's path must not exceed 90 bytes", Err: err}
	}
	if err := os.Chmod(path, 0o600); err != nil { // until here the folder's own mode, 0700, protects it
		ln.Close()
		return nil, fault.Wrap(err, fault.Forbidden, "admin.listen", path)
	}
	return ln, nil
}

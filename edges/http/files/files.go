// Package files serves file uploads and downloads (XEP-0363) on the HTTPS port for feature/filetransfer/files.
//
// Invariants: uploaded content never executes in this server's origin: content types come from a short allowlist, only
// images, audio and video are displayed inline, and everything else is an attachment; response headers contain no
// unsanitized input from the uploader; transfers have an idle timeout but no overall deadline.
package files

import (
	"context"
	"encoding/hex"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/edges"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/logging"
	"muster/internal/process/panics"
	"muster/internal/storage/blob"
	"muster/internal/storage/fileid"
	"muster/monitor"
)

// Edge declares the edge. It has no listener of its own.
func Edge() edges.Edge {
	return edges.Edge{Name: "files", Harm: monitor.ImpactNone, Open: open}
}

// Files is the feature that keeps files.
type Files interface {
	// Receive takes a file; slot is what gives the right to it.
	Receive(ctx context.Context, id, name, slot string, length int64, body io.Reader) error
	// Arrived returns how much of a file there is that broke off, and Continue takes the rest.
	Arrived(id, slot string) (got int64, whole bool, err error)
	Continue(ctx context.Context, id, name, slot string, from, length int64, body io.Reader) error
	// Find opens a file.
	Find(ctx context.Context, id string) (*blob.Content, error)
	// Stored and Fetched note what a client did, from a network address.
	Stored(ctx context.Context, id, from string) error
	Fetched(id, from string)
	// Begin lets files come and go, End stops that.
	Begin() error
	End()
	// Keep looks after the files on this node's disk until ctx ends.
	Keep(ctx context.Context)
}

const (
	path      = "/files/"
	stallTime = time.Minute // for a client to send or take the next piece
)

type service struct {
	n      *edges.Node
	files  Files
	cancel context.CancelFunc
	done   sync.WaitGroup
}

func open(n *edges.Node) (monitor.Service, error) {
	s := &service{n: n}
	for _, f := range n.Features {
		if k, ok := f.(Files); ok {
			s.files = k
		}
	}
	if s.files == nil {
		return nil, fault.New(fault.Internal, "files.open", "", "internal error: the file upload service cannot start, because this build of musterd does not include it")
	}
	return s, nil
}

// Name implements monitor.Service.
func (*service) Name() string { return "files" }

// Needs implements monitor.Service.
func (*service) Needs() []monitor.Gate { return monitor.FeatureGates() }

// Health implements monitor.Service.
func (*service) Health() monitor.Health { return monitor.Health{State: monitor.Started} }

// Start implements monitor.Service.
func (s *service) Start(context.Context) error {
	if err := s.files.Begin(); err != nil {
		return err
	}
	var ctx context.Context
	ctx, s.cancel = context.WithCancel(context.Background())
	s.done.Go(func() { s.keep(ctx) })
	return nil
}

// keep looks after the disk. A panic ends one look, not the node.
func (s *service) keep(ctx context.Context) {
	for ctx.Err() == nil {
		func() {
			defer panics.Recover(s.logger(), "files_panicked", nil)
			s.files.Keep(ctx)
		}()
		select {
		case <-time.After(stallTime):
		case <-ctx.Done():
		}
	}
}

// Stop implements monitor.Service.
func (s *service) Stop(context.Context) error {
	s.files.End()
	s.cancel()
	s.done.Wait()
	return nil
}

// Routes implements edges.Routed.
func (s *service) Routes() []edges.Route {
	return []edges.Route{{Pattern: path, Handler: http.HandlerFunc(s.handle), Large: true}}
}

func (s *service) handle(w http.ResponseWriter, r *http.Request) {
	id, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, path), "/")
	head := w.Header()
	// Web clients are on other sites, and the address is what gives the right.
	head.Set("Access-Control-Allow-Origin", "*")
	head.Set("Access-Control-Expose-Headers", "Content-Disposition, Content-Length, Content-Range, ETag, Accept-Ranges, "+offsetHead+", "+wholeHead)
	slot := r.URL.Query().Get("slot")
	switch r.Method {
	case http.MethodOptions:
		head.Set("Access-Control-Allow-Methods", methods)
		head.Set("Access-Control-Allow-Headers", "Content-Type, Range, If-Range, If-None-Match, Authorization, "+offsetHead+", "+wholeHead)
		head.Set("Access-Control-Max-Age", "86400")
		w.WriteHeader(http.StatusNoContent)
	case http.MethodHead:
		if slot != "" {
			s.arrived(w, r, id, slot)
			return
		}
		s.get(w, r, id)
	case http.MethodGet:
		s.get(w, r, id)
	case http.MethodPatch:
		s.goOn(w, r, id, name, slot)
	case http.MethodPut:
		s.put(w, r, id, name)
	default:
		head.Set("Allow", methods)
		http.Error(w, "method not allowed; use GET to download or PUT to upload", http.StatusMethodNotAllowed)
	}
}

const methods = "GET, HEAD, PUT, PATCH, OPTIONS"

// The headers of uploads that go on after they broke off (IETF draft "Resumable Uploads for HTTP").
const (
	offsetHead = "Upload-Offset"
	wholeHead  = "Upload-Complete"
)

// arrived tells a client whose upload broke off where to go on.
func (s *service) arrived(w http.ResponseWriter, r *http.Request, id, slot string) {
	got, whole, err := s.files.Arrived(id, slot)
	if err != nil {
		s.refuse(w, r, err)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set(offsetHead, strconv.FormatInt(got, 10))
	w.Header().Set(wholeHead, map[bool]string{true: "?1", false: "?0"}[whole])
	w.WriteHeader(http.StatusNoContent)
}

// goOn takes the rest of an upload.
func (s *service) goOn(w http.ResponseWriter, r *http.Request, id, name, slot string) {
	from, err := strconv.ParseInt(r.Header.Get(offsetHead), 10, 64)
	if err != nil || from < 0 || r.ContentLength < 0 {
		http.Error(w, "a resumed upload requires the headers "+offsetHead+" and Content-Length", http.StatusBadRequest)
		return
	}
	if err := s.files.Continue(client(r), id, name, slot, from, r.ContentLength, lively(w, r.Body)); err != nil {
		s.refuse(w, r, err)
		return
	}
	if err := s.files.Stored(r.Context(), id, r.RemoteAddr); err != nil {
		s.refuse(w, r, err)
		return
	}
	w.Header().Set(wholeHead, "?1")
	w.WriteHeader(http.StatusCreated)
}

// client is the context of a request by which a file comes: the record of files tells from where.
func client(r *http.Request) context.Context {
	return operation.As(r.Context(), operation.Caller{Surface: "https", From: r.RemoteAddr})
}

func (s *service) put(w http.ResponseWriter, r *http.Request, id, name string) {
	if r.ContentLength < 0 {
		http.Error(w, "an upload requires the header Content-Length", http.StatusLengthRequired)
		return
	}
	err := s.files.Receive(client(r), id, name, r.URL.Query().Get("slot"), r.ContentLength, lively(w, r.Body))
	if err != nil {
		s.refuse(w, r, err)
		return
	}
	if err := s.files.Stored(r.Context(), id, r.RemoteAddr); err != nil {
		s.refuse(w, r, err)
		return
	}
	w.WriteHeader(http.StatusCreated)
}

// statuses are what clients of files know (XEP-0363 section 6); a code that is missing is the server's failure.
var statuses = map[fault.Code]int{
	fault.BadRequest: http.StatusBadRequest, fault.Unauthorized: http.StatusForbidden, fault.Forbidden: http.StatusForbidden, fault.NotFound: http.StatusNotFound,
	fault.Conflict: http.StatusConflict, fault.TooLarge: http.StatusRequestEntityTooLarge, fault.Overloaded: http.StatusInsufficientStorage,
	fault.Unavailable: http.StatusServiceUnavailable, fault.NoQuorum: http.StatusServiceUnavailable, fault.Timeout: http.StatusServiceUnavailable,
	fault.Stale: http.StatusServiceUnavailable,
}

func (s *service) refuse(w http.ResponseWriter, r *http.Request, err error) {
	status, ok := statuses[fault.CodeOf(err)]
	switch {
	case err == error(blob.ErrFull):
		status = http.StatusInsufficientStorage
	case !ok:
		status = http.StatusInternalServerError
		s.logger().Error("file_failed", "method", r.Method, "error", err)
	}
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "5")
	}
	http.Error(w, fault.Public(err), status)
}

func (s *service) get(w http.ResponseWriter, r *http.Request, id string) {
	file, err := s.files.Find(r.Context(), id)
	if err != nil {
		s.refuse(w, r, err)
		return
	}
	defer file.Close()
	if r.Method == http.MethodGet {
		s.files.Fetched(id, r.RemoteAddr)
	}
	as, inPage := blob.Served(file.Type)
	how := "attachment"
	if inPage {
		how = "inline"
	}
	out := &download{w: w, c: http.NewResponseController(w), head: w.Header().Clone(), content: file}
	head := out.Header()
	head.Set("Content-Type", as)
	head.Set("Content-Disposition", mime.FormatMediaType(how, map[string]string{"filename": blob.CleanName(file.Name)}))
	head.Set("Content-Security-Policy", "default-src 'none'; img-src 'self'; media-src 'self'; style-src 'unsafe-inline'; sandbox") // the browser's own page around a picture has a style
	head.Set("Cross-Origin-Resource-Policy", "cross-origin")
	head.Set("Cache-Control", "no-store") // neither a deletion nor a logout may leave a copy in the browser
	head.Set("Referrer-Policy", "no-referrer")
	head.Set("ETag", `"`+hex.EncodeToString(file.Digest[:16])+`"`)
	if wanted := r.Header.Get("Range"); file.Stream != nil && (wanted == "" || wanted == "bytes=0-") {
		file.Stream()
	}
	http.ServeContent(out, r, "", file.Time, out)
	if err := out.finish(); err != nil {
		s.refuse(w, r, err)
	}
}

// lively gives a client stallTime for each piece of what it sends, instead of a time for all.
func lively(w http.ResponseWriter, body io.Reader) io.Reader {
	return &pieces{Reader: body, c: http.NewResponseController(w)}
}

type pieces struct {
	io.Reader
	c *http.ResponseController

	mu  sync.Mutex
	cut bool
}

// Cut ends the reading: the client goes on over another connection.
func (p *pieces) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut = true
	_ = p.c.SetReadDeadline(time.Unix(1, 0))
}

func (p *pieces) Read(b []byte) (int, error) {
	p.mu.Lock()
	if !p.cut {
		_ = p.c.SetReadDeadline(time.Now().Add(stallTime)) // a connection without deadlines ends with its client
	}
	p.mu.Unlock()
	_ = p.c.SetWriteDeadline(time.Now().Add(answerTime))
	return p.Reader.Read(b)
}

// answerTime is for the other node's disk and the log, after the last piece.
const answerTime = 5 * time.Minute

// logger redacts download keys.
func (s *service) logger() *slog.Logger { return logging.Redacting(s.n.Logger, fileid.Redact) }

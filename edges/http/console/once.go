package console

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"io"
	"maps"
	"mime"
	nethttp "net/http"
	"regexp"
	"sync"
	"time"
)

// A form that is sent twice, by a double click or a reload, acts once. Each page gives its forms an ID. A request that
// equals the session's previous one, including that ID, gets the same response, with any one-time secret.

const (
	formIDField  = "form-id"
	responseKept = 10 * time.Minute // in this node's memory
	maxResponse  = 1 << 20          // bytes; only downloads have more
)

var postingForm = regexp.MustCompile(`<form [^>]*method="post"[^>]*>`)

// withFormIDs adds the ID to each form of a page that is posted.
func withFormIDs(page []byte) []byte {
	return postingForm.ReplaceAll(page, []byte(`$0<input type="hidden" name="`+formIDField+`" value="`+rand.Text()+`">`))
}

// submissions has the latest submission of each session.
type submissions struct {
	mu     sync.Mutex
	latest map[string]*submission
}

type submission struct {
	digest [sha256.Size]byte
	done   chan struct{}
	answer *recorder // nil: it changed nothing, or is a download
}

// begin returns the session's latest submission if that has the digest. Otherwise it starts one, which the caller ends.
func (all *submissions) begin(session string, digest [sha256.Size]byte) (s *submission, repeated bool) {
	all.mu.Lock()
	defer all.mu.Unlock()

	if s := all.latest[session]; s != nil && s.digest == digest {
		return s, true
	}

	if all.latest == nil {
		all.latest = map[string]*submission{}
	}
	s = &submission{digest: digest, done: make(chan struct{})}
	all.latest[session] = s
	time.AfterFunc(responseKept, func() { all.forget(session, s) })
	return s, false
}

func (all *submissions) forget(session string, s *submission) {
	all.mu.Lock()
	defer all.mu.Unlock()

	if all.latest[session] == s {
		delete(all.latest, session)
	}
}

// once runs the handler of a form, unless the request repeats the previous one.
func (q *request) once(do func(*request) error) error {
	body, err := io.ReadAll(q.Body)
	if err != nil {
		return err
	}
	q.Body = io.NopCloser(bytes.NewReader(body))
	if !bytes.Contains(body, []byte(formIDField)) {
		return do(q)
	}

	session := string(q.who.ID)
	s, repeated := q.c.submitted.begin(session, q.digest(body))
	if repeated {
		return q.repeat(s, do)
	}
	defer close(s.done)

	// The second click cancels the first request, whose result it then waits for.
	q.Request = q.WithContext(context.WithoutCancel(q.Context()))
	answer := &recorder{ResponseWriter: q.w, status: nethttp.StatusOK}
	q.w = answer

	err = do(q)
	if err != nil || !answer.isRepeatable() {
		q.c.submitted.forget(session, s)
		return err
	}
	answer.header = answer.Header().Clone()
	s.answer = answer
	return nil
}

// digest identifies a request, whatever boundary the browser has chosen for a multipart body.
func (q *request) digest(body []byte) [sha256.Size]byte {
	if _, params, _ := mime.ParseMediaType(q.Header.Get("Content-Type")); params["boundary"] != "" {
		body = bytes.ReplaceAll(body, []byte(params["boundary"]), nil)
	}
	return sha256.Sum256(append([]byte(q.URL.RequestURI()+"\n"), body...))
}

func (q *request) repeat(s *submission, do func(*request) error) error {
	select {
	case <-s.done:
	case <-q.Context().Done():
		return q.Context().Err()
	}
	if s.answer == nil {
		return do(q)
	}

	maps.Copy(q.w.Header(), s.answer.header.Clone())
	q.w.WriteHeader(s.answer.status)
	_, _ = q.w.Write(s.answer.body.Bytes()) // as in show
	return nil
}

// recorder keeps a copy of a response.
type recorder struct {
	nethttp.ResponseWriter
	status int
	header nethttp.Header
	body   bytes.Buffer
	size   int
}

// WriteHeader implements http.ResponseWriter.
func (r *recorder) WriteHeader(status int) {
	r.status = status
	r.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (r *recorder) Write(b []byte) (int, error) {
	r.size += len(b)
	if r.size <= maxResponse {
		r.body.Write(b)
	}
	return r.ResponseWriter.Write(b)
}

// Unwrap lets a download set its deadlines and flush.
func (r *recorder) Unwrap() nethttp.ResponseWriter { return r.ResponseWriter }

func (r *recorder) isRepeatable() bool {
	return r.status < nethttp.StatusBadRequest && r.size <= maxResponse && r.Header().Get("Content-Disposition") == ""
}

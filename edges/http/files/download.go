package files

import (
	"io"
	"maps"
	"net/http"
	"sync/atomic"
	"time"
)

// download sits on both sides of http.ServeContent, which ignores read errors. It withholds the status line until the
// first byte of the body, so that an unreadable file gets an error status. It gives the client stallTime for each write.
type download struct {
	w       http.ResponseWriter
	c       *http.ResponseController
	content io.ReadSeeker

	head    http.Header
	status  int
	started bool
	failure atomic.Pointer[error] // multiple ranges are read on another goroutine
}

// Header implements http.ResponseWriter.
func (d *download) Header() http.Header { return d.head }

// WriteHeader implements http.ResponseWriter.
func (d *download) WriteHeader(status int) { d.status = status }

// Write implements http.ResponseWriter.
func (d *download) Write(b []byte) (int, error) {
	d.start()
	return d.w.Write(b)
}

func (d *download) start() {
	_ = d.c.SetWriteDeadline(time.Now().Add(stallTime)) // a connection without deadlines ends with its client
	if !d.started {
		d.started = true
		maps.Copy(d.w.Header(), d.head)
		d.w.WriteHeader(max(d.status, http.StatusOK))
	}
}

// Read implements io.Reader.
func (d *download) Read(b []byte) (int, error) {
	n, err := d.content.Read(b)
	if err != nil && err != io.EOF {
		d.failure.Store(&err)
	}
	return n, err
}

// Seek implements io.Seeker.
func (d *download) Seek(offset int64, whence int) (int64, error) {
	return d.content.Seek(offset, whence)
}

// finish completes the response, or returns the read error if nothing was sent yet. After a later read error it aborts the response.
func (d *download) finish() error {
	err := d.failure.Load()
	switch {
	case err == nil:
		d.start()
		return nil
	case d.started:
		panic(http.ErrAbortHandler)
	}
	_ = d.c.SetWriteDeadline(time.Now().Add(stallTime)) // as above
	return *err
}

package http

import (
	nethttp "net/http"
	"strconv"
	"time"

	"muster/internal/operation"
)

// downloadPause is how long the client of a download may accept no data. The whole transfer may
// take as long as it needs, but a backup's checkpoint occupies disk space meanwhile.
const downloadPause = 2 * time.Minute

// Download streams a file as an HTTP response, flushing each piece so that the client sees progress.
type Download struct {
	w     nethttp.ResponseWriter
	begun bool
}

// NewDownload returns a Download that writes to w.
func NewDownload(w nethttp.ResponseWriter) *Download { return &Download{w: w} }

// SetSize implements adminapi.Download.
func (d *Download) SetSize(size int64) {
	d.w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
}

// Write implements io.Writer.
func (d *Download) Write(p []byte) (int, error) {
	if !d.begun {
		d.begun = true
		d.w.Header().Set("Content-Type", operation.OctetStream)
	}
	rc := nethttp.NewResponseController(d.w)
	_ = rc.SetWriteDeadline(time.Now().Add(downloadPause)) // without support the default stays
	n, err := d.w.Write(p)
	if err == nil {
		err = rc.Flush()
	}
	return n, err
}

// Finish returns err for the handler to present. After the first byte it aborts the connection
// instead, so that the client cannot mistake a partial file for a complete one.
func (d *Download) Finish(err error) error {
	if err == nil {
		return nil
	}
	if d.begun {
		panic(nethttp.ErrAbortHandler)
	}
	d.w.Header().Del("Content-Length")
	d.w.Header().Del("Content-Disposition")
	return err
}

package files

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"muster/feature/filetransfer/files/state"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/storage/blob"
)

const (
	lateTime = 3 * time.Second // for a row to arrive that another node has already
	lateStep = 20 * time.Millisecond
)

// Find opens a file for a client. It reads from this node's disk, from another node's, or from the bucket, and continues
// with the next source when one fails or is damaged. Faults: NotFound; Unavailable while no intact replica can be reached.
// A file of a peer cluster is read from there.
func (f *Feature) Find(ctx context.Context, id string) (*blob.Content, error) {
	content, err := f.findHere(ctx, id)
	if fault.Is(err, fault.NotFound) && !f.ours(id) {
		return f.findOnPeers(ctx, id, statMethod, readMethod)
	}
	return content, err
}

func (f *Feature) findHere(ctx context.Context, id string) (*blob.Content, error) {
	file, ok := state.Get(f.r.State(), id)
	if !ok && f.ours(id) {
		file, ok = f.awaitRow(ctx, id)
	}
	if !ok || !f.served(file) {
		return nil, errNoFile(id)
	}

	if picture, isThumbnail := f.pictureOf(file); isThumbnail {
		if picture.ID == "" || !f.served(picture) {
			return nil, errNoFile(id)
		}
		if err := f.judged(ctx, picture); err != nil {
			return nil, err
		}
	}
	return f.open(ctx, file, tryAnyway)
}

// served reports whether a file exists for users, and not only for compliance exports.
func (f *Feature) served(file state.File) bool {
	return !file.Orphan && !file.Retracted && !state.DownloadEnded(f.r.State(), file)
}

func (f *Feature) open(ctx context.Context, file state.File, during outage) (*blob.Content, error) {
	if err := f.judged(ctx, file); err != nil {
		return nil, err
	}
	r := &reader{f: f, ctx: ctx, file: file, ranges: true}
	if err := r.check(during); err != nil {
		return nil, err
	}
	return &blob.Content{Name: file.Name, Type: file.Type, Digest: file.Digest, Time: file.Time, ReadSeekCloser: &lockedReader{r: r}, Stream: func() { r.ranges = false }}, nil
}

// awaitRow returns a file, waiting briefly for a row that another node has applied already.
func (f *Feature) awaitRow(ctx context.Context, id string) (state.File, bool) {
	file, ok := state.Get(f.r.State(), id)
	for late := time.Now().Add(lateTime); !ok && time.Now().Before(late) && pause.For(ctx, lateStep) == nil; {
		file, ok = state.Get(f.r.State(), id)
	}
	return file, ok
}

// reader reads the verified content of a file wherever it is.
type reader struct {
	f      *Feature
	ctx    context.Context // of the request that it answers
	file   state.File
	ranges bool // the caller may use a part of the file without reading the rest

	at     int64
	from   io.ReadCloser // nil: none yet, or another place was sought
	source uint32        // node of from; 0: the bucket
	moved  bool          // from has delivered data
	failed []uint32      // sources that cannot deliver the data at this offset
	cause  error         // of the last failure
	object *blob.Reader  // of a file in the bucket
}

// check finds out whether the file can be read at all, before its client is told so.
func (r *reader) check(during outage) error {
	if r.file.Object != "" {
		return r.f.isInBucket(r.ctx, r.file, during)
	}
	if r.f.has(r.ctx, r.f.r.Node(), r.file) {
		return nil
	}
	for _, node := range r.f.layout(0).sources(r.file, r.f.r.Node()) {
		if r.f.has(r.ctx, node, r.file) {
			return nil
		}
	}
	return unreachable(r.file, nil)
}

func unreachable(file state.File, err error) error {
	return &fault.Error{Code: fault.Unavailable, Op: "file.get", Subject: file.ID, Text: "no intact replica of this file is reachable; try again later", Err: err}
}

// connect opens the next source at the current offset.
func (r *reader) connect() error {
	r.moved = false
	if r.file.Object != "" {
		return r.connectBucket()
	}
	for _, node := range r.f.layout(0).sources(r.file, r.f.r.Node()) {
		if slices.Contains(r.failed, node) {
			continue
		}
		from, err := r.open(node)
		if err == nil {
			r.from, r.source = from, node
			return nil
		}
		r.failed, r.cause = append(r.failed, node), err
		r.f.logger().Debug("file_source_failed", "file", r.file.ID, "node", node, "error", err)
	}
	return unreachable(r.file, r.cause)
}

func (r *reader) open(node uint32) (io.ReadCloser, error) {
	if node != r.f.r.Node() {
		return r.f.take(r.ctx, node, r.file, r.at)
	}
	shelf := r.f.shelf.Load()
	if shelf == nil {
		return nil, errNotServing
	}
	local, err := shelf.Read(refOf(r.file))
	if err != nil {
		if slices.Contains(r.file.Holders, node) && r.f.missing.len() == 0 {
			r.f.poke() // it should have been here, and no repair is under way
		}
		return nil, err
	}
	_, _ = local.Seek(r.at, io.SeekStart) // the offset is valid
	return local, nil
}

func (r *reader) connectBucket() error {
	if len(r.failed) > 0 {
		if fault.CodeOf(r.cause) == fault.Internal {
			return unreachable(r.file, r.cause) // a broken connection
		}
		return r.cause
	}
	if r.object == nil {
		r.object = blob.NewReader(r.f.shelf.Load(), refOf(r.file), func(at int64) (io.ReadCloser, error) { return r.f.fromBucket(r.ctx, r.file, at) })
		r.object.Stream = !r.ranges
	}
	_, err := r.object.Seek(r.at, io.SeekStart)
	r.from = r.object
	return err
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	for r.at < r.file.Size && len(p) > 0 {
		if err := r.ctx.Err(); err != nil {
			return 0, err
		}
		if r.from == nil {
			if err := r.connect(); err != nil {
				return 0, err
			}
		}
		n, err := r.from.Read(p)
		if n > 0 {
			r.at, r.moved, r.failed = r.at+int64(n), true, nil
		}
		if r.object != nil {
			r.noteObject(err)
		}
		if err != nil {
			_ = r.Close()
			if r.cause = err; !r.moved { // a source that made progress gets another connection
				r.failed = append(r.failed, r.source)
			}
		}
		if n > 0 {
			return n, nil
		}
	}
	if r.at < r.file.Size {
		return 0, nil
	}
	return 0, io.EOF
}

// noteObject records the outcome of verifying an object in the bucket.
func (r *reader) noteObject(err error) {
	switch {
	case errors.Is(err, blob.ErrDamaged):
		r.f.logger().Error("file_damaged", "file", r.file.ID, "error", err)
		r.f.damagedObjects.set(r.file.ID, true)
		r.moved = false // there is no other replica to try
	case !r.ranges && r.at == r.file.Size:
		r.f.damagedObjects.set(r.file.ID, false)
	}
}

// Seek implements io.Seeker.
func (r *reader) Seek(offset int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		offset += r.at
	case io.SeekEnd:
		offset += r.file.Size
	}
	if offset < 0 {
		return 0, fault.New(fault.BadRequest, "file.seek", r.file.ID, "")
	}
	if offset == r.at {
		return offset, nil
	}
	r.at, r.failed = offset, nil
	if local, ok := r.from.(io.Seeker); ok {
		return local.Seek(offset, io.SeekStart)
	}
	_ = r.Close() // it was only read
	return offset, nil
}

// Close implements io.Closer.
func (r *reader) Close() error {
	from := r.from
	if r.from = nil; from == nil {
		return nil
	}
	return from.Close()
}

// lockedReader is a reader for package net/http, which may read on one goroutine while another closes.
type lockedReader struct {
	mu     sync.Mutex
	r      *reader
	closed bool
}

// Read implements io.Reader.
func (l *lockedReader) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return 0, os.ErrClosed
	}
	return l.r.Read(p)
}

// Seek implements io.Seeker.
func (l *lockedReader) Seek(offset int64, whence int) (int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.r.Seek(offset, whence)
}

// Close implements io.Closer.
func (l *lockedReader) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	return l.r.Close()
}

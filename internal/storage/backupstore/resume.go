package backupstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"sync"
	"time"

	"muster/internal/fault"
)

// source is a store whose objects can be read from an offset.
type source interface {
	// open returns an object's content from an offset on. Reading ends with ctx. Fault: NotFound.
	open(ctx context.Context, name string, offset int64) (io.ReadCloser, version, error)
	// transient reports whether a failed request may succeed if it is repeated.
	transient(error) bool
	String() string
}

// version tells an object from one that has replaced it.
type version struct {
	size int64
	tag  string
}

func fileVersion(info fs.FileInfo) version {
	return version{info.Size(), strconv.FormatInt(info.ModTime().UnixNano(), 10)}
}

var errReplaced = errors.New("it was replaced meanwhile, or the server does not support range requests")

// resumingReader reads an object, and after a failure opens it again at the same offset.
type resumingReader struct {
	ctx     context.Context
	cancel  func()
	from    source
	name    string
	version version
	limit   time.Duration // for attempts without progress

	mu     sync.Mutex
	body   io.ReadCloser // nil after a failure
	offset int64
	err    error // final
}

func openResuming(ctx context.Context, from source, name string, limit time.Duration) (io.ReadCloser, int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	body, v, err := from.open(ctx, name, 0)
	if err != nil {
		cancel()
		return nil, 0, err
	}
	return &resumingReader{ctx: ctx, cancel: cancel, from: from, name: name, version: v, limit: limit, body: body}, v.size, nil
}

// Read implements io.Reader.
func (r *resumingReader) Read(p []byte) (n int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.offset == r.version.size {
		return 0, io.EOF
	}
	if r.err != nil || len(p) == 0 {
		return 0, r.err
	}
	p = p[:min(int64(len(p)), r.version.size-r.offset)]
	opened := false // every failure of an open object is worth another attempt
	err = retry(r.ctx, r.limit, func(err error) bool { return opened || r.from.transient(err) }, func() error {
		err := r.reopen()
		if opened = err == nil; !opened {
			return err
		}
		if n, err = r.body.Read(p); err != nil {
			r.closeBody()
		}
		if r.offset += int64(n); n > 0 {
			return nil
		}
		return err
	})
	if err != nil {
		r.err = r.interrupted(err)
	}
	return n, r.err
}

func (r *resumingReader) reopen() error {
	if err := r.ctx.Err(); err != nil || r.body != nil {
		return err
	}
	body, v, err := r.from.open(r.ctx, r.name, r.offset)
	if err != nil {
		return err
	}
	if v != r.version {
		body.Close()
		return errReplaced
	}
	r.body = body
	return nil
}

// interrupted does not wrap the cause: callers would take an io.EOF for a truncated object.
func (r *resumingReader) interrupted(cause error) error {
	if err := r.ctx.Err(); err != nil {
		return err
	}
	return fault.New(fault.Unavailable, "backup.read", r.name, fmt.Sprintf("reading %s from %s was interrupted after %d of %d bytes (%s); check the storage and try again",
		r.name, r.from, r.offset, r.version.size, fault.Explain(Explained(cause))))
}

func (r *resumingReader) closeBody() {
	if r.body != nil {
		_ = r.body.Close() // nothing was written
		r.body = nil
	}
}

// Close implements io.Closer. It ends a concurrent Read.
func (r *resumingReader) Close() error {
	r.cancel()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closeBody()
	return nil
}

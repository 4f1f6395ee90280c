package files

import (
	"context"
	"io"
	"time"

	"muster/feature/files/state"
	"muster/internal/blob"
	"muster/internal/fault"
)

const (
	lateTime = 3 * time.Second // for a row to arrive that another node has already
	lateStep = 20 * time.Millisecond
)

// Find opens a file for a client. It reads from this node's disk, from another
// node's, or from the bucket, and goes on with the next one when one fails meanwhile.
// Faults: NotFound; Unavailable while no node that has it can be reached.
func (f *Feature) Find(ctx context.Context, id string) (*blob.Content, error) {
	file, ok := state.Get(f.r.State(), id)
	for late := time.Now().Add(lateTime); !ok && f.ours(id) && time.Now().Before(late) && ctx.Err() == nil; {
		time.Sleep(lateStep)
		file, ok = state.Get(f.r.State(), id)
	}
	if !ok {
		return nil, fault.New(fault.NotFound, "file.get", id, "there is no such file; it may have expired")
	}
	if err := f.judged(ctx, file); err != nil {
		return nil, err
	}
	r := &reader{f: f, ctx: ctx, file: file}
	if err := r.check(); err != nil {
		return nil, err
	}
	return &blob.Content{Name: file.Name, Type: file.Type, Digest: file.Digest, Time: file.Time, ReadSeekCloser: r}, nil
}

// reader reads a file wherever it is.
type reader struct {
	f    *Feature
	ctx  context.Context // of the request that it answers
	file state.File
	at   int64
	from io.ReadCloser // nil: none yet, or another place was sought
	lost int           // sources that failed
}

// maxLost is how many sources may fail during one download.
const maxLost = 10

// check finds out whether the file can be read at all, before its client is told so.
func (r *reader) check() error {
	if r.file.Object != "" {
		return r.f.isInBucket(r.ctx, r.file)
	}
	if r.here() {
		return nil
	}
	for _, node := range r.file.Holders {
		if node != r.f.r.Node() && r.f.has(r.ctx, node, r.file) {
			return nil
		}
	}
	return unreachable(r.file, nil)
}

func unreachable(file state.File, err error) error {
	return &fault.Error{Code: fault.Unavailable, Op: "file.get", Subject: file.ID, Text: "no server that has this file can be reached just now; try again later", Err: err}
}

// here opens this node's own copy, if there is one.
func (r *reader) here() bool {
	shelf := r.f.shelf.Load()
	if shelf == nil || r.lost > 0 {
		return false
	}
	local, err := shelf.Open(r.file.Copy)
	if err != nil {
		return false
	}
	if _, err = local.Seek(r.at, io.SeekStart); err != nil || local.Size() != r.file.Size {
		_ = local.Close()
		return false
	}
	r.from = local
	return true
}

// connect finds a source for what comes next.
func (r *reader) connect() (err error) {
	if r.file.Object != "" {
		r.from, err = r.f.fromBucket(r.ctx, r.file, r.at)
		return err
	}
	if r.here() {
		return nil
	}
	for _, node := range r.file.Holders {
		if node == r.f.r.Node() {
			r.f.poke() // it should have been here
			continue
		}
		if r.from, err = r.f.take(r.ctx, node, r.file, r.at); err == nil {
			return nil
		}
		r.from = nil
		r.f.logger().Debug("file_source_failed", "file", r.file.ID, "node", node, "error", err)
	}
	return unreachable(r.file, err)
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	for {
		if r.at >= r.file.Size {
			return 0, io.EOF
		}
		if r.from == nil {
			if err := r.connect(); err != nil {
				return 0, err
			}
		}
		n, err := r.from.Read(p)
		r.at += int64(n)
		if err != nil {
			_ = r.from.Close()
			r.from = nil
			if r.at < r.file.Size {
				r.lost++
			}
		}
		if n > 0 {
			return n, nil
		}
		if err != nil && (r.lost > maxLost || r.ctx.Err() != nil) {
			return 0, err
		}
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
	if local, ok := r.from.(io.Seeker); ok {
		if _, err := local.Seek(offset, io.SeekStart); err != nil {
			return 0, err
		}
	} else if r.from != nil && offset != r.at {
		_ = r.from.Close()
		r.from = nil
	}
	r.at = offset
	return offset, nil
}

// Close implements io.Closer.
func (r *reader) Close() error {
	if r.from == nil {
		return nil
	}
	return r.from.Close()
}

package backup

import (
	"bytes"
	"context"
	"errors"
	"io"

	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// UnknownSize is the size of a single file with uploaded files, whose losses show only while they are read.
const UnknownSize = -1

// SingleFile turns in.Stream, a stored backup of some size, into a file that restores without the pool, and returns the
// new size. A file that is unreadable, or that the passphrase does not open, is returned unchanged unless it is
// deduplicated. The caller closes the result before in.Stream.
func SingleFile(ctx context.Context, in Input, size int64, passphrase pki.Secret, machines Machines) (io.ReadCloser, int64, error) {
	source := &rewinder{rest: in.Stream, head: new(bytes.Buffer)}
	e, err := newExporter(ctx, source, in, passphrase)
	head := source.stop()

	unchanged := io.NopCloser(io.MultiReader(bytes.NewReader(head), in.Stream))
	deduplicated := backupstore.IsDeduplicatedMagic(head[:min(len(head), len(magic))])
	withUploads := err == nil && e.m.Uploads != nil && e.m.Uploads.Count > 0 && !e.m.embeds()
	switch {
	case !deduplicated && (errors.Is(err, errLocked) || fault.Is(err, fault.BadRequest)):
		return unchanged, size, nil
	case deduplicated && errors.Is(err, errLocked):
		return nil, 0, fault.New(fault.NotAcceptable, "backup.export", "", textBackupOtherPassphrase.Text())
	case err != nil:
		return nil, 0, err
	case withUploads:
		return piped(func(w io.Writer) error { return e.writeWithUploads(w, in, machines) }), UnknownSize, nil
	case !deduplicated:
		return unchanged, size, nil
	}

	manifest, err := e.m.encode()
	if err != nil {
		return nil, 0, err
	}
	return piped(func(w io.Writer) error { return e.write(w, nil) }), sealedSize(int64(len(manifest)) + e.m.stateSize()), nil
}

func piped(write func(io.Writer) error) io.ReadCloser {
	r, w := io.Pipe()
	go func() { w.CloseWithError(write(w)) }()
	return r
}

// rewinder remembers what is read from it, until stop.
type rewinder struct {
	rest io.Reader
	head *bytes.Buffer
}

// Read implements io.Reader.
func (r *rewinder) Read(p []byte) (int, error) {
	n, err := r.rest.Read(p)
	if r.head != nil {
		r.head.Write(p[:n])
	}
	return n, err
}

func (r *rewinder) stop() (head []byte) {
	head, r.head = r.head.Bytes(), nil
	return head
}

package backup

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// Input is where a backup is read from.
type Input struct {
	Path   string
	Stream io.Reader // if not nil, the backup is read from this stream, in one pass, instead of from Path

	// Store is the backup store that Stream comes from. It is used to find the pool, the directory of SSTables and
	// uploaded files that backups share. For a backup read from Path, the pool is next to the file.
	Store backupstore.Store
	// AllowMissing accepts the backup even if some of its separately stored uploaded files are missing or damaged.
	AllowMissing bool
	// MarkDamage records damaged objects of the pool in the store, so that the next backup replaces them.
	MarkDamage bool

	// Replay selects whether the archived log in the backup's store is applied to the backup. Until is the time to
	// restore, with a precision of one second. If Until is zero, the whole archived log is applied.
	Replay Replay
	Until  time.Time

	// Spare is the number of bytes that must remain free after unpacking.
	Spare int64

	// LegacyPassphrase, if not empty, is tried when the passphrase is wrong. It is the passphrase as earlier releases
	// parsed it from the same passphrase file.
	LegacyPassphrase pki.Secret
}

// pool returns the store that holds the backup's pool, or nil if that store is unknown.
func (in Input) pool() backupstore.Store {
	if in.Stream == nil {
		return backupstore.Directory{Path: filepath.Dir(in.Path)}
	}
	return in.Store
}

// open returns a reader for the backup. Reading a stalled stream is aborted when ctx ends.
func (in Input) open(ctx context.Context) (io.ReadCloser, error) {
	if in.Stream == nil {
		f, err := os.Open(in.Path)
		if err != nil {
			return nil, &fault.Error{Code: fault.NotFound, Op: "backup.open", Subject: in.Path, Text: "the backup cannot be read", Err: err}
		}
		return f, nil
	}
	r, w := io.Pipe()
	go func() {
		_, err := io.Copy(w, in.Stream)
		if errors.Is(err, io.ErrUnexpectedEOF) { // a closed connection, which must not pass for a truncated file
			err = fault.New(fault.Unavailable, "backup.read", in.Path, "the transfer of the backup was interrupted; try again")
		}
		w.CloseWithError(err) // nil signals EOF
	}()
	context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	return r, nil
}

// decrypt reads the manifest and the cluster key from the backup file r, and returns a reader for the rest.
func (in Input) decrypt(ctx context.Context, r io.Reader, passphrase pki.Secret) (content io.Reader, m *sealedManifest, clusterKey pki.Secret, err error) {
	o, err := newOpener(r, passphrase)
	if err != nil {
		return nil, nil, nil, err
	}
	o.legacyPassphrase = in.LegacyPassphrase
	m, err = readManifest(o)
	if errors.Is(err, errLocked) {
		err = in.explainLocked(ctx, passphrase)
	}
	if err != nil {
		return nil, nil, nil, err
	}
	if clusterKey, err = hex.DecodeString(m.ClusterKey); err != nil || len(clusterKey) != pki.KeySize {
		return nil, nil, nil, errManifest
	}
	if m.Deduplicated() && in.pool() == nil {
		return nil, nil, nil, errNeedsPool
	}
	return o, m, clusterKey, nil
}

// omissions returns the uploaded files that a stored backup has left out. A restore must work without the catalog, and
// then has only their number.
func (in Input) omissions(ctx context.Context, set *UploadSet) backupstore.Omissions {
	counted := backupstore.Omissions{Count: set.Omitted}
	if set.Omitted == 0 || in.pool() == nil {
		return counted
	}
	files, catalog, err := backupstore.Inventory(ctx, in.pool())
	i := slices.IndexFunc(files, func(b backupfile.File) bool { return b.Name == filepath.Base(in.Path) })
	if err != nil || i < 0 {
		return counted
	}

	receipt, _ := catalog.Receipt(files[i])
	listed, err := receipt.Omissions(ctx, in.pool())
	if err != nil || listed.Count != set.Omitted {
		return counted
	}
	return listed
}

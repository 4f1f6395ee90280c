package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/storage/blob"
	"muster/log"
)

// Upload is a file that a user has uploaded.
type Upload struct {
	Name     string // name under which the nodes store the file
	Size     int64
	Digest   []byte // SHA-256 hash of the file's content
	External bool   // stored in an S3 bucket, and therefore not in backups
}

// Uploads holds the directory and the callbacks through which backup and restore access the users' uploaded files.
type Uploads struct {
	Dir string // directory of the uploaded files, relative to the data directory
	// Each calls fn for every uploaded file listed in the control log's state, until fn returns false. Each is nil if
	// there is no file store.
	Each func(control fsm.Reader, fn func(Upload) bool)
	// Added returns the uploaded file that a control log entry registers, or false if the entry registers none.
	Added func(*log.Entry) (Upload, bool)
	// Assign returns a log entry which records that the given node stores the named files (at most filesPerEntry).
	Assign func(node uint32, names []string) *log.Entry
}

// OpenUpload reads an uploaded file from any node. Fault: Gone if it has been deleted since the checkpoint.
type OpenUpload func(ctx context.Context, name string) (io.ReadCloser, error)

// UploadSet describes the uploaded files of a backup.
type UploadSet struct {
	Count int64 `json:"count"`
	Bytes int64 `json:"bytes"`
	// Pool names the directory next to the backup that holds the uploaded files. It is empty if they are stored in the
	// backup file itself.
	Pool string `json:"pool,omitempty"`
	// Omitted counts the files that were deleted during the backup or that no node could supply. Unreadable counts only
	// the latter. A backup with embedded files flags each omitted file instead, so both counts are zero in its stored
	// manifest.
	Omitted    int64 `json:"omitted,omitempty"`
	Unreadable int64 `json:"unreadable,omitempty"`
}

// UploadReport counts the uploaded files that the state lists and those that a verification or restore found.
type UploadReport struct {
	Listed    int64 `json:"listed"`              // number of files that the backed-up state lists as stored on nodes
	Present   int64 `json:"present"`             // number of listed files found intact in the backup or, after a restore, on the node
	External  int64 `json:"external,omitempty"`  // number of files stored in an S3 bucket, and thus not in the backup
	Unchecked bool  `json:"unchecked,omitempty"` // true if the files were not verified because their pool directory was unavailable
}

// Bounds of the records that assign restored files to the new node.
const (
	filesPerEntry    = 256 // maximum number of files per log entry
	entriesPerRecord = 16  // maximum number of entries batched into one Raft record
)

// embeddedSize returns the number of bytes that an uploaded file takes in the backup file. The layout is: name length
// (one byte), name, size, digest, content, and one byte that is 1 if the content is valid. An unreadable file is padded
// with zeros, so that the backup has the size computed in advance.
func embeddedSize(u Upload) int64 { return int64(1+len(u.Name)+8+sha256.Size+1) + u.Size }

// each calls fn for every uploaded file that is stored on a node rather than in S3. It stops at the first error.
func (us Uploads) each(control fsm.Reader, fn func(Upload) error) (err error) {
	if us.Each != nil {
		us.Each(control, func(u Upload) bool {
			if !u.External {
				err = fn(u)
			}
			return err == nil
		})
	}
	return err
}

// omit counts a file that is left out.
func (s *UploadSet) omit(cause error) {
	if s.Omitted++; !fault.Is(cause, fault.Gone) {
		s.Unreadable++
	}
}

// unreadableError wraps a failure to read an uploaded file. Unlike a write failure, it does not abort the backup.
type unreadableError struct{ error }

func (e unreadableError) Unwrap() error { return e.error }

var errDigest = errors.New("the content does not match its checksum")

// copyUpload copies a file and checks its digest. Failures to read are unreadableErrors.
func copyUpload(w io.Writer, r io.Reader, u Upload) (int64, error) {
	sum := sha256.New()
	n, err := io.Copy(io.MultiWriter(w, sum), markedReader{io.LimitReader(r, u.Size)})
	if err == nil && (n != u.Size || !bytes.Equal(sum.Sum(nil), u.Digest)) {
		err = unreadableError{errDigest}
	}
	return n, err
}

type markedReader struct{ io.Reader }

func (r markedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = unreadableError{err}
	}
	return n, err
}

// fetch copies a file from the cluster.
func (open OpenUpload) fetch(ctx context.Context, w io.Writer, u Upload) (int64, error) {
	r, err := open(ctx, u.Name)
	if err != nil {
		return 0, unreadableError{err}
	}
	defer r.Close()
	return copyUpload(w, r, u)
}

func unreadable(err error) bool { return errors.As(err, new(unreadableError)) }

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// embed writes one file into the backup.
func (s *UploadSet) embed(w io.Writer, meter *meter, open OpenUpload, u Upload) error {
	return s.embedFrom(w, meter, u, unreadable, func(w io.Writer) (int64, error) { return open.fetch(meter.ctx, w, u) })
}

// embedFrom embeds what fetch writes. The file is omitted if fetch fails with an error that omits accepts.
func (s *UploadSet) embedFrom(w io.Writer, meter *meter, u Upload, omits func(error) bool, fetch func(io.Writer) (int64, error)) error {
	head := append([]byte{byte(len(u.Name))}, u.Name...)
	if _, err := w.Write(append(binary.BigEndian.AppendUint64(head, uint64(u.Size)), u.Digest...)); err != nil {
		return err
	}
	content, valid := io.MultiWriter(w, meter), byte(1)
	n, err := fetch(content)
	if omits(err) {
		s.omit(err)
		valid = 0
		_, err = io.CopyN(content, zeros{}, u.Size-n)
	}
	if err == nil {
		_, err = w.Write([]byte{valid})
	}
	return err
}

// sink receives the uploaded files read from a backup. It verifies them and, during a restore, stores them.
type sink struct {
	dir     string // directory to restore uploaded files to; if empty, they are only verified
	shelf   *blob.Shelf
	created bool  // true if the restore created the directory
	intact  int64 // number of files received with a correct checksum
}

func (s *sink) open() (err error) {
	if s.shelf == nil {
		_, missing := os.Stat(s.dir)
		s.created = missing != nil
		s.shelf, err = blob.Open(vfs.Default, s.dir, func() int64 { return 0 })
	}
	return err
}

// discard deletes the directory of uploaded files after a failed restore, unless it existed before the restore.
func (s *sink) discard() {
	if s.created {
		_ = os.RemoveAll(s.dir)
	}
}

// has reports whether an interrupted restore has left an intact copy of a file.
func (s *sink) has(u Upload) bool {
	return s.dir != "" && s.open() == nil && s.shelf.Verify(blob.Ref{Name: u.Name, Size: u.Size, Digest: u.Digest}, func(int) error { return nil }) == nil
}

// put stores a file if its content is intact.
func (s *sink) put(r io.Reader, u Upload) error {
	if s.dir == "" {
		_, err := copyUpload(io.Discard, r, u)
		if err == nil {
			s.intact++
		}
		return err
	}
	if err := s.open(); err != nil {
		return err
	}
	draft, err := s.shelf.Begin(u.Name, u.Size)
	if errors.Is(err, blob.ErrFull) {
		return fault.New(fault.Unavailable, "backup.restore", s.dir, "the disk of "+s.dir+" is too small for the uploaded files; nothing was restored")
	}
	if err != nil {
		return err
	}
	defer draft.Abort()
	if _, err = copyUpload(draft, r, u); err == nil {
		if _, err = draft.Finish(); err == nil {
			s.intact++
		}
	}
	return err
}

// extract reads the next uploaded file from the backup stream and passes it to s.put.
func (s *sink) extract(r io.Reader, meter *meter) error {
	var one [1]byte
	if _, err := io.ReadFull(r, one[:]); err != nil {
		return truncationError(err)
	}
	n := int(one[0])
	head := make([]byte, n+8+sha256.Size)
	if _, err := io.ReadFull(r, head); err != nil {
		return truncationError(err)
	}
	u := Upload{Name: string(head[:n]), Size: int64(binary.BigEndian.Uint64(head[n:])), Digest: head[n+8:]}
	if u.Size < 0 || !safeName.MatchString(u.Name) {
		return errMismatch
	}
	err := s.put(io.TeeReader(r, meter), u)
	var source unreadableError
	if errors.As(err, &source) && source.error != errDigest {
		return truncationError(source.error)
	} else if err != nil && source.error == nil {
		return err
	}
	if _, err := io.ReadFull(r, one[:]); err != nil {
		return truncationError(err)
	}
	if err != nil && one[0] == 1 {
		return errMismatch
	}
	return nil
}

// report fills r with the counts of uploaded files that the backed-up state lists and that were found. During a restore
// it also returns the log records that register the new node as the holder of the files on its disk.
func (s *sink) report(control fsm.Reader, us Uploads, node uint32, r *UploadReport) (records [][]*log.Entry, err error) {
	if us.Each == nil {
		return nil, nil
	}
	if _, err := os.Stat(s.dir); err == nil { // the administrator may also have copied files into the directory by hand
		if err := s.open(); err != nil {
			return nil, err
		}
	}
	var held []string
	us.Each(control, func(u Upload) bool {
		if u.External {
			r.External++
			return true
		}
		if r.Listed++; s.shelf != nil && s.shelf.Has(u.Name, u.Size) {
			held = append(held, u.Name)
		}
		return true
	})
	r.Present = max(s.intact, int64(len(held)))
	var entries []*log.Entry
	for names := range slices.Chunk(held, filesPerEntry) {
		entries = append(entries, us.Assign(node, names))
	}
	return slices.Collect(slices.Chunk(entries, entriesPerRecord)), nil
}

func (us Uploads) sinkIn(data string) *sink {
	if us.Dir == "" {
		return &sink{}
	}
	return &sink{dir: filepath.Join(data, us.Dir)}
}

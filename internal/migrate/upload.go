package migrate

import (
	"archive/zip"
	"io"
	"io/fs"
	"os"
	"time"

	"muster/internal/fault"
)

// MaxUpload is the size of the largest export that a node accepts, in bytes. The CLI reads larger ones in place.
const MaxUpload = 1 << 30

// NamelessFile creates a file below dir that disappears with Close or with the process.
func NamelessFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "import-")
	if err == nil {
		if err = os.Remove(f.Name()); err == nil {
			return f, nil
		}
		_ = f.Close() // it is empty
	}
	return nil, fault.Wrap(err, fault.Internal, "user.import", dir)
}

// Receive stores an uploaded export in a NamelessFile.
// Includes of an XEP-0227 file resolve only within a ZIP archive.
func Receive(r io.Reader, dir, name string) (s *Source, err error) {
	f, err := NamelessFile(dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = f.Close() // its content is not needed
		}
	}()
	size, err := io.Copy(f, io.LimitReader(r, MaxUpload+1))
	if err != nil {
		return nil, &fault.Error{Code: fault.BadRequest, Op: "user.import", Subject: name, Text: "the upload was interrupted, or the node's disk is full", Err: err}
	}
	if size > MaxUpload {
		return nil, fault.New(fault.TooLarge, "user.import", name, name+" is larger than 1 GiB: compress it as a ZIP archive, or import it with the CLI")
	}
	s, root := &Source{name: name, files: upload{f, size}, closer: f}, uploadName
	if archive, err := zip.NewReader(f, size); err == nil {
		s.files, root = archive, "."
	}
	return detect(s, root, Auto)
}

// uploadName is the path of the only file of an upload.
const uploadName = "the file"

// upload is a file system with one file.
type upload struct {
	data io.ReaderAt
	size int64
}

// Open implements fs.FS.
func (u upload) Open(name string) (fs.File, error) {
	if name != uploadName {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	return uploadFile{io.NewSectionReader(u.data, 0, u.size)}, nil
}

// uploadFile is an fs.File and its own fs.FileInfo.
type uploadFile struct{ *io.SectionReader }

// Stat implements fs.File.
func (f uploadFile) Stat() (fs.FileInfo, error) { return f, nil }

// Close implements fs.File.
func (uploadFile) Close() error { return nil }

// Name implements fs.FileInfo.
func (uploadFile) Name() string { return uploadName }

// Mode implements fs.FileInfo.
func (uploadFile) Mode() fs.FileMode { return 0o400 }

// ModTime implements fs.FileInfo.
func (uploadFile) ModTime() time.Time { return time.Time{} }

// IsDir implements fs.FileInfo.
func (uploadFile) IsDir() bool { return false }

// Sys implements fs.FileInfo.
func (uploadFile) Sys() any { return nil }

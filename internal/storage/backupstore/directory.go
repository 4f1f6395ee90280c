package backupstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
)

// Directory is a store on a local or mounted file system.
type Directory struct {
	Path  string
	Spare int64 // bytes that must stay free
}

// Put implements Store.
func (d Directory) Put(_ context.Context, name string, size int64, r io.Reader) error {
	target := filepath.Join(d.Path, name)
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return &fault.Error{Code: fault.Forbidden, Op: "backup.write", Subject: d.Path, Err: err,
			Text: "cannot create the backup directory " + filepath.Dir(target) + ": create it for the service user, or change backup.folder"}
	}
	if err := d.CheckRoom(size); err != nil {
		return err
	}
	return backupfile.Write(target, func(w io.Writer) error {
		n, err := io.Copy(w, r)
		if err == nil && n != size {
			err = io.ErrUnexpectedEOF
		}
		return err
	})
}

// Free returns the bytes that are free on the directory's volume, if that is known.
func (d Directory) Free() (bytes int64, known bool) {
	use, err := vfs.Default.GetDiskUsage(d.Path)
	return int64(min(use.AvailBytes, math.MaxInt64)), err == nil
}

// CheckRoom fails if size more bytes would leave less than d.Spare free.
func (d Directory) CheckRoom(size int64) error {
	if free, known := d.Free(); known && free < size+d.Spare {
		return fault.New(fault.Unavailable, "backup.write", d.Path, fmt.Sprintf("%s has only %d MB free: delete manual backups with muster backup delete, "+
			"lower backup.retention and run muster backup expire for scheduled ones, or set backup.destination", d.Path, free/1e6))
	}
	return nil
}

// Get implements Store.
func (d Directory) Get(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	return openResuming(ctx, d, name, firstRetryTime) // a network file system waits for its server by itself
}

func (Directory) transient(error) bool { return false }

func (d Directory) open(_ context.Context, name string, offset int64) (io.ReadCloser, version, error) {
	f, err := os.OpenInRoot(d.Path, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, version{}, fault.New(fault.NotFound, "backup.open", name, name+" does not exist in "+d.Path)
	}
	if err != nil {
		return nil, version{}, cmp.Or(d.CheckSymlinks(name), d.failed("read", name, err))
	}
	info, err := f.Stat()
	if err == nil {
		_, err = f.Seek(offset, io.SeekStart)
	}
	if err != nil {
		f.Close()
		return nil, version{}, d.failed("read", name, err)
	}
	return f, fileVersion(info), nil
}

// List implements Store.
func (d Directory) List(_ context.Context, dir string, deep bool, fn func(Object)) error {
	if err := d.CheckSymlinks(dir); err != nil { // walk follows none below dir
		return err
	}
	return walk(d.readDir, dir, deep, fn)
}

func (d Directory) readDir(dir string) (all []fs.FileInfo, err error) {
	entries, err := os.ReadDir(filepath.Join(d.Path, dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, d.failed("read", dir, err)
	}
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			all = append(all, info)
		} else if !errors.Is(err, fs.ErrNotExist) { // not just deleted meanwhile
			return nil, d.failed("read", path.Join(dir, e.Name()), err)
		}
	}
	return all, nil
}

// Predates reports whether the directory of a missing object is unchanged since before a time. If the object existed at
// that time, this is a copy that was made earlier, because a deletion would have changed the directory.
func (d Directory) Predates(name string, t time.Time) bool {
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if info, err := os.Stat(filepath.Join(d.Path, dir)); !errors.Is(err, fs.ErrNotExist) {
			return err == nil && info.ModTime().Before(t)
		}
	}
	return false
}

// Delete implements Store.
func (d Directory) Delete(_ context.Context, name string) error {
	if err := os.Remove(filepath.Join(d.Path, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d.failed("delete", name, err)
	}
	return nil
}

// Close implements Store.
func (Directory) Close() {}

// String implements Store.
func (d Directory) String() string { return d.Path }

func (d Directory) failed(verb, name string, err error) error {
	name = filepath.Join(d.Path, name)
	return &fault.Error{Code: fault.Forbidden, Op: "backup." + verb, Subject: name, Text: "cannot " + verb + " " + name, Err: err}
}

// walk lists the regular files of a directory tree.
func walk(readDir func(string) ([]fs.FileInfo, error), dir string, deep bool, fn func(Object)) error {
	entries, err := readDir(dir)
	for _, e := range entries {
		switch name := path.Join(dir, e.Name()); {
		case e.Mode().IsRegular():
			fn(Object{name, e.Size(), e.ModTime()})
		case e.IsDir() && deep && err == nil:
			err = walk(readDir, name, deep, fn)
		}
	}
	return err
}

package fileserver

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/pkg/sftp"
)

// partSize is the number of bytes that are buffered, sent and flushed at once. A single flush of a large file would
// outlast stallTime.
const partSize = 8 << 20

// Upload is a file that is written under a temporary name, flushed to the server's disk, and then renamed.
type Upload struct {
	name, temp string // relative to the server's directory
	size       int64
	modified   time.Time

	server   *Server // on which file is open; nil: none
	file     *sftp.File
	renaming bool // the rename was requested, though its answer may have been lost
}

// NewUpload prepares to write a file, which replaces one of that name. Missing directories are created.
func (p Place) NewUpload(name string, size int64, modified time.Time) *Upload {
	dir, base := path.Split(name)
	temp := dir + "." + base[:min(len(base), 60)] + ".part"
	if p.Shared {
		temp += "-" + rand.Text()
	}
	return &Upload{name: name, temp: temp, size: size, modified: modified}
}

// Write uploads a file on this connection. An error of content is returned unchanged.
func (s *Server) Write(name string, size int64, modified time.Time, content io.Reader) error {
	u := s.place.NewUpload(name, size, modified)
	err := u.Send(content, func(step func(*Server) error) error { return step(s) })
	if err != nil {
		_ = u.Abort(s) // otherwise the next attempt overwrites it
	}
	return err
}

// Send uploads content in steps. run may repeat a failed step on another connection.
func (u *Upload) Send(content io.Reader, run func(step func(*Server) error) error) error {
	var part bytes.Buffer
	part.Grow(int(min(u.size, partSize)) + 1 + bytes.MinRead)
	for offset, last := int64(0), false; !last; offset += partSize {
		want := min(partSize, u.size-offset)
		limit := want
		if last = offset+want == u.size; last {
			limit++ // the source may report an error, such as a wrong checksum, only at its end
		}
		part.Reset()
		n, err := part.ReadFrom(io.LimitReader(content, limit))
		if err != nil {
			return err
		}
		if n != want {
			return failed(u.name, fmt.Errorf("the source had %d of %d bytes", offset+n, u.size))
		}
		if err := run(func(s *Server) error { return u.writePart(s, offset, part.Bytes()) }); err != nil {
			return err
		}
	}
	return run(u.commit)
}

// Abort deletes the temporary file.
func (u *Upload) Abort(s *Server) error {
	if u.server == s {
		_ = u.close()
	}
	return s.Remove(u.temp)
}

func (u *Upload) writePart(s *Server, offset int64, data []byte) error {
	if s.place.Protected {
		return errProtected
	}
	defer s.limit(int64(len(data))).Stop()
	if u.server != s {
		if err := u.open(s, offset); err != nil {
			return err
		}
	}
	_, err := u.file.WriteAt(data, offset)
	if err == nil {
		err = flush(u.file)
	}
	if err != nil || offset+int64(len(data)) == u.size {
		err = cmp.Or(err, u.close())
	}
	return failed(path.Join(s.dir, u.name), err)
}

// open creates the temporary file, or continues it on a new connection. It stays open between parts, because servers
// in front of an object store cannot continue a closed file.
func (u *Upload) open(s *Server, offset int64) (err error) {
	temp, flags := path.Join(s.dir, u.temp), os.O_WRONLY
	if offset == 0 {
		flags |= os.O_CREATE | os.O_TRUNC
		if err := s.sftp.MkdirAll(path.Dir(temp)); err != nil {
			return failed(path.Dir(temp), err)
		}
	}
	if u.file, err = s.sftp.OpenFile(temp, flags); err != nil {
		return failed(temp, err)
	}
	if u.server = s; offset > 0 {
		if err = s.checkSize(temp, offset, u.size); err != nil { // writing on would leave a hole
			_ = u.close()
		}
	}
	return failed(temp, err)
}

func (u *Upload) close() error {
	u.server = nil
	return u.file.Close()
}

// flush writes a file to the server's disk, if the server offers fsync@openssh.com.
func flush(f *sftp.File) error {
	err := f.Sync()
	if status, ok := errors.AsType[*sftp.StatusError](err); ok && status.FxCode() == sftp.ErrSSHFxOpUnsupported {
		return nil
	}
	return err
}

func (u *Upload) commit(s *Server) error {
	defer s.limit(0).Stop()
	temp, target := path.Join(s.dir, u.temp), path.Join(s.dir, u.name)
	err := s.checkSize(temp, u.size, u.size)
	if err == nil {
		_ = s.sftp.Chtimes(temp, u.modified, u.modified) // only informative
		u.renaming = true
		err = s.rename(temp, target)
	} else if u.renaming && errors.Is(err, fs.ErrNotExist) {
		err = s.checkSize(target, u.size, u.size)
	}
	if err == nil {
		err = s.flushDir(path.Dir(target))
	}
	return failed(target, err)
}

func (s *Server) checkSize(name string, least, most int64) error {
	info, err := s.sftp.Stat(name)
	if err == nil && (info.Size() < least || info.Size() > most) {
		err = fmt.Errorf("the server has %d of %d bytes", info.Size(), least)
	}
	return err
}

// rename moves a file over another one, also where the server cannot do that atomically.
func (s *Server) rename(from, to string) error {
	if err := s.sftp.PosixRename(from, to); err == nil || errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_ = s.sftp.Remove(to) // the next line reports a failure
	return s.sftp.Rename(from, to)
}

// flushDir makes a rename durable where the server can open a directory as a file, as OpenSSH on Unix does.
func (s *Server) flushDir(dir string) error {
	if _, ok := s.sftp.HasExtension("fsync@openssh.com"); !ok {
		return nil
	}
	f, err := s.sftp.Open(dir)
	if err == nil {
		err = cmp.Or(flush(f), f.Close())
	}
	if refusal(err) {
		return nil
	}
	return err
}

package fileserver

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"path"
	"strings"

	"muster/internal/fault"
	"muster/internal/outside"
)

// readAhead is the size of one read in bytes. The client splits it into concurrent requests, which hides latency.
const readAhead = 1 << 20

// Open opens a file for reading from an offset on. Fault: NotFound.
func (s *Server) Open(name string, offset int64) (io.ReadCloser, fs.FileInfo, error) {
	defer s.limit(0).Stop()
	name = path.Join(s.dir, name)
	f, err := s.sftp.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, outside.Refused.Mark(fault.New(fault.NotFound, "sftp.open", name, name+" does not exist on the SFTP server"))
	}
	if err != nil {
		return nil, nil, failed(name, err)
	}
	info, err := f.Stat()
	if err == nil {
		_, err = f.Seek(offset, io.SeekStart)
	}
	if err != nil {
		_ = f.Close()
		return nil, nil, failed(name, err)
	}
	return struct {
		io.Reader
		io.Closer
	}{bufio.NewReaderSize(f, int(min(max(info.Size(), 0), readAhead))), f}, info, nil
}

// ReadDir lists a directory. One that does not exist is empty.
func (s *Server) ReadDir(name string) ([]fs.FileInfo, error) {
	defer s.limit(0).Stop()
	name = path.Join(s.dir, name)
	all, err := s.sftp.ReadDir(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return all, failed(name, err)
}

// OpenRegular opens a regular file below the directory, and follows no symbolic link.
// Faults: NotFound; NotAcceptable for another type of file, or one that the server refuses.
func (s *Server) OpenRegular(name string) (content io.ReadCloser, info fs.FileInfo, err error) {
	defer s.limit(0).Stop()
	at := s.dir
	for part := range strings.SplitSeq(name, "/") {
		at = path.Join(at, part)
		if info, err = s.sftp.Lstat(at); err != nil || !info.IsDir() {
			break
		}
	}
	if err == nil {
		if !fs.ValidPath(name) || !info.Mode().IsRegular() {
			return nil, nil, fault.New(fault.NotAcceptable, "sftp.open", name, "the file on the SFTP server was not read: it is not a regular file, or its path has a symbolic link")
		}
		content, info, err = s.Open(name, 0)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist), fault.Is(err, fault.NotFound):
		return nil, nil, fault.New(fault.NotFound, "sftp.open", name, name+" does not exist on the SFTP server")
	case err != nil && refusal(err):
		return nil, nil, fault.New(fault.NotAcceptable, "sftp.open", name, "the SFTP server refuses to read the file: check its permissions")
	}
	return content, info, failed(name, err)
}

package fileserver

import (
	"bufio"
	"errors"
	"io"
	"io/fs"
	"path"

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

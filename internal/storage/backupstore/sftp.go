package backupstore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"sync"
	"time"

	"muster/internal/outside"
	"muster/internal/storage/fileserver"
)

// sftpIdle is how long an unused connection is reused. Package fileserver closes it after a minute of silence.
const sftpIdle = 30 * time.Second

// sftpStore is the backend for an SFTP server. Its requests and open readers share one connection.
type sftpStore struct {
	place fileserver.Place

	mu     sync.Mutex
	server *fileserver.Server // nil: not connected
	used   time.Time
}

func (s *sftpStore) connect(ctx context.Context) (_ *fileserver.Server, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.server == nil || time.Since(s.used) > sftpIdle {
		s.disconnect()
		s.server, err = fileserver.Dial(ctx, s.place, nil)
	}
	s.used = time.Now()
	return s.server, err
}

// on runs a request on a connection, which it closes if that fails or ctx ends meanwhile.
func (s *sftpStore) on(ctx context.Context, server *fileserver.Server, request func() error) error {
	stop := context.AfterFunc(ctx, server.Close)
	err := request()
	broken := !stop() || s.transient(err)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used = time.Now(); broken && s.server == server {
		s.disconnect()
	}
	return err
}

func (s *sftpStore) do(ctx context.Context, request func(*fileserver.Server) error) error {
	server, err := s.connect(ctx)
	if err != nil {
		return err
	}
	return s.on(ctx, server, func() error { return request(server) })
}

func (s *sftpStore) put(ctx context.Context, name string, size int64, r io.Reader, attempt func(func() error) error) error {
	upload := s.place.NewUpload(name, size, time.Now())
	err := upload.Send(r, func(step func(*fileserver.Server) error) error {
		return attempt(func() error { return s.do(ctx, step) })
	})
	if err != nil && !s.transient(err) && outside.ClassOf(err) != outside.Rejected {
		_ = s.do(ctx, upload.Abort) // otherwise expiry deletes the temporary file
	}
	return err
}

func (s *sftpStore) open(ctx context.Context, name string, offset int64) (r io.ReadCloser, v version, err error) {
	err = s.do(ctx, func(server *fileserver.Server) error {
		file, info, err := server.Open(name, offset)
		if err == nil {
			r, v = sftpReader{file, func(read func() error) error { return s.on(ctx, server, read) }}, fileVersion(info)
		}
		return err
	})
	return r, v, err
}

// sftpReader treats each read as a request on its connection.
type sftpReader struct {
	io.ReadCloser
	on func(func() error) error
}

func (r sftpReader) Read(p []byte) (n int, err error) {
	err = r.on(func() (err error) {
		n, err = r.ReadCloser.Read(p)
		return err
	})
	return n, err
}

func (s *sftpStore) list(ctx context.Context, dir string, deep bool, fn func(Object)) error {
	return s.do(ctx, func(server *fileserver.Server) error { return walk(server.ReadDir, dir, deep, fn) })
}

func (s *sftpStore) delete(ctx context.Context, name string) error {
	return s.do(ctx, func(server *fileserver.Server) error {
		if err := server.Remove(path.Clean(name)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
}

func (s *sftpStore) transient(err error) bool {
	return fileserver.Failed(err) && outside.ClassOf(err) == outside.Temporary
}

func (s *sftpStore) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disconnect()
}

func (s *sftpStore) disconnect() {
	if s.server != nil {
		s.server.Close()
		s.server = nil
	}
}

func (s *sftpStore) String() string { return s.place.Address }

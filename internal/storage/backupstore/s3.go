package backupstore

import (
	"context"
	"io"
	"strings"
	"time"

	"muster/internal/storage/bucket"
)

// s3Store is the backend for an S3 bucket.
type s3Store struct {
	url    string
	bucket *bucket.Bucket
	prefix string // empty, or ends with a slash
}

func (s *s3Store) put(ctx context.Context, name string, size int64, r io.Reader, attempt func(func() error) error) error {
	return s.bucket.PutStream(ctx, s.prefix+name, size, r, attempt)
}

func (s *s3Store) open(ctx context.Context, name string, offset int64) (io.ReadCloser, version, error) {
	body, size, etag, err := s.bucket.GetFrom(ctx, s.prefix+name, offset)
	return body, version{size, etag}, err
}

func (s *s3Store) list(ctx context.Context, dir string, deep bool, fn func(Object)) error {
	if dir != "" {
		dir += "/"
	}
	return s.bucket.List(ctx, s.prefix+dir, deep, func(key string, size int64, modified time.Time) {
		fn(Object{strings.TrimPrefix(key, s.prefix), size, modified})
	})
}

func (s *s3Store) delete(ctx context.Context, name string) error {
	return s.bucket.Remove(ctx, s.prefix+name)
}

func (s *s3Store) transient(err error) bool { return bucket.Transient(err) }
func (s *s3Store) Close()                   { s.bucket.Close() }
func (s *s3Store) String() string           { return s.url }

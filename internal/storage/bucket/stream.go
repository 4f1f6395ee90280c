package bucket

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"muster/internal/fault"
)

// GetFrom opens an object at an offset, and returns its whole size and its ETag. Fault: NotFound.
func (b *Bucket) GetFrom(ctx context.Context, key string, offset int64) (_ io.ReadCloser, size int64, etag string, err error) {
	var o minio.GetObjectOptions
	if offset > 0 {
		if err := o.SetRange(offset, 0); err != nil {
			return nil, 0, "", fault.Wrap(err, fault.BadRequest, "bucket.get", key)
		}
	}
	body, info, _, err := b.core.GetObject(download(ctx), b.name, key, o)
	if size = offset + info.Size; err == nil && info.Size < 0 { // a proxy has removed Content-Length
		size, err = b.sizeOf(ctx, key, info.ETag, offset)
		if err != nil {
			_ = body.Close()
		}
	}
	return body, size, info.ETag, b.failed("get", err)
}

// sizeOf asks for the size of an object whose download has none. It cannot show that a range was honored.
func (b *Bucket) sizeOf(ctx context.Context, key, etag string, offset int64) (int64, error) {
	info, err := b.core.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
	if err == nil && (info.Size < 0 || info.ETag != etag || offset > 0) {
		err = errors.New("the response has no Content-Length")
	}
	return info.Size, err
}

// List calls fn for the objects below a prefix. Unless deep is set, it skips those whose key has a further slash.
func (b *Bucket) List(ctx context.Context, prefix string, deep bool, fn func(key string, size int64, modified time.Time)) error {
	for o := range b.core.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix, Recursive: deep}) {
		if o.Err != nil {
			return b.failed("list", o.Err)
		}
		if deep || !strings.Contains(strings.TrimPrefix(o.Key, prefix), "/") {
			fn(o.Key, o.Size, o.LastModified)
		}
	}
	return ctx.Err() // a cancelled listing ends without an error of its own
}

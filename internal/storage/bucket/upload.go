package bucket

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"io"

	"github.com/minio/minio-go/v7"

	"muster/internal/security/fips"
)

// Part is a part of a file that can be read again.
type Part interface {
	io.ReadSeekCloser
	io.ReaderAt
}

// Put stores an object. part returns n bytes from an offset on, once they are available.
func (b *Bucket) Put(ctx context.Context, key string, size int64, part func(at, n int64) (Part, error)) error {
	return upload{b, key, size, part, func(request func() error) error { return request() }}.run(ctx)
}

// PutStream stores size bytes from a reader that cannot seek. It buffers one part at a time, and runs each request
// through attempt, which may repeat it.
func (b *Bucket) PutStream(ctx context.Context, key string, size int64, r io.Reader, attempt func(request func() error) error) error {
	buf := make([]byte, min(size, sizeOfParts(size)))
	part := func(_, n int64) (Part, error) {
		_, err := io.ReadFull(r, buf[:n])
		return memory{bytes.NewReader(buf[:n])}, err
	}
	return upload{b, key, size, part, attempt}.run(ctx)
}

// upload is an object that is being stored.
type upload struct {
	*Bucket
	key     string
	size    int64
	part    func(at, n int64) (Part, error)
	attempt func(request func() error) error
}

func (u upload) do(request func() error) error {
	return u.attempt(func() error { return u.failed("put", request()) })
}

func (u upload) run(ctx context.Context) error {
	options := minio.PutObjectOptions{ContentType: "application/octet-stream", DisableContentSha256: true} // sendPart computes it
	if u.size <= partSize {
		return u.sendPart(0, u.size, func(body io.Reader, md5Sum, shaSum string) error {
			_, err := u.core.PutObject(ctx, u.name, u.key, body, u.size, md5Sum, shaSum, options)
			return err
		})
	}
	var id string
	err := u.do(func() (err error) {
		id, err = u.core.NewMultipartUpload(ctx, u.name, u.key, options)
		return err
	})
	if err != nil {
		return err
	}
	if err = u.sendParts(ctx, id); err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stallTime)
		defer cancel()
		_ = u.core.AbortMultipartUpload(ctx, u.name, u.key, id) // else Sweep finds it
	}
	return err
}

func (u upload) sendParts(ctx context.Context, id string) error {
	length := sizeOfParts(u.size)
	done := make([]minio.CompletePart, (u.size+length-1)/length)
	for i := range done {
		at := int64(i) * length
		n := min(length, u.size-at)
		err := u.sendPart(at, n, func(body io.Reader, md5Sum, shaSum string) error {
			got, err := u.core.PutObjectPart(ctx, u.name, u.key, id, i+1, body, n, minio.PutObjectPartOptions{Md5Base64: md5Sum, Sha256Hex: shaSum, DisableContentSha256: true})
			done[i] = minio.CompletePart{PartNumber: i + 1, ETag: got.ETag}
			return err
		})
		if err != nil {
			return err
		}
	}
	return u.do(func() error {
		_, err := u.core.CompleteMultipartUpload(ctx, u.name, u.key, id, done, minio.PutObjectOptions{})
		if minio.ToErrorResponse(err).Code == "NoSuchUpload" && u.Has(ctx, u.key, u.size) == nil { // the first answer was lost
			return nil
		}
		return err
	})
}

// sizeOfParts returns how long each part of a file is: whole MiB, and not more parts than may be.
func sizeOfParts(size int64) int64 {
	least := (size + maxParts - 1) / maxParts
	return max(partSize, (least+1<<20-1)>>20<<20)
}

// sendPart sends a part with its checksums. The signature covers the SHA-256. Object Lock also requires Content-MD5 or
// an x-amz-checksum header, and only the former works on every server.
func (u upload) sendPart(at, n int64, send func(body io.Reader, md5Sum, shaSum string) error) error {
	p, err := u.part(at, n)
	if err != nil {
		return err
	}
	defer p.Close()
	shaSum := sha256.New()
	md5Sum, err := fips.Call(fips.S3Checksum, func() ([]byte, error) {
		h := md5.New()
		_, err := io.Copy(io.MultiWriter(h, shaSum), p)
		return h.Sum(nil), err
	})
	if err != nil {
		return err
	}
	return u.do(func() error {
		return send(io.NewSectionReader(p, 0, n), base64.StdEncoding.EncodeToString(md5Sum), hex.EncodeToString(shaSum.Sum(nil)))
	})
}

package bucket

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"time"

	"muster/internal/security/tlspolicy"
)

// Try does all that the server does with a bucket, with a small file of its own, and tells of each step: did returns its error.
func (b *Bucket) Try(ctx context.Context, key string, did func(step string, err error) error) error {
	if err := b.connect(ctx, did); err != nil {
		return err
	}
	if b.place.Protected {
		return did("check access, without the write test: the restore is not confirmed", b.Reach(ctx))
	}
	content := []byte("Muster tries out this bucket.")
	size := int64(len(content))
	err := b.Put(ctx, key, size, func(at, n int64) (Part, error) { return memory{bytes.NewReader(content[at : at+n])}, nil })
	if err = did("write a file into the bucket "+b.name, err); err != nil {
		return err
	}
	got, err := b.read(ctx, key, size, 7)
	if err == nil && !bytes.Equal(got, content[7:]) {
		err = errors.New("the content read differs from the content written")
	}
	listed := b.List(ctx, key, true, func(string, int64, time.Time) {})
	removed := b.Remove(ctx, key)
	for _, step := range []struct {
		what string
		err  error
	}{{"read a byte range", err}, {"list the files of this cluster", listed}, {"delete the test file", removed}} {
		if err := did(step.what, step.err); err != nil {
			return err
		}
	}
	return nil
}

func (b *Bucket) read(ctx context.Context, key string, size, from int64) ([]byte, error) {
	body, err := b.Get(ctx, key, size, from)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(io.LimitReader(body, size))
}

// connect tells apart what is wrong before the store says a word.
func (b *Bucket) connect(ctx context.Context, did func(step string, err error) error) error {
	if proxy := b.place.Hub.Via(b.store); proxy != "" {
		return did("use the proxy "+proxy, nil)
	}
	port := b.store.Port()
	if port == "" {
		port = map[string]string{"https": "443", "http": "80"}[b.store.Scheme]
	}
	address := net.JoinHostPort(b.store.Hostname(), port)
	c, err := dial(ctx, "tcp", address)
	if of := (*net.OpError)(nil); errors.As(err, &of) { // the step names the address
		err = of.Err
	}
	if err := did("connect to "+address, err); err != nil {
		return err
	}
	defer c.Close()
	if b.store.Scheme != "https" {
		return nil
	}
	link := tlspolicy.Link{Host: b.store.Hostname(), CAs: b.place.Authorities}
	_, err = b.place.Hub.TLS().Connect(ctx, c, link)
	return did("complete the TLS handshake with "+link.Host, err)
}

type memory struct{ *bytes.Reader }

func (memory) Close() error { return nil }

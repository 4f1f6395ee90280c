package bucket

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"muster/internal/outside"
)

// A request must complete within requestTime plus the time that its body takes at minRate.
const (
	requestTime = 2 * time.Minute
	minRate     = 8 << 10 // bytes per second
)

// downloadKey marks the context of a download. Its reader sets the pace, so only stallTime applies.
type downloadKey struct{}

func download(ctx context.Context) context.Context {
	return context.WithValue(ctx, downloadKey{}, true)
}

// transport adds what the S3 client lacks: a deadline on each whole request, and Retry-After.
type transport struct {
	*outside.Transport

	mu        sync.Mutex
	notBefore time.Time
}

var errSlowDown = errors.New("the server is busy and has asked for a pause (Retry-After)")

// errNotS3 replaces a response that the client would take for a missing object.
var errNotS3 = errors.New("HTTP status 404 with an HTML page instead of an S3 error, probably from a proxy")

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if left := t.pause(0); left > 0 {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, outside.After(left, errSlowDown)
	}
	ctx, cancel := r.Context(), func() {}
	if ctx.Value(downloadKey{}) == nil {
		ctx, cancel = context.WithTimeout(ctx, requestTime+time.Duration(max(r.ContentLength, 0)/minRate)*time.Second)
	}
	res, err := t.Transport.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel()
		return nil, err
	}
	if ctx.Value(downloadKey{}) != nil && res.StatusCode == http.StatusNotFound && strings.HasPrefix(res.Header.Get("Content-Type"), "text/html") {
		_ = res.Body.Close()
		cancel()
		return nil, errNotS3
	}
	t.pause(outside.RetryAfter(outside.FromStatus(res.StatusCode, res.Header, nil)))
	res.Body = canceling{res.Body, cancel}
	return res, nil
}

// pause extends the pause to at least d from now, and returns what is left of it.
func (t *transport) pause(d time.Duration) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if until := time.Now().Add(d); until.After(t.notBefore) {
		t.notBefore = until
	}
	return time.Until(t.notBefore)
}

type canceling struct {
	io.ReadCloser
	cancel func()
}

// Close implements io.Closer.
func (c canceling) Close() error {
	defer c.cancel()
	return c.ReadCloser.Close()
}

package tlssecurity

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"muster/internal/security/tlspolicy"
)

const (
	maxBytes     = 32 << 20 // of one source: several hundred thousand entries
	fetchTimeout = time.Minute
)

// version tells the contents of a file apart.
type version struct{ size, modified int64 }

func versionOf(path string) version {
	info, err := os.Stat(path)
	if err != nil {
		return version{}
	}
	return version{info.Size(), info.ModTime().UnixNano()}
}

func (l *loader) fetch(ctx context.Context, name string) (data []byte, v version, err error) {
	if isFile(name) {
		v = versionOf(name) // first, so that a change during the read is noticed
		data, err = readFile(name)
	} else {
		data, err = l.download(ctx, name)
	}
	return data, v, err
}

func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return nil, errors.New("it is not a regular file")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readAll(f)
}

// download follows no redirect: over plain HTTP, anyone on the path could aim it at another server.
func (l *loader) download(ctx context.Context, address string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Cache-Control", "no-cache")
	transport := l.hub.Transport(tlspolicy.Link{})
	transport.DisableKeepAlives = true
	res, err := transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	switch {
	case res.StatusCode/100 == 3:
		return nil, fmt.Errorf("the server redirects to %.200q; put the final URL in tls.crls", res.Header.Get("Location"))
	case res.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("HTTP status %d", res.StatusCode)
	}
	return readAll(res.Body)
}

func readAll(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxBytes+1))
	if len(data) > maxBytes {
		return nil, fmt.Errorf("it is larger than %d MiB", maxBytes>>20)
	}
	return data, err
}

package sso

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"muster/internal/outside"
	"muster/internal/security/tlspolicy"
)

const (
	fetchTimeout = 10 * time.Second
	maxRedirects = 3
)

// fetch returns the document at a URL of the IdP. It uses no credentials, so every failure is temporary.
func (f *Feature) fetch(ctx context.Context, address, authorities string) ([]byte, error) {
	if err := checkURL(address); err != nil {
		return nil, fmt.Errorf("%.200q %w", address, err)
	}
	transport := f.hub.Transport(tlspolicy.Link{CAs: authorities})
	defer transport.CloseIdleConnections()
	client := http.Client{Transport: transport, Timeout: fetchTimeout, CheckRedirect: func(r *http.Request, via []*http.Request) error {
		if len(via) > maxRedirects || r.URL.Scheme != "https" {
			return errors.New("too many redirects, or one to a URL without https")
		}
		return nil
	}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, outside.After(outside.ParseRetryAfter(response.Header.Get("Retry-After"), time.Now(), outside.MaxRetryAfter), fmt.Errorf("HTTP status %d from %s", response.StatusCode, address))
	}
	document, err := io.ReadAll(io.LimitReader(response.Body, maxMetadata+1))
	if len(document) > maxMetadata {
		return nil, fmt.Errorf("the document at %s is larger than %d KiB", address, maxMetadata>>10)
	}
	return document, err
}

package bucket_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/outside/proxytest"
	"muster/internal/storage/bucket"
	"muster/internal/storage/bucket/buckettest"
)

func TestFailureClasses(t *testing.T) {
	s := buckettest.New(t)
	b, ctx := open(t, s, s.Key), t.Context()
	for _, key := range []string{"c/locked", "c/stray"} {
		if err := b.Put(ctx, key, 1, parts([]byte("x"))); err != nil {
			t.Fatal(err)
		}
	}
	s.Deny(func(r *http.Request) bool {
		return strings.HasSuffix(r.URL.Path, "locked") || r.URL.Query().Has("uploads")
	})
	removed, swept := b.Sweep(ctx, "c/", time.Now().Add(time.Hour), func(keys []string) []string { return keys })
	if removed != 1 {
		t.Errorf("%d objects were deleted", removed)
	}
	_, listed := b.Sweep(ctx, "d/", time.Now(), nil)
	for _, tt := range []struct {
		err   error
		class outside.Class
		says  string
	}{
		{swept, outside.Refused, "s3:DeleteObject"},
		{listed, outside.Refused, "s3:ListBucketMultipartUploads"},
		{b.Put(ctx, "c/locked", 1, parts([]byte("x"))), outside.Temporary, "s3:PutObject"},
		{open(t, s, "other").Reach(ctx), outside.Rejected, "unknown access key ID"},
	} {
		if outside.ClassOf(tt.err) != tt.class || !strings.Contains(fault.Public(tt.err), tt.says) {
			t.Errorf("%v is %v, want %v with %q", tt.err, outside.ClassOf(tt.err), tt.class, tt.says)
		}
	}
}

func TestRetryAfter(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.Header().Set("Retry-After", "600")
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer server.Close()
	err := open(t, &buckettest.Store{Address: server.URL + "/files"}, "key").Reach(t.Context())
	if outside.RetryAfter(err) < 9*time.Minute || requests.Load() != 1 {
		t.Errorf("%d requests; %v, retry after %v", requests.Load(), err, outside.RetryAfter(err))
	}
}

func TestThroughProxy(t *testing.T) {
	s := buckettest.New(t)
	store, _, _ := bucket.Parse(s.Address)
	proxy := proxytest.New(t, store.Host)
	b, err := bucket.Open(bucket.Place{Address: s.Address, Region: "us-east-1", Key: s.Key, Secret: "secret access key", Hub: proxy.Hub()})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if err := b.Try(t.Context(), "c/try", func(_ string, err error) error { return err }); err != nil || proxy.Requests.Load() != 4 {
		t.Errorf("%d requests passed the proxy: %v", proxy.Requests.Load(), err)
	}
}

package bucket_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/bucket"
	"muster/internal/storage/bucket/buckettest"
)

func open(t *testing.T, s *buckettest.Store, key string) *bucket.Bucket {
	t.Helper()
	b, err := bucket.Open(bucket.Place{Address: s.Address, Region: "us-east-1", Key: key, Secret: "secret access key"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	return b
}

type piece struct{ *bytes.Reader }

func (piece) Close() error { return nil }

func parts(content []byte) func(at, n int64) (bucket.Part, error) {
	return func(at, n int64) (bucket.Part, error) { return piece{bytes.NewReader(content[at : at+n])}, nil }
}

// TestThereAndBack: small and large files come back as they were, from any place on.
func TestThereAndBack(t *testing.T) {
	s := buckettest.New(t)
	b, ctx := open(t, s, s.Key), t.Context()
	large := bytes.Repeat([]byte("muster!"), 2_500_000)
	for key, content := range map[string][]byte{"c/none": nil, "c/small": []byte("0123456789"), "c/large": large} {
		size := int64(len(content))
		if err := b.Put(ctx, key, size, parts(content)); err != nil {
			t.Fatalf("%s: %v", key, err)
		}
		if err := b.Has(ctx, key, size); err != nil {
			t.Errorf("%s: %v", key, err)
		}
		for _, from := range []int64{0, size / 3} {
			body, err := b.Get(ctx, key, size, from)
			if err != nil {
				t.Fatalf("%s from %d: %v", key, from, err)
			}
			if got, err := io.ReadAll(body); err != nil || !bytes.Equal(got, content[from:]) {
				t.Errorf("%s from %d: %d bytes, %v", key, from, len(got), err)
			}
			body.Close()
		}
	}
	if got := s.Largest(); got > 16<<20 {
		t.Errorf("%d bytes came at once", got)
	}
	if err := errors.Join(b.Remove(ctx, "c/small"), b.Remove(ctx, "c/small")); err != nil || !fault.Is(b.Has(ctx, "c/small", 10), fault.NotFound) {
		t.Errorf("after it was removed: %v", err)
	}
	if _, err := b.Get(ctx, "c/large", 5, 0); !fault.Is(err, fault.NotFound) {
		t.Errorf("a file of another size: %v", err)
	}
}

// TestGivenUp: a file that its sender gives up leaves nothing.
func TestGivenUp(t *testing.T) {
	s := buckettest.New(t)
	b, gone := open(t, s, s.Key), errors.New("gone")
	content := make([]byte, 16<<20)
	err := b.Put(t.Context(), "c/a", 40<<20, func(at, _ int64) (bucket.Part, error) {
		if at > 0 {
			return nil, gone
		}
		return piece{bytes.NewReader(content)}, nil
	})
	if !errors.Is(err, gone) || len(s.Objects()) > 0 {
		t.Errorf("%v", err)
	}
	if n, err := b.Sweep(t.Context(), "c/", time.Now(), func([]string) []string { return nil }); n != 0 || err != nil {
		t.Errorf("%d uploads were left, %v", n, err)
	}
}

// TestSweep: what is old and belongs to nobody goes, below the prefix.
func TestSweep(t *testing.T) {
	s := buckettest.New(t)
	b, ctx := open(t, s, s.Key), t.Context()
	put := func(keys ...string) {
		for _, key := range keys {
			if err := b.Put(ctx, key, 1, parts([]byte("x"))); err != nil {
				t.Fatal(err)
			}
		}
	}
	put("c/stray", "c/ours", "other/a")
	for i := range 500 {
		put(fmt.Sprint("c/", i))
	}
	s.Age(48 * time.Hour)
	put("c/new")
	var batches []int
	n, err := b.Sweep(ctx, "c/", time.Now().Add(-24*time.Hour), func(keys []string) []string {
		batches = append(batches, len(keys))
		return slices.DeleteFunc(keys, func(key string) bool { return key == "c/ours" })
	})
	if !slices.Equal(batches, []int{500, 2}) {
		t.Errorf("batches of %v", batches)
	}
	if left := s.Objects(); n != 501 || err != nil || len(left) != 3 || left["c/stray"] != nil {
		t.Errorf("%d went, %v", n, err)
	}
}

// TestTold: each step is told, and what is wrong in words for who set it up.
func TestTold(t *testing.T) {
	s := buckettest.New(t)
	try := func(b *bucket.Bucket) (steps []string, err error) {
		err = b.Try(t.Context(), "c/try", func(step string, err error) error {
			steps = append(steps, step)
			return err
		})
		return steps, err
	}
	if steps, err := try(open(t, s, s.Key)); err != nil || len(steps) != 5 || len(s.Objects()) > 0 {
		t.Errorf("%q %v", steps, err)
	}
	if steps, err := try(open(t, s, "other")); err == nil || !strings.HasPrefix(steps[len(steps)-1], "write a file") || !strings.Contains(fault.Public(err), "unknown access key ID") {
		t.Errorf("with another key: %q %v", steps, err)
	}
	if err := open(t, s, s.Key).Reach(t.Context()); err != nil {
		t.Error(err)
	}
	s.Break(true)
	if err := open(t, s, s.Key).Reach(t.Context()); !fault.Is(err, fault.Unavailable) {
		t.Errorf("broken: %v", err)
	}
}

func TestParse(t *testing.T) {
	for address, want := range map[string]string{
		"https://s3.example.com/muster": "s3.example.com muster", "http://10.0.0.1:9000/my.files/": "10.0.0.1:9000 my.files",
		"https://s3.example.com": "", "s3.example.com/muster": "", "https://a:b@s3.example.com/muster": "", "https://s3.example.com/a/b": "", "ftp://x/muster": "", "https://x/MUSTER": "",
	} {
		got := ""
		if store, name, err := bucket.Parse(address); err == nil {
			got = fmt.Sprint(store.Host, " ", name)
		}
		if got != want {
			t.Errorf("%s: %q, not %q", address, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("https://s3.example.com/muster")
	f.Fuzz(func(t *testing.T, address string) {
		if store, name, err := bucket.Parse(address); err == nil && (store.Hostname() == "" || name == "" || slices.Contains([]byte(name), '/')) {
			t.Errorf("%q is taken for %v %q", address, store, name)
		}
	})
}

func TestDeletedRetention(t *testing.T) {
	s := buckettest.New(t)
	b := open(t, s, s.Key)
	if days, err := b.DeletedRetention(t.Context(), "c/"); days != 0 || err != nil {
		t.Errorf("without versioning: %d, %v", days, err)
	}

	s.Lock(time.Hour) // which implies versioning
	const expiry = "<NoncurrentVersionExpiration><NoncurrentDays>30</NoncurrentDays></NoncurrentVersionExpiration>"
	const enabled = expiry + "<Status>Enabled</Status>"
	for _, c := range []struct {
		rule string
		days int
	}{
		{"", bucket.Forever},
		{enabled, 30},
		{enabled + "<Filter><Prefix>c/</Prefix></Filter>", 30},
		{enabled + "<Filter><Prefix>other/</Prefix></Filter>", bucket.Forever},
		{enabled + "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>", bucket.Forever},
		{expiry + "<Status>Disabled</Status>", bucket.Forever},
	} {
		s.Lifecycle(c.rule)
		if days, err := b.DeletedRetention(t.Context(), "c/"); days != c.days || err != nil {
			t.Errorf("%s: %d, %v", c.rule, days, err)
		}
	}

	s.Deny(func(r *http.Request) bool { return r.URL.Query().Has("versioning") })
	if _, err := b.DeletedRetention(t.Context(), "c/"); err == nil || !strings.Contains(fault.Public(err), "s3:GetBucketVersioning") {
		t.Errorf("without the permission: %v", err)
	}
}

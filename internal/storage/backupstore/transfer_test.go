package backupstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/storage/fileserver/fileservertest"
	"muster/internal/testutil/cutproxy"
)

// behindProxy runs a test with each kind of remote store, which has answered once.
func behindProxy(t *testing.T, test func(*testing.T, Store, *cutproxy.Proxy)) {
	t.Parallel()
	s3, ssh := buckettest.New(t), fileservertest.New(t, "")
	host := strings.Split(s3.Address, "/")[2]
	toS3, toSSH := cutproxy.New(t, host), cutproxy.New(t, ssh.Address)
	for proxy, remote := range map[*cutproxy.Proxy]Remote{
		toS3:  {URL: strings.Replace(s3.Address, host, toS3.Address, 1), AccessKey: s3.Key, Secret: "secret"},
		toSSH: {URL: "sftp://muster@" + toSSH.Address + t.TempDir(), HostKeys: ssh.Key, Secret: fileservertest.Password},
	} {
		t.Run(remote.URL[:4], func(t *testing.T) {
			t.Parallel()
			s, err := Open(remote)
			check(t, err)
			defer s.Close()
			names(t, s, "", false)
			test(t, s, proxy)
		})
	}
}

func expectContent(t *testing.T, s Store, name, want string) {
	t.Helper()
	r, _, err := s.Get(t.Context(), name)
	check(t, err)
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || string(got) != want {
		t.Fatalf("read %d of %d bytes: %v", len(got), len(want), err)
	}
}

// No connection lasts for the whole object.
func TestLargeTransfersResume(t *testing.T) {
	behindProxy(t, func(t *testing.T, s Store, proxy *cutproxy.Proxy) {
		content := strings.Repeat("0123456789abcdefghi", 1<<20)
		proxy.Cut(10<<20, 17<<20)
		put(t, s, "large", content)
		proxy.Cut(1000, 5<<20)
		expectContent(t, s, "large", content)
	})
}

// The cut moves through the requests and their answers.
func TestEveryRequestSurvivesACut(t *testing.T) {
	behindProxy(t, func(t *testing.T, s Store, proxy *cutproxy.Proxy) {
		for round := int64(0); ; round++ {
			content := strings.Repeat(fmt.Sprint(round%10), 300)
			proxy.Cut(round*67, 1<<40)
			put(t, s, "dir/object", content)
			expectContent(t, s, "dir/object", content)
			if got := names(t, s, "dir", true); !slices.Equal(got, []string{"dir/object"}) {
				t.Fatalf("round %d listed %v", round, got)
			}
			check(t, s.Delete(t.Context(), "dir/object"))
			if _, cuts := proxy.Counts(); cuts <= round {
				return
			}
		}
	})
}

// halfSource delivers half of its object, and then answers with resume.
type halfSource struct {
	resume func() (io.Reader, version, error)
}

var halfVersion = version{8, "first"}

func (s halfSource) open(_ context.Context, _ string, offset int64) (io.ReadCloser, version, error) {
	if offset == 0 {
		return io.NopCloser(strings.NewReader("half")), halfVersion, nil
	}
	r, v, err := s.resume()
	return io.NopCloser(r), v, err
}

func (halfSource) transient(err error) bool { return errors.Is(err, io.EOF) }
func (halfSource) String() string           { return "the store" }

func TestFailedReadIsNeitherTruncationNorLoss(t *testing.T) {
	for name, resume := range map[string]func() (io.Reader, version, error){
		"the server stays away": func() (io.Reader, version, error) { return nil, version{}, io.EOF },
		"no progress":           func() (io.Reader, version, error) { return iotest.ErrReader(io.ErrUnexpectedEOF), halfVersion, nil },
		"replaced":              func() (io.Reader, version, error) { return strings.NewReader("rest"), version{8, "second"}, nil },
		"the range is ignored":  func() (io.Reader, version, error) { return strings.NewReader("halfrest"), version{12, "first"}, nil },
		"expired meanwhile":     func() (io.Reader, version, error) { return nil, version{}, fault.New(fault.NotFound, "", "", "gone") },
	} {
		synctest.Test(t, func(t *testing.T) {
			r, _, err := openResuming(t.Context(), halfSource{resume}, "object", streamRetryTime)
			check(t, err)
			defer r.Close()
			got, err := io.ReadAll(r)
			if string(got) != "half" || !fault.Is(err, fault.Unavailable) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("%s: read %q, %v", name, got, err)
			}
		})
	}
}

func TestReadOutlastsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := time.Now().Add(90 * time.Second)
		r, _, err := openResuming(t.Context(), halfSource{func() (io.Reader, version, error) {
			if time.Now().Before(back) {
				return nil, version{}, io.EOF
			}
			return strings.NewReader("rest"), halfVersion, nil
		}}, "object", streamRetryTime)
		check(t, err)
		defer r.Close()
		check(t, iotest.TestReader(r, []byte("halfrest")))
	})
}

func scriptedS3(t *testing.T, answer http.HandlerFunc) Store {
	server := httptest.NewServer(answer)
	t.Cleanup(server.Close)
	s, err := Open(Remote{URL: server.URL + "/vault", Region: "local", AccessKey: "key", Secret: "secret"})
	check(t, err)
	t.Cleanup(s.Close)
	return s
}

func TestLockedObjects(t *testing.T) {
	for name, tc := range map[string]struct {
		message, retainUntil string
		locked               bool
	}{
		"the refusal says so":   {"protected by object lock", "", true},
		"the metadata says so":  {"Access Denied", "2999-01-01T00:00:00.000Z", true},
		"the lock has ended":    {"Access Denied", "2001-01-01T00:00:00Z", false},
		"no permission":         {"Access Denied", "", false},
		"a telling bucket name": {"not authorized for arn:aws:s3:::worm-retention/object", "", false},
	} {
		s := scriptedS3(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("X-Amz-Object-Lock-Retain-Until-Date", tc.retainUntil)
			if r.Method == http.MethodDelete {
				w.WriteHeader(http.StatusForbidden)
				fmt.Fprintf(w, "<Error><Code>AccessDenied</Code><Message>%s</Message></Error>", tc.message)
			}
		})
		if err := s.Delete(t.Context(), "object"); err == nil || errors.Is(err, ErrLocked) != tc.locked {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestProxyPageIsNoMissingObject(t *testing.T) {
	t.Parallel()
	s := scriptedS3(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, "<html>no backend</html>")
	})
	if _, _, err := s.Get(t.Context(), "object"); !fault.Is(err, fault.Unavailable) {
		t.Error(err)
	}
}

package tlssecurity

import (
	"crypto/x509"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/testutil/testca"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
)

// fixture is a loader with one source, and a certificate of its CA.
type fixture struct {
	*loader
	t      *testing.T
	rig    *fsmtest.Rig
	fs     vfs.FS
	source string
	ca     *testca.CA
	leaf   *x509.Certificate
}

func newFixture(t *testing.T, source string) *fixture {
	f := &fixture{t: t, rig: fsmtest.New(t, cluster.Module(), config.Module()), fs: vfs.NewMem(), source: source, ca: testca.New(t, "CA")}
	f.leaf = f.ca.Issue("peer").Leaf
	f.rig.Must(cluster.InitEntry(cluster.Init{ID: "c", Name: "c", Version: log.NewestVersion, CACert: []byte("x"), Node: cluster.Member{Name: "n", ClusterAddr: "n:1", NewestVersion: log.NewestVersion}}))
	f.restart()
	f.set("tls.crl_issuers", f.ca.PEM())
	f.set("tls.crls", source)
	return f
}

func (f *fixture) restart() {
	f.loader = newLoader(f.rig.M, 1, config.NewLive(f.rig.M, 1), router.Env{FS: f.fs}, slog.New(slog.DiscardHandler))
	f.configure()
}

func (f *fixture) set(name, value string) {
	f.rig.Must(config.SetEntry(name, value, 0))
	f.live.Reload()
	f.configure()
}

// expect reloads the source, and checks the result. problem is part of the alarms' text, or "" for no alarm.
func (f *fixture) expect(revoked bool, problem string) {
	f.t.Helper()
	f.requestReload()
	_ = f.load(f.t.Context(), f.source)
	text := ""
	for _, a := range f.alarms() {
		text += a.Name + ": " + a.Reason
	}
	if (text == "") != (problem == "") || !strings.Contains(text, problem) || f.revoked() != revoked {
		f.t.Errorf("revoked: %v; alarms: %q; want %v and %q", f.revoked(), text, revoked, problem)
	}
}

func (f *fixture) revoked() bool { return f.live.TLS().Revoked([]*x509.Certificate{f.leaf}) != nil }

func TestFile(t *testing.T) {
	f := newFixture(t, filepath.Join(t.TempDir(), "ca.crl"))
	write := func(data []byte) {
		if err := os.WriteFile(f.source, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f.expect(false, "no such file")
	write(f.ca.CustomCRL(func(l *x509.RevocationList) {
		l.ThisUpdate, l.NextUpdate = time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)
	}, f.leaf))
	f.expect(true, "crl-stale")
	earlier := f.ca.CRL()
	write(earlier)
	f.expect(false, "")
	if err := f.load(t.Context(), f.source); !errors.Is(err, jobs.ErrSkipped) {
		t.Errorf("an unchanged file was read: %v", err)
	}
	write(f.ca.CRL(f.leaf))
	if err := f.load(t.Context(), f.source); err != nil || !f.revoked() {
		t.Errorf("a changed file was not read: %v", err)
	}
	write(earlier)
	f.expect(true, "older than the CRL")
	write(testca.New(t, "CA").CRL())
	f.expect(true, "signature does not match")
	write(earlier)
	if f.restart(); !f.revoked() {
		t.Error("a restart reinstated the certificate")
	}
	f.expect(true, "older than the CRL")
	f.set("tls.crls", "")
	f.expect(false, "")
	f.set("tls.crls", f.source)
	f.expect(false, "")
}

func TestURL(t *testing.T) {
	var status atomic.Int64
	var body atomic.Value
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "/moved")
		w.WriteHeader(int(status.Load()))
		_, _ = w.Write(body.Load().([]byte))
	}))
	defer s.Close()
	f := newFixture(t, s.URL)
	body.Store(f.ca.CRL(f.leaf))
	status.Store(http.StatusFound)
	f.expect(false, `redirects to "/moved"`)
	status.Store(http.StatusOK)
	f.expect(true, "")
	if err := f.load(t.Context(), f.source); !errors.Is(err, jobs.ErrSkipped) {
		t.Errorf("downloaded before tls.crl_refresh: %v", err)
	}
	f.sources[f.source].loaded = time.Now().Add(-time.Hour)
	status.Store(http.StatusServiceUnavailable)
	if err := f.load(t.Context(), f.source); err == nil || errors.Is(err, jobs.ErrSkipped) {
		t.Errorf("not downloaded after tls.crl_refresh: %v", err)
	}
	f.expect(true, "")
	f.sources[f.source].failing = time.Now().Add(-outageGrace)
	f.expect(true, "HTTP status 503")
}

func TestSources(t *testing.T) {
	for value, ok := range map[string]bool{"": true, "/etc/a.crl http://ca.example/a.crl": true, "a.crl": false, "ldap://ca.example/cn=a": false,
		"https://user:secret@ca.example/": false, strings.Repeat("/a ", maxSources+1): false} {
		if err := checkSources(value); (err == nil) != ok {
			t.Errorf("%q: %v", value, err)
		}
	}
}

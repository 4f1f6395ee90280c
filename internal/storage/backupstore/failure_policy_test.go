package backupstore

import (
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/storage/fileserver/fileservertest"
)

func TestPruneSkipsLockedBackup(t *testing.T) {
	s3, pool := buckettest.New(t), Pool("pool")
	s, err := Open(Remote{URL: s3.Address, AccessKey: s3.Key, Secret: "secret"})
	check(t, err)
	defer s.Close()
	const locked, old, latest = "muster-acme-20260201-023000.mbk", "muster-acme-20260202-023000.mbk", "muster-acme-20260203-023000.mbk"
	file := strings.Repeat("1", IDSize)
	for _, name := range []string{locked, old, latest, pool.Object(file)} {
		put(t, s, name, "x")
	}
	put(t, s, pool.Index(locked), file+"\n")
	s3.Deny(func(r *http.Request) bool {
		return r.Method == http.MethodDelete && strings.HasSuffix(r.URL.Path, locked)
	})
	err = keepLatest(t.Context(), s, Owner{Name: "acme"}, 1, pool, time.Now())
	if got := names(t, s, "", true); outside.ClassOf(err) != outside.Refused || !slices.Equal(got, []string{locked, latest, pool.Object(file), pool.Index(locked)}) {
		t.Errorf("%v, left %v", err, got)
	}
}

func TestSFTPFailureClasses(t *testing.T) {
	server, dir := fileservertest.New(t, ""), t.TempDir()
	hangsUp, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer hangsUp.Close()
	go func() {
		for c, err := hangsUp.Accept(); err == nil; c, err = hangsUp.Accept() {
			c.Close()
		}
	}()
	now, password := time.Now(), ""
	system := outside.NewHub(outside.Options{Now: func() time.Time { return now }}).System(outside.Spec{Name: "backup", Eager: true, Config: func() outside.Config {
		return outside.Config{Servers: []string{"sftp"}, Credentials: password, MaxAge: time.Hour}
	}})
	write := func(address, name string) error {
		s, err := Open(Remote{URL: "sftp://muster@" + address + dir, HostKeys: server.Key, Secret: password})
		check(t, err)
		defer s.Close()
		return Tracked(s, system).Put(t.Context(), name, 1, strings.NewReader("x"))
	}
	password = "wrong"
	if err := write(server.Address, "a"); outside.ClassOf(err) != outside.Rejected {
		t.Errorf("a wrong password: %v", err)
	}
	if _, suspended := errors.AsType[*outside.SuspendedError](write(server.Address, "a")); !suspended {
		t.Error("the wrong password was tried again")
	}
	if text := fault.Explain(write(server.Address, "a")); !strings.Contains(text, "unable to authenticate") {
		t.Errorf("the suspension reads %q", text)
	}
	password = fileservertest.Password
	check(t, write(server.Address, "a"))
	for _, name := range []string{"a/below-a-file", strings.Repeat("long", 100)} {
		if err := write(server.Address, name); outside.ClassOf(err) != outside.Refused {
			t.Errorf("%.20s: %v", name, err)
		}
	}
	if err := write(hangsUp.Addr().String(), "b"); outside.ClassOf(err) != outside.Temporary {
		t.Errorf("a reset: %v", err)
	}
	now = now.Add(2 * time.Hour)
	if s := system.Status(); s.State != outside.Stale || now.Sub(s.LastSuccess) != 2*time.Hour {
		t.Errorf("the status is %+v", s)
	}
}

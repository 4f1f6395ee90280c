package backupstore

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/storage/fileserver/fileservertest"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func names(t *testing.T, s Store, dir string, deep bool) (all []string) {
	t.Helper()
	check(t, s.List(t.Context(), dir, deep, func(o Object) { all = append(all, o.Name) }))
	slices.Sort(all)
	return all
}

func put(t testing.TB, s Store, name, content string) {
	t.Helper()
	check(t, s.Put(t.Context(), name, int64(len(content)), strings.NewReader(content)))
}

func TestStores(t *testing.T) {
	s3, sftp := buckettest.New(t), fileservertest.New(t, "")
	inS3, err := Open(Remote{URL: s3.Address + "/prefix", AccessKey: s3.Key, Secret: "secret"})
	check(t, err)
	onSFTP, err := Open(Remote{URL: "sftp://muster@" + sftp.Address + t.TempDir(), HostKeys: sftp.Key, Secret: fileservertest.Password})
	check(t, err)
	for kind, s := range map[string]Store{"directory": Directory{Path: t.TempDir()}, "S3": inS3, "SFTP": onSFTP} {
		t.Run(kind, func(t *testing.T) {
			defer s.Close()
			content := strings.Repeat("0123456789abcdef!", 1<<20) // more than one S3 part
			put(t, s, "large", content)
			put(t, s, "a/b/empty", "")
			broken := errors.New("the source broke")
			err := Write(t.Context(), s, "a/partial", 10, func(w io.Writer) error {
				_, _ = w.Write([]byte("half"))
				return broken
			})
			if !errors.Is(err, broken) {
				t.Errorf("a failing source: %v", err)
			}
			if top, all := names(t, s, "", false), names(t, s, "a", true); !slices.Equal(top, []string{"large"}) || !slices.Equal(all, []string{"a/b/empty"}) {
				t.Errorf("listed %v and %v", top, all)
			}
			r, size, err := s.Get(t.Context(), "large")
			check(t, err)
			if got, err := io.ReadAll(r); err != nil || string(got) != content || size != int64(len(content)) {
				t.Errorf("read %d of %d bytes: %v", len(got), size, err)
			}
			check(t, r.Close())
			if guarded := (protected{s}); guarded.Delete(t.Context(), "large") == nil || guarded.Put(t.Context(), "large", 0, bytes.NewReader(nil)) == nil {
				t.Error("a protected store accepts changes")
			}
			check(t, s.Delete(t.Context(), "large"))
			if _, _, err := s.Get(t.Context(), "large"); !fault.Is(err, fault.NotFound) {
				t.Errorf("a deleted object: %v", err)
			}
		})
	}
	if s3.Largest() > 16<<20 {
		t.Errorf("%d bytes were buffered for S3", s3.Largest())
	}
}

func TestDirectoryKeepsSpareRoom(t *testing.T) {
	if err := (Directory{Path: t.TempDir(), Spare: 1 << 60}).Put(t.Context(), "x", 0, strings.NewReader("")); !fault.Is(err, fault.Unavailable) {
		t.Error(err)
	}
}

func TestPrune(t *testing.T) {
	s, pool := Directory{Path: t.TempDir()}, Pool("pool")
	id := func(digit string) string { return strings.Repeat(digit, IDSize) }
	backup := func(name string, exists bool, digits ...string) {
		index := ""
		for _, d := range digits {
			index += id(d) + "\n"
			put(t, s, pool.Object(id(d)), "content")
		}
		if put(t, s, pool.Index(name), index); exists {
			put(t, s, name, "")
		}
	}
	const old, latest, other, running, abandoned = "muster-acme-20260201-023000.mbk", "muster-acme-20260202-023000.mbk", "muster-acme-berlin-20260101-023000.mbk",
		"muster-acme-20260203-023000.mbk", "muster-acme-20260101-023000.mbk"
	backup(old, true, "1", "2")
	backup(latest, true, "2", "3")
	backup(other, true, "4")
	backup(running, false, "5")
	backup(abandoned, false, "6")
	put(t, s, "notes.txt", "")
	for _, name := range []string{abandoned, other} {
		check(t, os.Chtimes(filepath.Join(s.Path, pool.Index(name)), time.Time{}, time.Now().Add(-2*unfinishedTime)))
	}
	check(t, keepLatest(t.Context(), s, Owner{Name: "acme"}, 1, pool, time.Now()))
	want := []string{latest, other, "notes.txt", pool.Object(id("2")), pool.Object(id("3")), pool.Object(id("4")), pool.Object(id("5")), pool.Index(latest), pool.Index(running), pool.Index(other)}
	if got := names(t, s, "", true); !slices.Equal(got, want) {
		t.Errorf("left %v\nwant %v", got, want)
	}
	put(t, s, pool.Index(latest), "damaged")
	if err := keepLatest(t.Context(), s, Owner{Name: "acme"}, 1, pool, time.Now()); err == nil || !slices.Equal(names(t, s, "", true), want) {
		t.Errorf("with a damaged index: %v, left %v", err, names(t, s, "", true))
	}
}

func FuzzIndex(f *testing.F) {
	f.Add(strings.Repeat("a", IDSize) + "\n")
	f.Add(strings.Repeat(".", IDSize) + "\n")
	f.Fuzz(func(t *testing.T, index string) {
		s := Directory{Path: t.TempDir()}
		put(t, s, "index", index)
		_ = ReadIndex(t.Context(), s, "index", func(id string) {
			if len(id) != IDSize || strings.ContainsAny(id, "./") {
				t.Errorf("took %q", id)
			}
		})
	})
}

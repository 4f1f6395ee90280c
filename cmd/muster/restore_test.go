package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/internal/storage/bucket/buckettest"
	"muster/internal/storage/fileserver/fileservertest"
	"muster/internal/testutil/slow"
)

const releasedBackup = "../../testdata/release/format4/backup.mbk"

// TestRestoreFromDestination restores the latest backup of a destination, here one that an earlier release wrote.
func TestRestoreFromDestination(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testRestoreFromDestination)
}

func testRestoreFromDestination(t *testing.T) {
	content, err := os.ReadFile(releasedBackup)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("MUSTER_PASSPHRASE", "open sesame")
	t.Setenv("MUSTER_BACKUP_SECRET", fileservertest.Password)
	s3, sftp := buckettest.New(t), fileservertest.New(t, "")
	for url, flags := range map[string][]string{s3.Address + "/muster": {"--s3-key", s3.Key}, "sftp://muster@" + sftp.Address + t.TempDir(): {"--sftp-host-key", sftp.Key}} {
		store, err := backupstore.Open(backupstore.Remote{URL: url, AccessKey: s3.Key, Secret: fileservertest.Password, HostKeys: sftp.Key})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		put := func(name, content string) {
			if err := store.Put(t.Context(), name, int64(len(content)), strings.NewReader(content)); err != nil {
				t.Fatal(err)
			}
		}
		p := newPlace(t, "heir")
		restore := append([]string{"restore", "-q", url}, flags...)
		p.fails(fault.NotFound, "contains no backup", restore...)
		p.fails(fault.BadRequest, "--until requires", "restore", url, "--until", "")
		put("muster-acme-20260202-023000.mbk", string(content))
		put("muster-acme-20260201-023000.mbk", "older, but written later")
		contains(t, p.must(restore...), "Not restored:", "written without them", "such as API tokens", "muster backup confirm-restore")
		put("muster-berlin-20260203-023000.mbk", "")
		p.fails(fault.BadRequest, "several clusters", append([]string{"backup", "verify", url}, flags...)...)
		contains(t, p.must(append([]string{"backup", "verify", url + "/muster-acme-20260202-023000.mbk"}, flags...)...), "is intact")
	}
}

// TestRestoredClusterKeepsOldBackups: the backup directory may be the original's.
func TestRestoredClusterKeepsOldBackups(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testRestoredClusterKeepsOldBackups)
}

func testRestoredClusterKeepsOldBackups(t *testing.T) {
	t.Setenv("MUSTER_PASSPHRASE", "open sesame")
	p, dir := newPlace(t, "heir"), t.TempDir()
	p.must("restore", "-q", releasedBackup, "--name", "acme")
	p.start()
	old := filepath.Join(dir, "muster-acme-20200101-023000.mbk")
	if err := os.WriteFile(old, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p.fails(fault.Unavailable, "lacks 1 uploaded file", "backup", "-q", t.TempDir()) // the restored backup had none
	p.must("backup", "-q", "--no-files", "--keep", "1", dir)
	if _, err := os.Stat(old); err != nil {
		t.Error(err)
	}
	contains(t, p.must("audit", "list"), "backup.restore")
	contains(t, p.must("backup", "confirm-restore"), "now replaces the original")
	contains(t, p.must("backup", "confirm-restore"), "No restore is awaiting")
}

func TestListFailsIfTheLoginIsRejected(t *testing.T) {
	slow.Test(t)
	nodetest.Run(t, testListFailsIfTheLoginIsRejected)
}

func testListFailsIfTheLoginIsRejected(t *testing.T) {
	t.Setenv("MUSTER_PASSPHRASE", "open sesame")
	p, sftp := newPlace(t, "heir"), fileservertest.New(t, "")
	p.must("restore", "-q", releasedBackup)
	p.start()
	p.must("settings", "set", "backup.sftp_host_key", sftp.Key)
	p.must("settings", "set", "backup.destination", "sftp://muster@"+sftp.Address+t.TempDir())
	p.fails(fault.Unavailable, "unable to authenticate", "backup", "test")
	p.fails(fault.Unavailable, "unable to authenticate", "backup", "list")
}

func TestFilesBelongToTheServiceUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("requires root")
	}
	t.Setenv("MUSTER_PASSPHRASE", "open sesame")
	const uid, gid = 4242, 4343
	for _, command := range [][]string{{"restore", "-q", releasedBackup}, {"cluster", "init", "--domain", "x.test"}} {
		p := newPlace(t, "heir")
		if err := os.Chown(p.dir, uid, gid); err != nil {
			t.Fatal(err)
		}
		p.must(command...)
		files := 0
		err := filepath.WalkDir(filepath.Join(p.dir, "data"), func(path string, entry fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := entry.Info()
			if u, g := ownerIDs(info); u != uid || g != gid {
				t.Errorf("%v: %s belongs to %d:%d", command, path, u, g)
			}
			files++
			return err
		})
		if err != nil || files < 5 {
			t.Errorf("%v: %d files, %v", command, files, err)
		}
	}
}

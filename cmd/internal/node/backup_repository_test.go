package node

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/backup"
)

func (l *lab) backupsCurrent() bool {
	results, err := l.backups().Checks()[0].Run(l.t.Context())
	return err == nil && len(results) == 1 && !results[0].Status.Bad()
}

func (l *lab) awaitBackupAlarm(name string) {
	l.t.Helper()
	l.await(name+" is not raised", func() bool { return strings.Contains(fmt.Sprint(l.backups().Alarms()), name) })
}

// newRepositoryLab returns a node that archives to a directory, and its first backup.
func newRepositoryLab(t *testing.T) (l *lab, store backupstore.Directory, base string) {
	store.Path = filepath.Join(t.TempDir(), "mount")
	l = newLab(t, "local")
	l.set("backup.folder", store.Path)
	l.scheduleBackups(labPassphrase)
	base, _ = l.archived(store, "")
	l.await("the health check fails", l.backupsCurrent)
	return l, store, base
}

func TestFailedBackupOutlastsRestart(t *testing.T) { nodetest.Run(t, testFailedBackupOutlastsRestart) }

func testFailedBackupOutlastsRestart(t *testing.T) {
	l := newLab(t, "local")
	l.backupFault.Store(&errBackupFault)
	l.check(l.backups().WriteNow(labPassphrase))
	l.awaitBackupAlarm("backup-failed")

	l.Kill()
	l.restart(l.o.Config)
	l.awaitBackupAlarm("backup-failed")

	l.backupFault.Store(nil)
	l.storeBackup()
	l.Kill()
	l.restart(l.o.Config)
	if alarms := l.backups().Alarms(); len(alarms) > 0 {
		t.Errorf("after a complete backup and a restart: %v", alarms)
	}
}

func TestMissingRepository(t *testing.T) { nodetest.Run(t, testMissingRepository) }

func testMissingRepository(t *testing.T) {
	l, store, base := newRepositoryLab(t)
	l.Kill()
	l.check(os.Rename(store.Path, store.Path+".away"))
	l.restart(l.o.Config)
	l.set("backup.folder", store.Path+"/")
	l.awaitBackupAlarm("backup-repository-missing")
	time.Sleep(15 * time.Second)
	if folder := l.backups().Folders(t.Context())[0]; l.backupsCurrent() || !folder.Missing || len(namesIn(t, store)) > 0 {
		t.Fatalf("without the mount: %+v, %v", folder, namesIn(t, store))
	}
	l.check(os.Rename(store.Path+".away", store.Path))
	if again, _ := l.archived(store, ""); again != base {
		t.Errorf("the log continues %s, want %s", again, base)
	}
	recovered := func() bool { return l.backupsCurrent() && len(l.backups().Alarms()) == 0 }
	l.await("the mount does not end the alarm", recovered)

	l.Kill()
	l.check(os.RemoveAll(filepath.Join(store.Path, backupstore.LogDir)))
	l.restart(l.o.Config)
	l.awaitBackupAlarm("backup-log-gap")
	base, _ = l.archived(store, base)

	l.check(os.Rename(store.Path, store.Path+".lost"))
	l.awaitBackupAlarm("backup-repository-missing")
	l.admin("POST", "/operations/backup.init", "{}")
	l.archived(store, base)
	l.await("the new repository is not current", l.backupsCurrent)
	l.elsewhere()
}

func TestBackupExpiry(t *testing.T) { nodetest.Run(t, testBackupExpiry) }

func testBackupExpiry(t *testing.T) {
	l, store, first := newRepositoryLab(t)
	manual := l.storeBackup()
	l.check(storePassphrase(t.Context(), l.backups(), "another passphrase"))
	l.archived(store, manual)
	time.Sleep(3 * time.Second)
	l.set("backup.retention", "1s")
	exists := func(name string) bool { return !namesIn(t, store)[name].IsZero() }
	if out := l.admin("POST", "/operations/backup.expire", `{"dry_run":true}`); !strings.Contains(out, first) || strings.Contains(out, manual) || !exists(first) {
		t.Errorf("the dry run: %s", out)
	}
	if out := l.admin("POST", "/operations/backup.expire", "{}"); exists(first) || !exists(manual) {
		t.Errorf("the expiry: %s", out)
	}
	if out := l.admin("POST", "/operations/backup.check", toJSON(map[string]string{"name": manual, "passphrase": labPassphrase})); !strings.Contains(out, `"whole"`) {
		t.Errorf("the manual backup: %s", out)
	}
	if out := l.admin("POST", "/operations/backup.delete", toJSON(map[string]string{"name": manual})); exists(manual) {
		t.Errorf("the deletion: %s", out)
	}
	l.archived(store, manual)
	l.elsewhere()
}

// TestRestoresShareTheRepository restores one backup twice. The second restore also replaces the first.
func TestRestoresShareTheRepository(t *testing.T) { nodetest.Run(t, testRestoresShareTheRepository) }

func testRestoresShareTheRepository(t *testing.T) {
	l, store, base := newRepositoryLab(t)
	id, last := l.backups().Folders(t.Context())[0].Repository, base
	for range 2 {
		l.restore(l.elsewhere(), backup.Input{Path: filepath.Join(store.Path, base)})
		l.check(os.Rename(store.Path, store.Path+".away"))
		l.admin("POST", "/operations/backup.confirm-restore", "{}")
		l.awaitBackupAlarm("backup-repository-missing")
		l.check(os.Rename(store.Path+".away", store.Path))
		last, _ = l.archived(store, last)
	}
	folder := l.backups().Folders(t.Context())[0]
	for _, b := range folder.Backups {
		if b.Foreign || b.Restorable == nil || b.Kind != backupfile.Scheduled {
			t.Errorf("listed %+v", b)
		}
	}
	if latest, err := backupstore.LatestBackup(t.Context(), store, folder.Backups); latest != last || folder.Repository != id || id == "" || len(folder.Backups) != 3 {
		t.Errorf("the latest is %s, %v; want %s in repository %s: %+v", latest, err, last, id, folder)
	}
	l.elsewhere()
}

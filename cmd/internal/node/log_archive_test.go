package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	roles "muster/feature/identity/roles/state"
	"muster/fsm/user"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/internal/testutil/slow"
	"muster/replication/backup"
)

// scheduleBackups starts log archiving. The next daily backup is hours away.
func (l *lab) scheduleBackups(passphrase string) {
	l.set("backup.daily", "")
	l.check(storePassphrase(l.t.Context(), l.backups(), passphrase))
	l.set("backup.log_interval", "2s")
	l.set("backup.daily", time.Now().Add(12*time.Hour).Format("15:04"))
}

// archived waits until the next second is restorable from a full backup later than after, and returns both.
func (l *lab) archived(store backupstore.Store, after string) (base string, until time.Time) {
	now := time.Now()
	l.await("the log is not archived", func() bool {
		all, _ := backupstore.BackupsWithRanges(l.t.Context(), store)
		i := slices.IndexFunc(all, func(b backupfile.File) bool {
			return b.Name > after && b.Restorable != nil && b.Restorable.Until.After(now)
		})
		if i >= 0 {
			base, until = all[i].Name, all[i].Restorable.Until
		}
		return i >= 0
	})
	return base, until
}

// TestPointInTimeRestore: in each kind of store, a restore brings back a deleted user with a file that no full backup
// has, even after retention has run, and lists what it undoes.
func TestPointInTimeRestore(t *testing.T) {
	slow.Test(t)
	inEachStore(t, func(l *lab, store backupstore.Store) {
		t := l.t
		l.scheduleBackups(labPassphrase)
		base, _ := l.archived(store, "")
		file := l.upload("contract.txt", "signed")
		l.token("robot")
		l.seedBot()
		_, until := l.archived(store, "")
		l.commit(roles.RevokeEntry("robot"), user.EraseEntry(labUser.String()))
		l.admin("POST", "/operations/bot.revoke", `{"bot":"ci-bot@x.test"}`)
		l.admin("POST", "/operations/compliance.hold", `{"name":"case","jids":["bob@x.test"]}`)
		l.check(storePassphrase(t.Context(), l.backups(), "another passphrase"))
		l.archived(store, base)
		if list := l.admin("POST", "/operations/backup.list", "{}"); !strings.Contains(list, `"restorable"`) {
			t.Errorf("the list has no range: %s", list)
		}

		conf := l.elsewhere()
		plan, err := backupstore.Policy{Owner: backupstore.Owner{Name: "test", ID: l.Identity().ClusterID}, Keep: 2, Now: time.Now()}.Plan(t.Context(), store)
		l.check(err)
		_, err = plan.Apply(t.Context(), store, backup.PoolOf(l.Identity().ClusterKey), time.Now())
		l.check(err)
		stream, _, err := store.Get(t.Context(), base)
		l.check(err)
		defer stream.Close()
		report := l.restore(conf, backup.Input{Path: base, Stream: stream, Store: store, Replay: backup.ReplayRequired, Until: until})
		if !user.Exists(l.State(), labUser.String()) || !l.serves(file, "signed")() {
			t.Errorf("the user or the file is not restored: %+v", report.UploadReport)
		}
		for _, want := range []string{"robot the API token was revoked", "ci-bot@x.test the bot's token was revoked"} {
			if !strings.Contains(fmt.Sprint(report.Log.Undone), want) {
				t.Errorf("%q is not in %v", want, report.Log.Undone)
			}
		}
		for _, want := range []string{"lea@x.test user.delete", "case bob@x.test compliance.hold"} {
			if !strings.Contains(fmt.Sprint(report.Log.Changes), want) {
				t.Errorf("%q is not in %v", want, report.Log.Changes)
			}
		}
	})
}

// TestLogArchiveFailures: an outage raises an alarm and leaves no gap; damage raises one and starts a full backup.
func TestLogArchiveFailures(t *testing.T) { nodetest.Run(t, testLogArchiveFailures) }

func testLogArchiveFailures(t *testing.T) {
	l := newLab(t, "local")
	store, mount := backupstore.Directory{Path: t.TempDir()}, filepath.Join(t.TempDir(), "mount")
	attach := func(target string) {
		l.check(os.Symlink(target, mount+".new"))
		l.check(os.Rename(mount+".new", mount))
	}
	raised := func(name string) bool { return strings.Contains(fmt.Sprint(l.backups().Alarms()), name) }
	healthy := func() bool {
		results, err := l.backups().Checks()[0].Run(t.Context())
		return err == nil && len(results) == 1 && !results[0].Status.Bad()
	}
	attach(store.Path)
	l.set("backup.folder", mount)
	l.set("backup.verify_interval", "0s")
	l.scheduleBackups(labPassphrase)
	base, _ := l.archived(store, "")
	l.await("the health check fails", healthy)
	l.await("retention does not end", func() bool { return !backupfile.Latest(l.backups().Folders(t.Context()))[0].Partial })

	attach(filepath.Join(store.Path, base)) // not a directory
	l.upload("meanwhile.txt", "served")
	l.await("the outage is not reported", func() bool { return raised("backup-log-behind") && !healthy() })
	if failures := l.backups().Folders(t.Context())[0].Failures; len(failures) == 0 {
		t.Error("the console gets no failure")
	}
	attach(store.Path)
	if again, _ := l.archived(store, ""); again != base || raised("backup-log-gap") {
		t.Errorf("the outage broke the chain: %v", l.backups().Alarms())
	}
	l.await("the alarms stay", func() bool { return !raised("backup-") && healthy() })

	segments, err := filepath.Glob(filepath.Join(store.Path, backupstore.LogDir, "*", "*.seg"))
	l.check(err)
	l.check(os.Truncate(segments[len(segments)-1], 70))
	l.set("backup.verify_interval", "1s")
	l.await("the damage is not reported", func() bool { return raised("backup-damaged") })
	l.archived(store, base)
	l.elsewhere() // stops the node before its directories are removed
}

// TestManualCheckFindsDamage: with or without log archiving, it raises the alarm and starts a full backup.
func TestManualCheckFindsDamage(t *testing.T) { nodetest.Run(t, testManualCheckFindsDamage) }

func testManualCheckFindsDamage(t *testing.T) {
	for _, interval := range []string{"2s", "0s"} {
		l := newLab(t, "local")
		l.set("backup.daily", "")
		l.check(storePassphrase(t.Context(), l.backups(), labPassphrase))
		l.set("backup.verify_interval", "0s")
		l.set("backup.log_interval", interval)
		l.set("backup.daily", time.Now().Add(12*time.Hour).Format("15:04"))
		var all []backupfile.File
		stored := func(n int) func() bool {
			return func() bool {
				all = backupfile.Latest(l.backups().Folders(t.Context()))
				return len(all) >= n && !all[0].Partial
			}
		}
		l.await("no backup is written", stored(1))
		l.check(os.Truncate(filepath.Join(l.o.Config.Data+"-backups", all[0].Name), 0))
		l.check(l.backups().Check(t.Context(), all[0].Node, all[0].Name, ""))
		alarmed := func() bool { return strings.Contains(fmt.Sprint(l.backups().Alarms()), "backup-damaged") }
		l.await("the damage is not reported", alarmed)
		l.await("the backup is not replaced", stored(2))
		conf := l.o.Config
		l.elsewhere()
		l.restart(conf)
		l.await("a restart ends the alarm", alarmed)
		l.elsewhere()
	}
}

package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/internal/testutil/slow"
)

// lossRig is a node with one scheduled backup, which has SSTables.
type lossRig struct {
	*machine
	folder, first string
}

func withLossRig(t *testing.T, test func(*testing.T, lossRig)) {
	nodetest.Run(t, func(t *testing.T) {
		r := lossRig{machine: machines(t, 1, newBackups)[0], folder: t.TempDir()}
		r.Kill()
		r.boot() // the stores flush their write-ahead logs
		r.must(config.SetEntry("backup.folder", r.folder, 0))
		r.must(config.SetEntry("backup.deduplicate", "true", 0))
		r.scheduleBackups("4s", 0)
		awaitBackupHealth(t, "", r.machine)
		r.first = r.find("*.mbk")
		test(t, r)
	})
}

func (r lossRig) find(pattern string) string {
	r.t.Helper()
	found, _ := filepath.Glob(filepath.Join(r.folder, pattern))
	if len(found) == 0 {
		r.t.Fatalf("the repository has no %s", pattern)
	}
	return found[0]
}

func (r lossRig) lose(path string) {
	if err := os.RemoveAll(path); err != nil {
		r.t.Fatal(err)
	}
}

func (r lossRig) command(name string, in map[string]any) {
	r.t.Helper()
	ctx := operation.As(r.t.Context(), operation.Caller{Name: "local:0", Surface: "cli", Role: operation.Administrator})
	if err := r.Router().Executor().Call(ctx, name, in, nil); err != nil {
		r.t.Fatal(err)
	}
}

func (r lossRig) awaitAlarm(text string) {
	r.t.Helper()
	nodetest.Await(r.t, "no alarm has "+text, func() bool { return strings.Contains(fmt.Sprint(r.backups().Alarms()), text) })
}

func TestVanishedBackupIsReported(t *testing.T) {
	withLossRig(t, func(t *testing.T, r lossRig) {
		r.lose(r.first)
		time.Sleep(70 * time.Second)
		r.awaitAlarm("such as " + filepath.Base(r.first))
		r.command("backup.delete", map[string]any{"name": filepath.Base(r.first)})
		awaitBackupHealth(t, "", r.machine)
	})
}

func TestBackupExpiryFindsLostSSTable(t *testing.T) {
	withLossRig(t, func(t *testing.T, r lossRig) {
		time.Sleep(20 * time.Second) // for the first verification
		lost := r.find("muster-files-*/*/*" + backupstore.SSTableSuffix)
		r.lose(lost)
		r.command("backup.expire", nil)
		r.awaitAlarm(filepath.Base(lost))
	})
}

func TestBackupsOutliveTheirCatalog(t *testing.T) {
	withLossRig(t, func(t *testing.T, r lossRig) {
		r.lose(r.find(backupstore.RepositoryDir))
		r.command("backup.init", nil)
		time.Sleep(20 * time.Second)
		r.setBackupPassphrase("it requires a full backup")
		time.Sleep(20 * time.Second)
		r.must(config.SetEntry("backup.retention", "1s", 0))
		r.command("backup.expire", nil)
		r.find(filepath.Base(r.first))
	})
}

func TestBackupRetentionInMinutesDeletesNothing(t *testing.T) {
	slow.Test(t)
	withLossRig(t, func(t *testing.T, r lossRig) {
		r.setBackupPassphrase("it requires a full backup")
		time.Sleep(90 * time.Second)
		r.must(config.SetEntry("backup.retention", "1m", 0))
		r.command("backup.write", nil)
		r.awaitAlarm("m means minutes")
		r.find(filepath.Base(r.first))
	})
}

func TestManualBackupWithoutTheRepository(t *testing.T) {
	withLossRig(t, func(t *testing.T, r lossRig) {
		away := filepath.Join(t.TempDir(), "away")
		if err := os.Rename(r.folder, away); err != nil {
			t.Fatal(err)
		}
		r.command("backup.write", nil)
		time.Sleep(70 * time.Second)
		awaitBackupHealth(t, "backup-repository-missing", r.machine)
		stored := r.backups().Folders(t.Context())[0].Backups
		if alarms := r.backups().Alarms(); len(alarms) != 1 || len(stored) != 1 || stored[0].Needs != "" {
			t.Errorf("alarms %v, backups %+v", alarms, stored)
		}

		r.must(config.ResetEntry("backup.daily", 0))
		time.Sleep(70 * time.Second)
		r.awaitAlarm("backup-repository-missing")

		r.lose(r.folder)
		if err := os.Rename(away, r.folder); err != nil {
			t.Fatal(err)
		}
		nodetest.Await(t, "the alarm stays", func() bool { return len(r.backups().Alarms()) == 0 })
	})
}

func TestBackupVolumeWarnsBeforeItIsFull(t *testing.T) {
	withLossRig(t, func(t *testing.T, r lossRig) {
		r.must(config.ResetEntry("backup.daily", 0))
		time.Sleep(5 * time.Second)
		r.command("backup.write", nil)
		time.Sleep(5 * time.Second)

		manual := backupfile.Latest(r.backups().Folders(t.Context()))[0].Name
		free, _ := backupstore.Directory{Path: r.folder}.Free()
		if err := os.Truncate(filepath.Join(r.folder, manual), free/2); err != nil { // a sparse file
			t.Fatal(err)
		}
		r.awaitAlarm("backup-space")

		r.command("backup.delete", map[string]any{"name": manual})
		if alarms := r.backups().Alarms(); len(alarms) > 0 {
			t.Errorf("the advice does not help: %v", alarms)
		}
	})
}

func TestChangedBitWithoutLogArchiving(t *testing.T) {
	withLossRig(t, func(t *testing.T, r lossRig) {
		r.must(config.SetEntry("backup.log_interval", "0s", 0))
		time.Sleep(5 * time.Second)
		r.command("backup.write", map[string]any{"passphrase": "not the stored one"})
		time.Sleep(10 * time.Second)
		awaitBackupHealth(t, "", r.machine)

		name := backupfile.Latest(r.backups().Folders(t.Context()))[0].Name
		file := filepath.Join(r.folder, name)
		flip := func() {
			info, _ := os.Stat(file)
			content, _ := os.ReadFile(file)
			content[len(content)/2] ^= 1
			if err := errors.Join(os.WriteFile(file, content, 0o600), os.Chtimes(file, time.Time{}, info.ModTime())); err != nil {
				t.Fatal(err)
			}
		}
		flip()
		r.command("backup.write", nil)
		r.awaitAlarm(name + " is missing or damaged")

		flip()
		r.command("backup.check", map[string]any{"name": name, "passphrase": "not the stored one"})
		awaitBackupHealth(t, "", r.machine)
	})
}

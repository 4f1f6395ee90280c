package backups

import (
	"context"
	"os"
	"slices"
	"syscall"
	"time"

	"muster/feature/operations/backups/state"
	"muster/feature/operations/checklist"
	"muster/fsm/user"
	"muster/internal/storage/backupfile"
	"muster/monitor/health"
)

var ruleOffDisk = health.Declare(health.Condition{
	Name: "backup-off-disk", Group: health.Data, Severity: health.Warning, Page: "backups",
	Passed: "A recent backup is stored outside the data disk",
	Title:  "No recent backup is stored outside the data disk",
	Effect: "All users, messages and files would be lost with the nodes' disks.",
	Remedy: "Set backup.folder to a remote mount, or backup.destination, and run muster secret set backup-passphrase. " +
		"If you back up in another way, run muster checklist dismiss backups.",
})

// checkOffDisk fails for a cluster that has users and no recent backup that would survive the loss of its data disks.
func (f *Feature) checkOffDisk(ctx context.Context) ([]health.Result, error) {
	if f.host == nil || f.guarded() || checklist.IsDismissed(f.r.State(), "backups") || !f.hasUsers() {
		return nil, nil
	}
	return []health.Result{ruleOffDisk.Result(f.hasBackupOffDisk(f.Folders(ctx)))}, nil
}

// hasUsers ignores administrators, because setup creates one.
func (f *Feature) hasUsers() (found bool) {
	user.Scan(f.r.State(), "", "", func(u user.User) bool {
		found = !u.Admin
		return !found
	})
	return found
}

func (f *Feature) hasBackupOffDisk(folders []backupfile.Folder) bool {
	interval := time.Duration(f.r.Live().Int(state.FullDays)) * 24 * time.Hour
	oldest := time.Now().Add(-max(lastUseTime, interval+fullBackupTime))
	usable := func(b backupfile.File) bool {
		damaged := b.Check != nil && b.Check.Result == backupfile.Damaged
		return !b.Partial && !b.Handed && !b.Foreign && !damaged && b.Written.After(oldest)
	}

	return slices.ContainsFunc(folders, func(one backupfile.Folder) bool {
		return one.OffDataDisk && slices.ContainsFunc(one.Backups, usable)
	})
}

// offDataDisk reports whether this node's backup directory exists, on another file system than its data directory.
func (f *Feature) offDataDisk() bool {
	backups, backupsKnown := deviceOf(f.folder())
	data, dataKnown := deviceOf(f.dataDir)
	return backupsKnown && dataKnown && backups != data
}

func deviceOf(path string) (device uint64, known bool) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, false
	}
	stat, known := info.Sys().(*syscall.Stat_t)
	if !known {
		return 0, false
	}
	return uint64(stat.Dev), true
}

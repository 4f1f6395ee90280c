package backups

import (
	"context"
	"os"
	"time"

	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/monitor/health"
)

// The packaged systemd timer runs outside the node, and may fail before it reaches it. The node looks for its results.

const (
	timerLink = "/etc/systemd/system/timers.target.wants/muster-backup.timer" // exists while the timer is enabled
	timerTime = 24*time.Hour + fullBackupTime                                 // after which its next backup is overdue
)

// checkTimer raises backup-stale while the packaged timer is enabled and its backups have stopped.
func (f *Feature) checkTimer(ctx context.Context) {
	dir := backupstore.Directory{Path: f.host.Folder()}
	since, overdue := timerOverdue(ctx, timerLink, dir, backupfile.Tag(f.owner().ID), time.Now())

	f.mu.Lock()
	defer f.mu.Unlock()
	var alarms []health.Alarm
	if overdue {
		alarms = continued(f.timer, alarmStale, reasonTimer.Text(dir.Path, since.UTC().Format(time.RFC3339)))
	}
	f.timer = alarms
}

// timerOverdue returns when the timer was enabled or wrote an owner's latest backup, and whether the next is overdue.
func timerOverdue(ctx context.Context, link string, dir backupstore.Directory, owner string, now time.Time) (since time.Time, overdue bool) {
	enabled, err := os.Lstat(link)
	if err != nil {
		return since, false
	}

	since = enabled.ModTime()
	files, _ := backupstore.Backups(ctx, dir) // an unreadable directory shows no backup
	for _, b := range files {
		if b.Owner == owner && b.Written.After(since) {
			since = b.Written
		}
	}
	return since, now.Sub(since) > timerTime
}

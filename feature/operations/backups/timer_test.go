package backups

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
)

func TestTimerOverdue(t *testing.T) {
	const id = "35728934c154d9205f388bf29154c32a"
	dir, link := backupstore.Directory{Path: t.TempDir()}, filepath.Join(t.TempDir(), "muster-backup.timer")
	inDays := func(n int) time.Time { return time.Now().Add(time.Duration(n) * 24 * time.Hour) }
	want := func(when string, day int, want bool) {
		t.Helper()
		if _, overdue := timerOverdue(t.Context(), link, dir, backupfile.Tag(id), inDays(day)); overdue != want {
			t.Errorf("%s: overdue is %t", when, overdue)
		}
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	want("without the timer", 9, false)
	check(os.Symlink("/lib/systemd/system/muster-backup.timer", link))
	want("before its first night", 1, false)
	want("after a failed first night", 2, true)

	path := filepath.Join(dir.Path, backupfile.TaggedName("acme", id, inDays(2)))
	check(os.WriteFile(path, nil, 0o600))
	check(os.Chtimes(path, inDays(2), inDays(2)))
	want("a day after a backup", 3, false)
	want("after a failed night", 4, true)
}

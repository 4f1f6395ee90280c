package backups

import (
	"testing"
	"time"

	"muster/internal/storage/backupfile"
)

func TestScheduledVerificationCoversOnlyItsPassphrase(t *testing.T) {
	b := backupfile.File{Taken: time.Unix(100, 0), Restorable: &backupfile.Range{}, Passphrase: 1}
	for fingerprint, want := range map[uint32]bool{1: true, 2: false} {
		if got := coveredBySchedule(b, b.Taken.Add(time.Hour), fingerprint); got != want {
			t.Errorf("fingerprint %d: covered = %v, want %v", fingerprint, got, want)
		}
	}
}

package backups

import (
	"encoding/json"
	"errors"
	"io/fs"

	"muster/internal/storage/backupfile"
	"muster/internal/storage/smallfile"
	"muster/monitor/health"
)

// Files in the data directory that hold the causes of alarms, so that a restart does not end them.
const (
	damageFile  = "damaged-backups.json" // Feature.damaged
	failureFile = "failed-backup.json"   // Feature.failed
)

// failure is a backup that was not written.
type failure struct {
	Alarm health.Alarm    `json:"alarm"`
	Kind  backupfile.Kind `json:"kind"`
}

// setFailure records how this node's latest backup ended; nil: it was written. It requires f.mu.
func (f *Feature) setFailure(failed *failure) {
	if failed != f.failed {
		f.failed = failed
		f.remember(failureFile, failed)
	}
}

// recall reads a value that remember has stored, if there is one.
func (f *Feature) recall(name string, into any) {
	if f.files == nil {
		return
	}
	if err := smallfile.ReadJSON(f.files, f.files.PathJoin(f.dataDir, name), into); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.r.Logger().Warn("backup_alarm_not_loaded", "file", name, "error", err)
	}
}

// remember requires f.mu.
func (f *Feature) remember(name string, value any) {
	if f.files == nil {
		return
	}
	text, _ := json.Marshal(value) // plain data
	if err := smallfile.WriteDurable(f.files, f.files.PathJoin(f.dataDir, name), text); err != nil {
		f.r.Logger().Warn("backup_alarm_not_saved", "file", name, "error", err)
	}
}

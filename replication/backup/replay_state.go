package backup

import (
	"fmt"
	"log/slog"
	"os"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/process/panics"
	"muster/store"
)

// replayOptions sizes the state store's cache and buffers for applying days of archived records in one run.
var replayOptions = store.Options{CacheBytes: 32 << 20, MemTable: 16 << 20, WriteBuffer: 512 << 10}

// replayState is one log's state machine, unpacked from a backup, to which archived records are applied. Its files are
// moved to a working directory for that. The save method writes the result to the original directory.
type replayState struct {
	dir, work string
	db        *store.DB
	machine   *fsm.Machine
	manifest  *State
	saved     bool
}

// openReplayState opens the unpacked state machine in dir, and checks its index and table digests against the backup's
// manifest. The caller must close a non-nil result even after an error.
func openReplayState(dir string, open OpenMachine, manifest *State) (s *replayState, err error) {
	s = &replayState{dir: dir, work: dir + "-replay", manifest: manifest}
	if err := os.Rename(dir, s.work); err != nil {
		return nil, err
	}
	if s.db, err = store.Open(s.work, replayOptions); err != nil {
		return nil, err
	}
	if s.machine, err = open(s.db); err != nil {
		return s, err
	}
	index, tables, err := s.machine.Digests()
	if err == nil && (index != manifest.Index || !sameTables(manifest.Tables, tables)) {
		err = errMismatch
	}
	return s, err
}

func (s *replayState) apply(index uint64, record []byte) (results []fsm.Result, err error) {
	defer panics.Recover(slog.Default(), "backup_replay_panicked", func(p error) { err = p }) // the machine panics when its store fails
	if len(record) == 0 {
		s.machine.Skip(index)
	} else {
		results = s.machine.Apply(index, record)
	}
	if cause := s.machine.Halted(); cause != nil {
		return nil, &fault.Error{Code: fault.NotSupported, Op: "backup.replay", Err: cause,
			Text: fmt.Sprintf("this release cannot apply record %d of the archived log; use the release that wrote it, or a newer one", index)}
	}
	return results, nil
}

// save writes the current state to s.dir as the result of the replay, and updates the manifest. Only the first call has
// an effect.
func (s *replayState) save() (err error) {
	if s.saved {
		return nil
	}
	s.saved = true
	if s.manifest.Index, s.manifest.Tables, err = s.machine.Digests(); err != nil {
		return err
	}
	return s.db.Checkpoint(s.dir)
}

func (s *replayState) close() {
	_ = s.db.Close()
	_ = os.RemoveAll(s.work)
}

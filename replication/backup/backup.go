// Package backup writes the state of a cluster's control log and message log to one encrypted file, verifies such
// files, and restores a new cluster from one. It also archives both logs continuously, and replays them onto a backup.
//
// Callers: the operator's commands in cmd, through the admin interface.
//
// Invariants:
//   - For each log, a backup holds one consistent checkpoint with its index and table digests. The state machines keep
//     running, and the two checkpoints are milliseconds apart.
//   - Nothing is readable without the passphrase.
//   - A modified or truncated file, or a wrong passphrase, is rejected before anything is changed.
//   - A deduplicated backup gets its file only after its SSTables are in the pool.
//   - A backup reads every object of the pool that it reuses.
//   - A failure to read from a store is never reported as damage.
//   - Files of any size are streamed in chunks.
//   - A restored cluster has a new ID and CA but the same cluster key, from which credentials derive. Its logs continue
//     above the backup's indexes, so revisions and IDs cached by clients stay valid.
package backup

import (
	"context"
	"time"

	"muster/fsm"
	"muster/log"
)

// OpenMachine creates a log's state machine, with all modules, on a store.
type OpenMachine func(fsm.Store) (*fsm.Machine, error)

// Machines holds the state machine constructors and hooks needed to interpret a backup.
type Machines struct {
	Control, Message OpenMachine
	// Cleanup returns the first records of a restored message log. They delete state that was tied to the old cluster's
	// nodes and connections.
	Cleanup func(message fsm.Reader) [][]*log.Entry
	// Adopt returns the entries to append after the cluster.init entry of a restored control log. The control argument
	// reads the backed-up state. Adopt may add items to r.NotRestored.
	Adopt func(control fsm.Reader, r *Report) []*log.Entry
	// Reads reports whether an audited operation is known to change nothing, so that a restore cannot undo it. It may be nil.
	Reads func(operation string) bool
	// Counted lists the tables whose row counts Verify and Restore report, with a display name for each.
	Counted []Counted
	// Uploads gives access to the list and location of the users' uploaded files.
	Uploads Uploads
}

// Counted names a table whose row count is reported.
type Counted struct {
	Name  string // display name, such as "users"
	Table fsm.AnyTable
}

// Count is the row count of a Counted table.
type Count struct {
	Name  string `json:"name"`
	Count uint64 `json:"count"`
}

// Report is the result of verifying or restoring a backup.
type Report struct {
	Manifest
	Counts []Count `json:"counts"`

	UploadReport UploadReport `json:"uploaded_files"`
	NotRestored  []string     `json:"not_restored,omitempty"` // items that could not be restored, one line each

	Needs string `json:"needs,omitempty"` // the directory of shared files without which the file does not restore; "": none

	Log *LogReport `json:"log,omitempty"` // nil: no archived log was replayed
}

// Moment returns the point in time that the verified or restored data represents, after any replay of the archived log.
func (r *Report) Moment() time.Time {
	if r.Log != nil {
		return r.Log.Until
	}
	return r.Created
}

// Progress is called with the processed and total bytes. It may be nil.
type Progress func(done, total int64)

// meter counts bytes for progress reports, and fails once its context is canceled.
type meter struct {
	ctx         context.Context
	done, total int64
	progress    Progress
}

// Write implements io.Writer.
func (m *meter) Write(p []byte) (int, error) { return len(p), m.advance(int64(len(p))) }

func (m *meter) advance(n int64) error {
	if err := m.ctx.Err(); err != nil {
		return err
	}
	if m.done += n; m.progress != nil && n > 0 {
		m.progress(m.done, m.total)
	}
	return nil
}

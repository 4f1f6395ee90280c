package backup

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/replication"
	"muster/replication/pki"
)

const (
	// restoreLock, in the control log's directory, is locked by the running restore. If it exists, the log directories
	// hold nothing but an unfinished restore.
	restoreLock = "restore.lock"
	// downloadDir, in each log's directory, holds the SSTables that restores have downloaded, named by pool ID.
	downloadDir = "downloaded"
)

// workspace is the data directory during a restore. Its downloads outlive an interruption, even by a crash.
// A nil workspace retains nothing.
type workspace struct {
	logs    [2]string // directories
	lock    io.Closer
	resumed bool // an earlier restore was interrupted here
}

// openWorkspace takes an empty data directory, or that of an interrupted restore. The caller closes its lock.
func openWorkspace(data string) (*workspace, error) {
	w := &workspace{logs: [2]string{replication.LogDir(data, replication.ControlLog), replication.LogDir(data, replication.MessageLog)}}
	_, err := os.Stat(w.lockFile())
	if w.resumed = err == nil && !pki.Exists(data); !w.resumed {
		if err := replication.CreateDataDir(data); err != nil {
			return nil, err
		}
	}
	if w.lock, err = vfs.Default.Lock(w.lockFile()); err != nil {
		return nil, &fault.Error{Code: fault.Conflict, Op: "backup.restore", Subject: data, Err: err,
			Text: "cannot lock " + w.lockFile() + "; wait for any other restore into this data directory to end"}
	}
	if err := w.reset(); err != nil {
		w.lock.Close()
		return nil, readFault(data, err)
	}
	return w, nil
}

func (w *workspace) lockFile() string { return filepath.Join(w.logs[controlLog], restoreLock) }

// reset deletes all that a restore has written to the log directories, except its downloads.
func (w *workspace) reset() (err error) {
	for _, dir := range w.logs {
		err = errors.Join(err, os.MkdirAll(filepath.Join(dir, downloadDir), 0o700),
			deleteExcept(dir, func(name string) bool { return name == restoreLock || name == downloadDir }))
	}
	return err
}

func deleteExcept(dir string, keep func(name string) bool) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !keep(e.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

// downloadPath is next to the SSTable's checkpoint, and therefore on the same file system.
func (t sstable) downloadPath() string {
	return filepath.Join(filepath.Dir(filepath.Dir(t.path)), downloadDir, t.id)
}

// retain deletes the downloads of other backups, and returns the size of the rest.
func (w *workspace) retain(wanted []sstable) (bytes int64, err error) {
	if w == nil {
		return 0, nil
	}
	present := map[string]bool{}
	for _, t := range wanted {
		if info, err := os.Stat(t.downloadPath()); err == nil {
			present[t.id], bytes = true, bytes+info.Size()
		}
	}
	for _, dir := range w.logs {
		err = errors.Join(err, deleteExcept(filepath.Join(dir, downloadDir), func(id string) bool { return present[id] }))
	}
	return bytes, err
}

// provide creates t.path from an intact earlier download, or else with fetch.
func (w *workspace) provide(clusterKey pki.Secret, t sstable, fetch func(path string) error) error {
	if w == nil {
		return fetch(t.path)
	}
	kept := t.downloadPath()
	if id, err := copySSTable(io.Discard, clusterKey, kept, t.size); err == nil && id == t.id {
		return vfs.LinkOrCopy(vfs.Default, kept, t.path)
	}
	_ = os.Remove(kept)
	if err := fetch(t.path); err != nil {
		return err
	}
	_ = os.Link(t.path, kept) // without hard links, an interrupted restore starts over
	return nil
}

func (w *workspace) hasDownloads() bool {
	return slices.ContainsFunc(w.logs[:], func(dir string) bool {
		entries, _ := os.ReadDir(filepath.Join(dir, downloadDir))
		return len(entries) > 0
	})
}

// finish leaves only the restored logs.
func (w *workspace) finish() error {
	for _, dir := range w.logs {
		if err := os.RemoveAll(filepath.Join(dir, downloadDir)); err != nil {
			return err
		}
	}
	return os.Remove(w.lockFile())
}

// abort cleans up after a failure and returns its error. A rejected backup leaves nothing, but a mistake in a later
// attempt, such as a wrong passphrase, does not cost the downloads of the first.
func (w *workspace) abort(cause error, files *sink) error {
	if w.hasDownloads() && (w.resumed || Classify(cause) == backupfile.Unchecked) {
		_ = w.reset() // the next attempt repeats it
		return &fault.Error{Code: fault.CodeOf(cause), Op: "backup.restore", Err: cause,
			Text: fault.Explain(cause) + ". The data directory retains what was downloaded: run muster restore again to resume, or empty it"}
	}
	files.discard()
	for _, dir := range slices.Backward(w.logs[:]) { // the lock file goes last
		_ = os.RemoveAll(dir)
	}
	return cause
}

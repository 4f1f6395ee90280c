package replication

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/fault"
	"muster/internal/storage/smallfile"
	"muster/replication/pki"
)

// Resync records why a node's log must be discarded and copied again, and which peers can supply it.
type Resync struct {
	Log    string     `json:"log"`
	Reason string     `json:"reason"`
	At     time.Time  `json:"at"`
	Peers  []pki.Peer `json:"peers"`
}

// Marker files in the log directory that track a pending resync.
const (
	resyncFile      = "anew.json" // marker: the next start moves everything else out of the directory
	resyncBegunFile = "anew.begun"
)

// truncationGuard is a log store that refuses to truncate committed records. Normally a leader overwrites only a
// follower's uncommitted records. If it tries to overwrite committed ones, the logs have diverged, because this node or
// other nodes were rolled back.
type truncationGuard struct {
	*guardedLog
	g *Group
}

// DeleteRange implements raft.LogStore.
func (k truncationGuard) DeleteRange(lo, hi uint64) error {
	last, err := k.LastIndex()
	had := min(max(k.g.cfg.Machine.Applied(), k.g.watermarks.get(k.g.cfg.NodeID).Index), last)
	if err == nil && last > 0 && hi >= last && lo <= had {
		reason := fmt.Sprintf("committed entries %d to %d of this node are lost, because other nodes were rolled back to older copies of their data", lo, had)
		go k.g.beginResync(reason, nil)
		return fault.New(fault.Conflict, "replication.log", "", reason)
	}
	return k.guardedLog.DeleteRange(lo, hi)
}

// beginResync marks the log for resync and restarts the node.
func (g *Group) beginResync(reason string, peers []pki.Peer) {
	if !g.exited.CompareAndSwap(false, true) {
		return
	}
	if len(peers) == 0 && g.cfg.Peers != nil {
		peers = g.cfg.Peers()
	}
	if err := MarkForResync(g.cfg.FS, g.cfg.Dir, Resync{Log: g.cfg.Name, Reason: reason, At: time.Now(), Peers: peers}); err != nil {
		g.problems.set("anew", reason+"; it cannot be emptied: "+err.Error())
		return
	}
	g.cfg.Logger.Error("log_begins_anew", "log", g.cfg.Name, "reason", reason)
	g.restart(reason)
}

// restart re-executes the process, or exits if that is not possible.
func (g *Group) restart(reason string) {
	if g.cfg.Restart != nil {
		g.cfg.Restart(reason)
		return
	}
	if exe, err := os.Executable(); err == nil && g.ownsProcess {
		_ = syscall.Exec(exe, os.Args, os.Environ()) // returns only if that failed
	}
	g.cfg.Exit(RestartStatus, reason)
}

// MarkForResync writes a marker that makes the node's next start empty the log directory dir.
func MarkForResync(fs vfs.FS, dir string, a Resync) error {
	text, err := json.Marshal(a)
	if err == nil {
		err = smallfile.WriteDurable(fs, fs.PathJoin(dir, resyncFile), text)
	}
	return fault.Wrap(err, fault.Internal, "replication.anew", dir)
}

// asideSuffix is appended to a log directory's name to get the directory for its discarded contents. They may be the
// only copy of committed records, so deleting them is left to an administrator.
const asideSuffix = ".replaced"

// setAside moves everything but the resync marker out of a log directory. It deletes the contents set aside by any
// previous resync.
func setAside(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil || len(names) <= 1 {
		return err // only the marker is left: an earlier attempt finished the move
	}
	aside := dir + asideSuffix
	if _, err := fs.Stat(fs.PathJoin(dir, resyncBegunFile)); err != nil { // first attempt, not a resumption after a crash
		if err := errors.Join(fs.RemoveAll(aside), smallfile.WriteDurable(fs, fs.PathJoin(dir, resyncBegunFile), nil)); err != nil {
			return err
		}
	}
	if err := fs.MkdirAll(aside, 0o700); err != nil {
		return err
	}
	if names, err = fs.List(dir); err != nil { // writing the marker consumes the temporary file of an interrupted attempt
		return err
	}
	for _, name := range names {
		if name == resyncFile || name == resyncBegunFile {
			continue
		}
		if err := fs.Rename(fs.PathJoin(dir, name), fs.PathJoin(aside, name)); err != nil {
			return err
		}
	}
	if err := errors.Join(smallfile.SyncDir(fs, aside), smallfile.SyncDir(fs, fs.PathDir(aside)), smallfile.SyncDir(fs, dir)); err != nil {
		return err
	}
	return fs.Remove(fs.PathJoin(dir, resyncBegunFile))
}

// PrepareResync empties a log directory if it is marked for resync. Call it before opening anything in the directory.
// The returned function removes the marker; until it is called, every start repeats this step.
func PrepareResync(fs vfs.FS, dir string) (a *Resync, done func() error, err error) {
	path := fs.PathJoin(dir, resyncFile)
	f, err := fs.Open(path)
	if err != nil {
		return nil, nil, nil // no resync is pending, or the log directory does not exist yet
	}
	text, err := io.ReadAll(io.LimitReader(f, maxJoin))
	_ = f.Close()
	a = &Resync{}
	if err == nil {
		err = json.Unmarshal(text, a)
	}
	if err == nil {
		err = setAside(fs, dir)
	}
	if err != nil {
		return nil, nil, fault.Wrap(err, fault.Internal, "replication.anew", dir)
	}
	return a, func() error { return fault.Wrap(fs.Remove(path), fault.Internal, "replication.anew", dir) }, nil
}

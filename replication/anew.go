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
	"muster/replication/pki"
)

// Anew says why a node's log was emptied, and whom the node can ask for it.
type Anew struct {
	Log    string     `json:"log"`
	Reason string     `json:"reason"`
	At     time.Time  `json:"at"`
	Peers  []pki.Peer `json:"peers"`
}

// Files in the log's folder.
const (
	anewFile   = "anew.json" // all else in the folder goes at the next start
	markedFile = "anew.begun"
)

// keptLog refuses to cut what was committed here. Raft cuts a follower's tail only
// where it was never committed. A leader that wants more cut leads a log that is
// not this one's continuation: nodes were put back to older copies, or this one was.
type keptLog struct {
	*guardedLog
	g *Group
}

// DeleteRange implements raft.LogStore.
func (k keptLog) DeleteRange(lo, hi uint64) error {
	last, err := k.LastIndex()
	had := min(max(k.g.cfg.Machine.Applied(), k.g.marks.get(k.g.cfg.NodeID).Index), last)
	if err == nil && last > 0 && hi >= last && lo <= had {
		reason := fmt.Sprintf("the cluster goes on without what this node had as confirmed from record %d on, up to %d: other nodes were put back to older copies of their data", lo, had)
		go k.g.beginAnew(reason, nil)
		return fault.New(fault.Conflict, "replication.log", "", reason)
	}
	return k.guardedLog.DeleteRange(lo, hi)
}

// beginAnew marks the log to be emptied and has the node start again.
func (g *Group) beginAnew(reason string, peers []pki.Peer) {
	if !g.exited.CompareAndSwap(false, true) {
		return
	}
	if len(peers) == 0 && g.cfg.Peers != nil {
		peers = g.cfg.Peers()
	}
	if err := MarkAnew(g.cfg.FS, g.cfg.Dir, Anew{Log: g.cfg.Name, Reason: reason, At: time.Now(), Peers: peers}); err != nil {
		g.trouble.set("anew", reason+"; it cannot be emptied: "+err.Error())
		return
	}
	g.cfg.Logger.Error("log_begins_anew", "log", g.cfg.Name, "reason", reason)
	if g.cfg.Anew != nil {
		g.cfg.Anew(reason)
		return
	}
	g.restart(reason)
}

// restart replaces the process by a new one, or ends it.
func (g *Group) restart(reason string) {
	if exe, err := os.Executable(); err == nil && g.alone {
		_ = syscall.Exec(exe, os.Args, os.Environ()) // returns only if that failed
	}
	g.cfg.Exit(reason)
}

// MarkAnew has the next start of a node empty a log's folder, dir.
func MarkAnew(fs vfs.FS, dir string, a Anew) error {
	text, err := json.Marshal(a)
	if err == nil {
		err = writeWhole(fs, fs.PathJoin(dir, anewFile), text)
	}
	if err == nil {
		err = syncDir(fs, dir)
	}
	return fault.Wrap(err, fault.Internal, "replication.anew", dir)
}

// asideSuffix names the folder beside a log's where its former contents stay.
// They may be the only copy of what was confirmed: an administrator deletes them.
const asideSuffix = ".replaced"

// setAside moves what is in a log's folder, but the mark, out of the way; what was moved there before goes.
func setAside(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil || len(names) <= 1 {
		return err // only the mark: an earlier attempt came so far
	}
	aside := dir + asideSuffix
	if _, err := fs.Stat(fs.PathJoin(dir, markedFile)); err != nil { // begins now, and does not go on after a crash
		if err := errors.Join(fs.RemoveAll(aside), writeWhole(fs, fs.PathJoin(dir, markedFile), nil)); err != nil {
			return err
		}
	}
	if err := fs.MkdirAll(aside, 0o700); err != nil {
		return err
	}
	for _, name := range names {
		if name == anewFile || name == markedFile {
			continue
		}
		if err := fs.Rename(fs.PathJoin(dir, name), fs.PathJoin(aside, name)); err != nil {
			return err
		}
	}
	return fs.Remove(fs.PathJoin(dir, markedFile))
}

// ClearMarked empties a log's folder if it is marked for that, before anything in
// it is opened. done removes the mark; until then the next start does the same again.
func ClearMarked(fs vfs.FS, dir string) (a *Anew, done func() error, err error) {
	path := fs.PathJoin(dir, anewFile)
	f, err := fs.Open(path)
	if err != nil {
		return nil, nil, nil // not marked, or there is no log yet
	}
	text, err := io.ReadAll(io.LimitReader(f, maxJoin))
	_ = f.Close()
	a = &Anew{}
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

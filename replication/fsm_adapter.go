package replication

import (
	"bytes"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// adapter implements raft.FSM for the group's state machine.
type adapter struct{ g *Group }

var _ raft.BatchingFSM = adapter{}

// emptyRecord holds no entries. A new leader appends one so that its applied index reaches the end of the log. All
// nodes sample their digests at each empty record.
var emptyRecord = func() []byte {
	b, err := log.Encode(nil)
	if err != nil {
		panic(err)
	}
	return b
}()

// applied is the outcome of one record, returned through Raft's future.
type applied struct {
	index         uint64
	results       []fsm.Result
	err           error
	maybeAccepted bool // true if, despite the error, a leader may have accepted the record and may commit it
}

// Apply implements raft.FSM.
func (a adapter) Apply(l *raft.Log) any { return a.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (a adapter) ApplyBatch(logs []*raft.Log) []any {
	a.g.trans.announceCommit()
	out := make([]any, len(logs))
	done := a.g.watch.start("the state", a.g.cfg.Machine.Writes)
	for i, l := range logs {
		out[i] = a.g.applyLog(l)
	}
	done()
	a.g.progress.advance(a.g.cfg.Machine.Applied())
	return out
}

func (g *Group) applyLog(l *raft.Log) (out applied) {
	out.index = l.Index
	defer func() {
		if p := recover(); p != nil { // the machine panics when its store fails
			out.err = fault.New(fault.Internal, "replication.apply", fmt.Sprint(l.Index), "the node's state cannot be written to its local database; check its disk and log")
			g.exit(fmt.Sprintf("applying record %d: %v", l.Index, p))
		}
	}()
	if g.cfg.observer != nil {
		g.cfg.observer.applying(l)
	}
	m := g.cfg.Machine
	if l.Type == raft.LogCommand {
		out.results = m.Apply(l.Index, l.Data)
	} else {
		m.Skip(l.Index)
	}
	if err := m.Halted(); err != nil {
		out.err = &fault.Error{Code: fault.Unavailable, Op: "replication.apply", Text: "this node has stopped applying its Raft log: " + haltText(err), Err: err}
		g.problems.set("halt", haltText(err))
	} else if l.Type == raft.LogCommand && bytes.Equal(l.Data, emptyRecord) {
		g.digests.record(m)
	}
	return out
}

// haltText returns why a state machine halted, using the wrapped error's text if err has none.
func haltText(err error) string {
	if f, ok := err.(*fault.Error); ok && f.Text == "" && f.Err != nil {
		return "record " + f.Subject + ": " + fault.Public(f.Err)
	}
	return fault.Public(err)
}

// Snapshot implements raft.FSM with a hard-link checkpoint. A snapshot fails if the state machine has halted or the
// store cannot be made durable, because Raft would then compact records that are still needed.
func (a adapter) Snapshot() (raft.FSMSnapshot, error) {
	g := a.g
	if err := g.cfg.Machine.Halted(); err != nil {
		return nil, err
	}
	fs := g.cfg.FS
	dir := fs.PathJoin(g.cfg.Dir, "checkpoint")
	if err := fs.RemoveAll(dir); err != nil {
		return nil, err
	}
	if err := g.cfg.Store.Checkpoint(dir); err != nil {
		return nil, err
	}
	return &checkpoint{g: g, dir: dir, index: g.cfg.Machine.Applied()}, nil
}

// checkpoint is a snapshot that has been taken but not yet persisted.
type checkpoint struct {
	g     *Group
	dir   string
	index uint64
	meta  *snapMeta // set by Persist
}

// Persist implements raft.FSMSnapshot. It moves the checkpoint directory into the snapshot instead of copying data.
func (c *checkpoint) Persist(sink raft.SnapshotSink) error {
	if err := c.g.cfg.Store.Flush(); err != nil {
		return err
	}
	own := sink.(*snapSink)
	if newest := own.store.covered(); own.meta.Index < newest {
		return fmt.Errorf("a snapshot at index %d was installed in the meantime", newest) // the Raft library would revert to this older snapshot
	}
	c.meta = own.meta
	return own.adopt(c.dir, c.index)
}

// Release implements raft.FSMSnapshot. If the snapshot was stored, the log is compacted.
func (c *checkpoint) Release() {
	g := c.g
	_ = g.cfg.FS.RemoveAll(c.dir)
	if c.meta != nil && c.meta == g.snaps.latest() {
		<-g.trans.running
		g.compactOrWarn(c.meta.Index)
	}
}

// Restore implements raft.FSM. It reads only the stream's header, which identifies a snapshot on the local disk, and
// uses that snapshot's files directly to avoid another copy.
func (a adapter) Restore(rc io.ReadCloser) error {
	id, err := readSnapRef(rc)
	if err != nil {
		return err
	}
	defer a.g.staging.drop() // delete the received files even if the restore fails, so that the leader sends a new copy
	meta, err := a.g.restore(id)
	if err != nil {
		return err
	}
	return a.g.resetLogToSnapshot(meta.Index, meta.Term)
}

// restore replaces the whole state by a local snapshot.
func (g *Group) restore(id string) (*snapMeta, error) {
	meta, dir, err := g.snaps.find(id)
	if err != nil {
		return nil, err
	}
	defer g.snaps.release(id)
	fs := g.cfg.FS
	incoming := fs.PathJoin(g.cfg.Dir, "incoming")
	if err := cloneState(fs, dir, incoming); err != nil {
		return nil, fault.Wrap(err, fault.Internal, "replication.restore", id)
	}
	if err := g.markUnverified(); err != nil {
		return nil, fault.Wrap(err, fault.Internal, "replication.restore", id)
	}
	if err := g.cfg.Store.Replace(incoming); err != nil {
		return nil, err
	}
	if err := g.cfg.Machine.Reload(); err != nil {
		return nil, err
	}
	if got := g.cfg.Machine.Applied(); got != meta.StateIndex {
		return nil, fault.New(fault.Internal, "replication.restore", id, fmt.Sprintf("the Raft snapshot is inconsistent: its data is at log index %d, but its metadata says %d", got, meta.StateIndex))
	}
	if err := g.verifyState(); err != nil {
		return nil, err
	}
	g.problems.clear("halt")
	g.cfg.Logger.Info("snapshot_restored", "log", g.cfg.Name, "index", meta.Index, "files", len(meta.Files))
	g.progress.advance(g.cfg.Machine.Applied())
	if g.cfg.OnReplaced != nil {
		g.cfg.OnReplaced(g.cfg.Machine.Applied())
	}
	return meta, nil
}

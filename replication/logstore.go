package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"muster/internal/fault"
	"muster/store"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// logStore persists a group's Raft log, term and vote.
type logStore interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}

// openLogStore opens a log's store in dir. The control log uses bbolt, since it has few records and many tools read
// that format. Other logs use the Pebble-based journal, whose writes take a fifth of the time (ADR 15). The fatal
// callback receives Pebble's background errors (store.Options.Fatal).
func openLogStore(files vfs.FS, dir, name string, logger *slog.Logger, fatal func(*fault.Error)) (logStore, error) {
	if name == ControlLog {
		return openBoltLog(files.PathJoin(dir, logFile))
	}
	return openJournal(files, files.PathJoin(dir, journalDir), logger, fatal)
}

// recordObserver sees every record that a node stores or applies. The simulations check Raft's safety properties with it.
type recordObserver interface {
	stored(logs []*raft.Log)
	applying(l *raft.Log)
}

// guardedLog wraps the log and stable stores for Raft. It adds a checksum to each record and vote (bbolt does not
// checksum values), never returns a corrupt one, times every write, and terminates the process when a write fails.
// After a failed fsync the disk's contents are unknown, so a retry could acknowledge data that is not there.
type guardedLog struct {
	writeLock chan struct{} // serializes writes to bbolt, so that waiting for its lock is not timed as disk latency; nil for Pebble

	logs     raft.LogStore
	stable   raft.StableStore
	watch    *watchdog
	exit     func(reason string) // terminates the process after a store failure; if nil, the error is only returned
	broken   atomic.Pointer[fault.Error]
	sizes    logSizes
	observer recordObserver // test hook that sees every stored record; may be nil

	dir              string                     // directory of the log, used only in error messages
	freeSpace        func() (FreeSpace, string) // returns the disk's free space level and the reason; if nil, SpaceOK is assumed
	reclaimSpace     func()                     // frees space on a full disk; may be nil
	replacingTail    atomic.Bool                // the tail was just truncated, so the next append is accepted even without free space
	ended            atomic.Bool                // the stores are being closed
	placeholderIndex atomic.Uint64              // nonzero during resetLogToSnapshot: reads from this index on return placeholders, and writes are ignored
}

const checksumSize = 4 // bytes of checksum in front of a record's extensions

func recordSum(l *raft.Log, extensions []byte) uint32 {
	var head [17]byte
	binary.BigEndian.PutUint64(head[0:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	sum := crc32.Update(0, castagnoli, head[:])
	sum = crc32.Update(sum, castagnoli, extensions)
	return crc32.Update(sum, castagnoli, l.Data)
}

// FirstIndex implements raft.LogStore.
func (g *guardedLog) FirstIndex() (uint64, error) { return g.logs.FirstIndex() }

// LastIndex implements raft.LogStore.
func (g *guardedLog) LastIndex() (uint64, error) { return g.logs.LastIndex() }

// GetLog implements raft.LogStore. A damaged record ends the process: it must neither be applied nor sent to another node.
func (g *guardedLog) GetLog(index uint64, out *raft.Log) error {
	if v := g.placeholderIndex.Load(); v != 0 && index >= v {
		*out = raft.Log{Index: index} // a placeholder with term 0, which the Raft library treats as a conflict and overwrites
		return nil
	}
	err := g.read(index, out)
	if err != nil && fault.Is(err, fault.Internal) && !errors.Is(err, raft.ErrLogNotFound) {
		g.fail("reading", err)
	}
	return err
}

// read gets and checks one record.
func (g *guardedLog) read(index uint64, out *raft.Log) (err error) {
	defer recoverCorruption(g.dir, index, &err)()
	var l raft.Log
	if err := g.logs.GetLog(index, &l); err != nil {
		if errors.Is(err, raft.ErrLogNotFound) {
			return err
		}
		return damagedRecord(g.dir, index, err)
	}
	if err := verifyRecord(g.dir, &l, index); err != nil {
		return err
	}
	*out = l
	return nil
}

// verifyRecord verifies a record's checksum and strips it.
func verifyRecord(where string, l *raft.Log, index uint64) error {
	if l.Index != index || len(l.Extensions) < checksumSize {
		return damagedRecord(where, index, errors.New("it has no checksum"))
	}
	extensions := l.Extensions[checksumSize:]
	if recordSum(l, extensions) != binary.BigEndian.Uint32(l.Extensions) {
		return damagedRecord(where, index, errors.New("its checksum is wrong"))
	}
	if l.Extensions = extensions; len(extensions) == 0 {
		l.Extensions = nil
	}
	return nil
}

// recoverCorruption returns a function to defer that converts bbolt's failure on a corrupt page into an error. bbolt
// either panics or follows a page number beyond the mapped file, which causes a memory fault.
func recoverCorruption(where string, index uint64, err *error) (deferred func()) {
	before := debug.SetPanicOnFault(true)
	return func() {
		debug.SetPanicOnFault(before)
		if p := recover(); p != nil {
			*err = damagedRecord(where, index, fmt.Errorf("%v", p))
		}
	}
}

// damagedRecord returns the error for a corrupt log store, with the record's index (0: unknown) and the remedy.
func damagedRecord(where string, index uint64, err error) error {
	what := "the log store"
	if where != "" {
		what += " " + where
	}
	if index > 0 {
		what += fmt.Sprintf(" (record %d)", index)
	}
	return &fault.Error{Code: fault.Internal, Op: "replication.log", Subject: where, Text: what + " is damaged; " + store.Remedy, Err: err}
}

// scanFrom verifies the log from the given start index, so that a corrupt log is rejected before it is used. The second
// argument is the latest snapshot's index; gaps are allowed only up to there. Records before the start index are kept
// only for lagging members and other readers, and are verified when they are read.
func (g *guardedLog) scanFrom(start, covered uint64) (found logScan, err error) {
	defer recoverCorruption(g.dir, 0, &err)()
	first, err := g.logs.FirstIndex()
	if err != nil {
		return found, damagedRecord(g.dir, 0, err)
	}
	last, err := g.logs.LastIndex()
	if err != nil {
		return found, damagedRecord(g.dir, 0, err)
	}
	found = logScan{first: first, last: last, run: first}
	next, term := max(first, min(start, last)), uint64(0)
	err = g.each(next, last, func(l *raft.Log) error {
		if l.Index > next && l.Index-1 > covered {
			return damagedRecord(g.dir, max(next, covered+1), errors.New("it is missing"))
		}
		if l.Index > next {
			found.run = l.Index
		}
		if l.Index == covered {
			found.term = l.Term
		}
		if l.Type == raft.LogConfiguration {
			found.members, found.membersAt = l.Data, l.Index
		}
		next, term = l.Index+1, l.Term
		g.sizes.add(l.Index, len(l.Data))
		return nil
	})
	if err == nil && last > 0 && next <= last {
		err = damagedRecord(g.dir, next, errors.New("it is missing"))
	}
	if err == nil {
		err = g.checkTerm(term)
	}
	return found, err
}

// checkTerm verifies that the stored term is at least the last record's. A node that lost its term could vote twice in
// the same term.
func (g *guardedLog) checkTerm(last uint64) error {
	if g.stable == nil {
		return nil
	}
	term, err := g.GetUint64(keyTerm)
	switch {
	case err != nil && err.Error() == errKeyNotFound.Error():
		term = 0
	case err != nil:
		return damagedRecord(g.dir, 0, err)
	}
	if term < last {
		return damagedRecord(g.dir, 0, fmt.Errorf("the term is %d, a record's is %d", term, last))
	}
	return nil
}

// each verifies the existing records from first to last and calls fn for them in order.
func (g *guardedLog) each(first, last uint64, fn func(l *raft.Log) error) error {
	if j, ok := g.logs.(interface {
		each(first uint64, fn func(l *raft.Log) error) error
	}); ok {
		return j.each(first, func(l *raft.Log) error {
			if err := verifyRecord(g.dir, l, l.Index); err != nil {
				return err
			}
			return fn(l)
		})
	}
	for i := first; i <= last && i > 0; i++ {
		var l raft.Log
		err := g.read(i, &l)
		if err == nil {
			err = fn(&l)
		}
		if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
			return err
		}
	}
	return nil
}

// StoreLog implements raft.LogStore.
func (g *guardedLog) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (g *guardedLog) StoreLogs(logs []*raft.Log) error {
	if g.placeholderIndex.Load() != 0 {
		return nil
	}
	if !g.replacingTail.Swap(false) {
		if err := g.admit(logs); err != nil {
			return err
		}
	}
	return g.store(logs)
}

// store writes records whatever the free space level.
func (g *guardedLog) store(logs []*raft.Log) error {
	sealed := make([]*raft.Log, len(logs))
	for i, l := range logs {
		c := *l
		c.Extensions = binary.BigEndian.AppendUint32(make([]byte, 0, checksumSize+len(l.Extensions)), recordSum(l, l.Extensions))
		c.Extensions = append(c.Extensions, l.Extensions...)
		sealed[i] = &c
	}
	err := g.write("the log", func() error { return g.logs.StoreLogs(sealed) })
	if err == nil {
		for _, l := range logs {
			g.sizes.add(l.Index, len(l.Data))
		}
		if g.observer != nil {
			g.observer.stored(logs)
		}
	}
	return err
}

// DeleteRange implements raft.LogStore.
func (g *guardedLog) DeleteRange(lo, hi uint64) error {
	last, err := g.logs.LastIndex()
	if lo > hi || err == nil && last == 0 || g.placeholderIndex.Load() != 0 {
		return nil // nothing to delete
	}
	if err == nil && hi >= last {
		// A follower's tail is about to be replaced. The Raft library (v1.7.3) cannot handle a successful truncation
		// followed by a rejected append.
		if space, _ := g.currentFreeSpace(); space == SpaceExhausted {
			return errSpaceExhausted
		}
		g.replacingTail.Store(true)
	}
	err = g.write("the log", func() error { return g.logs.DeleteRange(lo, hi) })
	if err == nil {
		g.sizes.deleteRange(lo, hi)
	}
	return err
}

// Set implements raft.StableStore.
func (g *guardedLog) Set(key, val []byte) error {
	return g.write("the vote store", func() error { return g.stable.Set(key, appendVoteChecksum(key, val)) })
}

// SetUint64 implements raft.StableStore.
func (g *guardedLog) SetUint64(key []byte, val uint64) error {
	return g.Set(key, be64(val))
}

// Get implements raft.StableStore.
func (g *guardedLog) Get(key []byte) (val []byte, err error) {
	defer recoverCorruption(g.dir, 0, &err)()
	sealed, err := g.stable.Get(key)
	if err != nil {
		return nil, err
	}
	return verifyVote(key, sealed)
}

// GetUint64 implements raft.StableStore.
func (g *guardedLog) GetUint64(key []byte) (uint64, error) {
	val, err := g.Get(key)
	if err == nil && len(val) != 8 {
		err = fmt.Errorf("the vote %q is damaged", key)
	}
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(val), nil
}

// appendVoteChecksum appends a checksum to a term or vote, so that a node never votes based on corrupt data.
func appendVoteChecksum(key, val []byte) []byte {
	return binary.BigEndian.AppendUint32(append(make([]byte, 0, len(val)+checksumSize), val...), voteSum(key, val))
}

func voteSum(key, val []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, val)
}

func verifyVote(key, sealed []byte) ([]byte, error) {
	n := len(sealed) - checksumSize
	if n < 0 || voteSum(key, sealed[:n]) != binary.BigEndian.Uint32(sealed[n:]) {
		return nil, fmt.Errorf("the vote %q is damaged: its checksum is wrong", key)
	}
	return sealed[:n:n], nil
}

// write runs one write under the watchdog. A full disk is reported and retryable, since bbolt changes nothing in that
// case; the write is retried at once if space can be reclaimed. Any other failure is fatal.
func (g *guardedLog) write(what string, fn func() error) error {
	if f := g.broken.Load(); f != nil {
		g.fail("writing "+what, f)
		return f
	}
	if g.writeLock != nil {
		g.writeLock <- struct{}{}
		defer func() { <-g.writeLock }()
	}
	done := g.watch.guard(what)
	err := g.runRecovering(fn)
	if errors.Is(err, syscall.ENOSPC) && g.reclaimSpace != nil {
		g.reclaimSpace()
		err = g.runRecovering(fn)
	}
	done()
	switch {
	case err == nil:
		g.watch.problems.clear("disk")
	case errors.Is(err, syscall.ENOSPC):
		g.watch.problems.set("disk", "the disk is full; free some space")
	default:
		g.fail("writing "+what, err)
	}
	return err
}

// runRecovering runs a write and converts a panic on a corrupt page into an error.
func (g *guardedLog) runRecovering(fn func() error) (err error) {
	defer recoverCorruption(g.dir, 0, &err)()
	return fn()
}

// currentFreeSpace returns the disk's free space level and the reason for it.
func (g *guardedLog) currentFreeSpace() (FreeSpace, string) {
	if g.freeSpace == nil {
		return SpaceOK, ""
	}
	return g.freeSpace()
}

// fail terminates the process. If Exit returns, as in simulations, the calling goroutine exits instead, because the
// Raft library would continue or panic. A library goroutine that outlived the group also exits here, without reporting
// a failure.
func (g *guardedLog) fail(doing string, err error) {
	if g.ended.Load() && g.exit != nil {
		runtime.Goexit()
	}
	f := &fault.Error{Code: fault.Internal, Op: "replication.log", Text: "the log store failed: the Raft log cannot be read or written; check this node's disk", Err: err}
	if g.broken.CompareAndSwap(nil, f) {
		g.watch.problems.set("disk", "the log store failed: the Raft log cannot be read or written; check this node's disk: "+fault.Public(err))
	}
	if g.exit != nil {
		g.exit(doing + ": " + whyFailed(err))
		runtime.Goexit()
	}
}

// whyFailed returns an error's user-facing text followed by its cause.
func whyFailed(err error) string {
	if f, ok := err.(*fault.Error); ok && f.Text != "" {
		if f.Err != nil {
			return f.Text + ": " + f.Err.Error()
		}
		return f.Text
	}
	return err.Error()
}

const boltLockWait = time.Second // timeout for acquiring the log file's lock

// openBolt opens the log file.
func openBolt(path string) (bolt *raftboltdb.BoltStore, err error) {
	defer recoverCorruption(path, 0, &err)()
	if err := checkLength(path); err != nil {
		return nil, err
	}
	bolt, err = raftboltdb.New(raftboltdb.Options{Path: path, MsgpackUseNewTimeFormat: true,
		BoltOptions: &bbolt.Options{Timeout: boltLockWait, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}})
	if errors.Is(err, bbolterrors.ErrTimeout) {
		return nil, fault.New(fault.Conflict, "replication.log", path, "another process is using this data directory")
	}
	if err != nil {
		return nil, boltFailed(path, err)
	}
	return bolt, nil
}

// boltFailed says why the log file cannot be opened.
func boltFailed(path string, err error) error {
	switch {
	case store.Full(err):
		return &fault.Error{Code: fault.Internal, Op: "replication.log", Subject: path, Text: "the disk of " + path + " is full", Err: err}
	case errors.Is(err, fs.ErrPermission):
		return &fault.Error{Code: fault.Forbidden, Op: "replication.log", Subject: path, Text: path + " cannot be read or written", Err: err}
	}
	return damagedRecord(path, 0, err)
}

// checkLength rejects a truncated log file. bbolt maps the file and trusts the size in its metadata, so reading past
// the end would cause a memory fault.
func checkLength(path string) error {
	st, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && st.Size() == 0 {
		return nil // the file is new, so there is nothing to check
	}
	if err != nil {
		return boltFailed(path, err)
	}
	bolt, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: boltLockWait})
	if err != nil {
		if errors.Is(err, bbolterrors.ErrTimeout) {
			return nil // openBolt reports the lock conflict
		}
		return boltFailed(path, err)
	}
	defer bolt.Close()
	return bolt.View(func(tx *bbolt.Tx) error {
		if want := tx.Size(); st.Size() < want {
			return damagedRecord(path, 0, fmt.Errorf("it is truncated: it has %d bytes instead of %d", st.Size(), want))
		}
		return nil
	})
}

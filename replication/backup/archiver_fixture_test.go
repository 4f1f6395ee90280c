package backup

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/replication"
	"muster/replication/pki"
	"muster/store"
)

// rowModule handles kinds by adding one row per entry.
func rowModule(table fsm.AnyTable, kinds ...log.Kind) fsm.Module {
	info, _ := kinds[0].Info()
	m := fsm.Module{Name: info.Owner, Tables: []fsm.AnyTable{table}, Handlers: map[log.Kind]fsm.Handler{}}
	for _, k := range kinds {
		m.Handlers[k] = func(tx *fsm.Tx, _ *log.Entry) error {
			table.Bytes().Put(tx, fmt.Append(nil, tx.Index()), []byte{1})
			return nil
		}
	}
	return m
}

var (
	testUsers, testMessages = fsm.NewTable[[]byte, []byte]("users", fsm.Impersonal), fsm.NewTable[[]byte, []byte]("messages", fsm.Impersonal)

	testMachines = Machines{
		Control: func(s fsm.Store) (*fsm.Machine, error) {
			return fsm.New(s, log.Control, cluster.Module(), rowModule(testUsers, log.UserCreate, log.UserPurged))
		},
		Message: func(s fsm.Store) (*fsm.Machine, error) {
			return fsm.New(s, log.Message, cluster.MessageModule(), rowModule(testMessages, log.MessagePut, log.MessagePurge, log.PastPut))
		},
		Counted: []Counted{{"users", testUsers}, {"messages", testMessages}},
	}
)

// memoryLog is a committed log with its state.
type memoryLog struct {
	db              *store.DB
	machine         *fsm.Machine
	records         []replication.Record
	compacted, held uint64
	afterRead       func() // runs once, after ReadIndex has its result
}

func (l *memoryLog) Applied() uint64                         { return uint64(len(l.records)) }
func (l *memoryLog) WaitIndex(context.Context, uint64) error { return nil }
func (l *memoryLog) RetainFrom(_ string, index uint64)       { l.held = index }

func (l *memoryLog) ReadIndex(context.Context) (uint64, error) {
	if fn := l.afterRead; fn != nil {
		l.afterRead = nil
		defer fn()
	}
	return l.Applied(), nil
}

func (l *memoryLog) ReadCommitted(first, last uint64, fn func(replication.Record) bool) error {
	if first <= l.compacted {
		return fault.New(fault.Gone, "test", "", "compacted")
	}
	for first <= last && fn(l.records[first-1]) {
		first++
	}
	return nil
}

func (l *memoryLog) CommittedTerm(index uint64) (term uint64, err error) {
	err = l.ReadCommitted(index, index, func(r replication.Record) bool { term = r.Term; return true })
	return term, err
}

// hookedStore calls before ahead of each request.
type hookedStore struct {
	backupstore.Store
	before func(verb, name string) error
}

func (s hookedStore) Put(ctx context.Context, name string, size int64, r io.Reader) error {
	if err := s.before("put", name); err != nil {
		return err
	}
	return s.Store.Put(ctx, name, size, r)
}

func (s hookedStore) List(ctx context.Context, dir string, deep bool, fn func(backupstore.Object)) error {
	if err := s.before("list", dir); err != nil {
		return err
	}
	return s.Store.List(ctx, dir, deep, fn)
}

const testTakeover = 3 * time.Second

// history is a cluster with a clock of its own, an archiver and a first base backup.
type history struct {
	t     *testing.T
	id    *pki.Identity
	now   time.Time
	logs  [2]*memoryLog
	dir   backupstore.Directory
	a     *Archiver
	first string
}

func newHistory(t *testing.T) *history {
	t.Parallel()
	h := &history{t: t, now: time.Now().Add(time.Hour).Truncate(time.Second), dir: backupstore.Directory{Path: t.TempDir()}}
	f, err := replication.NewBootstrap("acme", cluster.Member{Name: "n1", ClusterAddr: "127.0.0.1:1", NewestVersion: log.NewestVersion}, 1, "")
	h.check(err)
	for i, open := range []OpenMachine{testMachines.Control, testMachines.Message} {
		db, err := store.Open(t.TempDir(), store.Options{})
		h.check(err)
		t.Cleanup(func() { db.Close() })
		machine, err := open(db)
		h.check(err)
		h.logs[i] = &memoryLog{db: db, machine: machine}
	}
	h.id = f.Identity
	h.commit(controlLog, f.Entries...)
	h.commit(messageLog, cluster.MessageVersionEntry(2))
	h.a = h.archiver(1)
	h.archive()
	h.first = h.base()
	return h
}

func (h *history) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *history) archiver(node uint32) *Archiver {
	now := func() (time.Time, error) { return h.now, nil }
	return NewArchiver(h.logs[controlLog], h.logs[messageLog], &pki.Identity{ClusterID: h.id.ClusterID, ClusterKey: h.id.ClusterKey, NodeID: node}, now, Uploads{}, nil)
}

func (h *history) commit(to int, entries ...*log.Entry) {
	for _, e := range entries {
		e.Stamp(1, "test", "test", h.now.Add(time.Second/2))
	}
	data, err := log.Encode(entries)
	h.check(err)
	l := h.logs[to]
	l.records = append(l.records, replication.Record{Index: l.Applied() + 1, Term: 1, Data: data})
	l.machine.Apply(l.Applied(), data)
}

// tick starts the next second and returns it.
func (h *history) tick() time.Time {
	h.now = h.now.Add(time.Second)
	h.check(h.a.MarkPoint(h.t.Context()))
	return h.now
}

// work adds a user and a message, then ticks.
func (h *history) work() time.Time {
	h.commit(controlLog, &log.Entry{Kind: log.UserCreate})
	h.commit(messageLog, &log.Entry{Kind: log.MessagePut})
	return h.tick()
}

func (h *history) archive() {
	h.t.Helper()
	h.check(h.a.Archive(h.t.Context(), h.dir, testTakeover, false))
}

// segments writes n segments with a second of work each, and returns their moments.
func (h *history) segments(n int) (moments []time.Time) {
	for range n {
		moments = append(moments, h.work())
		h.archive()
	}
	return moments
}

func (h *history) base() string {
	name := backupfile.Name("acme", h.now)
	_, err := Store(h.t.Context(), h.dir, name, pass, Source{Control: h.logs[controlLog].db, Message: h.logs[messageLog].db, Machines: testMachines,
		Identity: h.id, Temp: h.t.TempDir(), Archiver: h.a}, nil)
	h.check(err)
	return name
}

func (h *history) segmentFiles() []string {
	files, err := filepath.Glob(filepath.Join(h.dir.Path, backupstore.LogDir, "*", "*.seg"))
	h.check(err)
	return files
}

func (h *history) replay(base string, until time.Time) (*Report, error) {
	return Verify(h.t.Context(), Input{Path: filepath.Join(h.dir.Path, base), Replay: ReplayRequired, Until: until}, pass, testMachines, nil)
}

func (h *history) expect(base string, until time.Time, users, messages uint64) *LogReport {
	h.t.Helper()
	r, err := h.replay(base, until)
	h.check(err)
	if r.Counts[0].Count != users || r.Counts[1].Count != messages {
		h.t.Errorf("restored %v, want %d and %d", r.Counts, users, messages)
	}
	return r.Log
}

func (h *history) listedUntil(base string) time.Time {
	all, err := backupstore.BackupsWithRanges(h.t.Context(), h.dir)
	h.check(err)
	for _, b := range all {
		if b.Name == base && b.Restorable != nil {
			return b.Restorable.Until
		}
	}
	return time.Time{}
}

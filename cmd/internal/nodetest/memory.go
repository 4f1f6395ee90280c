package nodetest

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"muster/cmd/internal/node/options"
	"muster/fsm/config"
	"muster/replication"
	"muster/replication/pki"
)

// memory is a Storage that costs no system calls. Only the node's identity is a real file, so the commands that read a
// stopped node's logs do not work. The host's Disk applies only to the Raft logs: Pebble holds mutexes during an fsync,
// which would stop the virtual clock.
type memory struct {
	fs   *vfs.MemFS
	logs map[string]*memoryLog
}

// UseMemory gives the host an empty disk in memory.
func (h *Host) UseMemory() {
	fs := vfs.NewCrashableMem()
	check(h.T, fs.MkdirAll(h.Data, 0o700))
	for dir := h.Data; dir != "/"; dir = filepath.Dir(dir) { // or a crash could lose the data directory
		parent, err := fs.OpenDir(filepath.Dir(dir))
		check(h.T, err)
		check(h.T, errors.Join(parent.Sync(), parent.Close()))
	}

	h.Storage = &memory{fs, map[string]*memoryLog{replication.ControlLog: newMemoryLog(), replication.MessageLog: newMemoryLog()}}
}

// init is replication.Init.
func (m *memory) init(o replication.InitOptions) (*pki.Identity, error) {
	first, err := replication.NewBootstrap(o.ClusterName, o.Node, 1, "")
	if err != nil {
		return nil, err
	}

	entries := append(first.Entries, config.AddDomainEntry(o.Domain))
	control, messages := m.logs[replication.ControlLog], m.logs[replication.MessageLog]
	return first.Identity, errors.Join(
		replication.SeedStores(control, control, 1, entries),
		replication.SeedStores(messages, messages, 1, replication.MessageSeed()),
		replication.CreateDataDir(o.Dir),
		first.Identity.Save(o.Dir))
}

func (m *memory) Mount(p *Process, o *options.Options) {
	logs := m.logs
	o.FS = m.fs
	o.Logs = func(name string) options.LogStore { return p.Log(name, logs[name]) }
}

func (m *memory) Crash(keep int) {
	copies := map[string]*memoryLog{}
	for name, l := range m.logs {
		l.mu.Lock()
		defer l.mu.Unlock() // all copies are of one moment
		copies[name] = l.clone()
	}

	m.logs = copies
	m.fs = m.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: keep, RNG: rand.New(rand.NewPCG(rand.Uint64(), 0))})
}

// memoryLog is a store that can be copied. Every write is durable, as the real stores return after their fsync.
type memoryLog struct {
	*raft.InmemStore
	mu    sync.Mutex // held by writes
	votes map[string][]byte
}

func newMemoryLog() *memoryLog {
	return &memoryLog{InmemStore: raft.NewInmemStore(), votes: map[string][]byte{}}
}

func (l *memoryLog) StoreLogs(records []*raft.Log) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.InmemStore.StoreLogs(records)
}

func (l *memoryLog) DeleteRange(first, last uint64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.InmemStore.DeleteRange(first, last)
}

func (l *memoryLog) Set(key, value []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.votes[string(key)] = value
	return l.InmemStore.Set(key, value)
}

// clone requires mu. An InmemStore fails only to get a missing record.
func (l *memoryLog) clone() *memoryLog {
	c := newMemoryLog()
	for key, value := range l.votes {
		_ = c.Set([]byte(key), value)
	}

	first, _ := l.FirstIndex()
	last, _ := l.LastIndex()
	for index := first; index <= last; index++ {
		if record := new(raft.Log); l.GetLog(index, record) == nil {
			_ = c.StoreLog(record)
		}
	}
	return c
}

package nodetest

import (
	"time"

	"github.com/hashicorp/raft"

	"muster/cmd/internal/node/options"
)

// Storage is a disk that a crash can take away from a process.
type Storage interface {
	// Mount gives a new process its FS and Logs.
	Mount(*Process, *options.Options)
	// Crash replaces the disk with a copy, as Host.Kill leaves it. The process keeps the original.
	Crash(keep int)
}

// Disk is the condition of a host's Storage. The zero value is healthy.
type Disk struct {
	Stalled    bool          // no fsync returns
	StalledLog string        // the same for the Raft log of this name only
	Latency    time.Duration // of each fsync
	FreeMiB    uint64        // free space, if the Storage reports any; 0: plenty
}

// Disk returns the condition of the host's disk.
func (h *Host) Disk() Disk {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.disk
}

// SetDisk changes the condition of the host's disk, which outlasts a restart.
func (h *Host) SetDisk(d Disk) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.disk = d
	if h.diskChanged != nil {
		close(h.diskChanged)
		h.diskChanged = nil
	}
}

// stall returns nil if writes proceed, and otherwise a channel that is closed when that may change.
func (h *Host) stall(log string) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	logStalled := log != "" && log == h.disk.StalledLog
	if !h.disk.Stalled && !logStalled {
		return nil
	}

	if h.diskChanged == nil {
		h.diskChanged = make(chan struct{})
	}
	return h.diskChanged
}

// Sync takes as long as an fsync on the host's Disk. log names the Raft log that it is for, if any.
func (p *Process) Sync(log string) {
	time.Sleep(p.Host.Disk().Latency)
	for changed := p.Host.stall(log); changed != nil; changed = p.Host.stall(log) {
		select {
		case <-changed:
		case <-p.ended:
			return
		}
	}
}

// Log applies the host's Disk to a store that does not use the process's FS.
func (p *Process) Log(name string, store options.LogStore) options.LogStore {
	return syncedLog{store, func() { p.Sync(name) }}
}

// syncedLog covers the three methods through which package replication writes.
type syncedLog struct {
	options.LogStore
	sync func()
}

func (l syncedLog) StoreLogs(records []*raft.Log) error {
	l.sync()
	return l.LogStore.StoreLogs(records)
}

func (l syncedLog) DeleteRange(first, last uint64) error {
	l.sync()
	return l.LogStore.DeleteRange(first, last)
}

func (l syncedLog) Set(key, value []byte) error {
	l.sync()
	return l.LogStore.Set(key, value)
}

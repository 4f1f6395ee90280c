package datacenter

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// Disk is the condition of a machine's storage. The zero value is healthy.
type Disk struct {
	Stalled bool          // no fsync returns
	Latency time.Duration // of each fsync
	FreeMiB uint64        // reported free space; 0: plenty
}

// volume is one process's file system. It applies the machine's Disk and tracks what a power failure can lose.
// Renames, deletions and the files that the product writes through package os are durable at once.
type volume struct {
	vfs.FS
	p       *process
	written []*durability
}

// durability describes a file that the process has created.
type durability struct {
	info   fs.FileInfo
	path   string // at its creation
	listed bool   // its directory was synchronized
	synced int64  // bytes
}

// find returns nil for a file that is entirely durable.
func (v *volume) find(info fs.FileInfo) *durability {
	for _, d := range v.written {
		if os.SameFile(d.info, info) {
			return d
		}
	}
	return nil
}

func (v *volume) fsync() {
	disk := &v.p.machine.Disk
	time.Sleep(disk.Latency)
	for disk.Stalled && !v.p.dead {
		time.Sleep(50 * time.Millisecond)
	}
}

func (v *volume) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := v.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	must(err)
	d := &durability{info: info, path: filepath.Clean(name)}
	v.written = append(v.written, d)
	must(os.Link(name, fmt.Sprintf("pinned-%d-%d", v.p.clock, len(v.written)))) // or a later file could get its inode number
	return v.track(f, d), nil
}

func (v *volume) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := v.FS.OpenReadWrite(name, category, options...)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	must(err)
	if d := v.find(info); d != nil {
		return v.track(f, d), nil
	}
	return file{f, v.fsync}, nil
}

func (v *volume) track(f vfs.File, d *durability) vfs.File {
	return file{f, func() {
		info, err := f.Stat()
		if v.fsync(); err == nil {
			d.synced = info.Size()
		}
	}}
}

func (v *volume) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := v.Remove(old); err != nil {
		return nil, err
	}
	return v.Create(name, category)
}

func (v *volume) OpenDir(name string) (vfs.File, error) {
	f, err := v.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return file{f, func() {
		v.fsync()
		for _, d := range v.written {
			d.listed = d.listed || filepath.Dir(d.path) == filepath.Clean(name)
		}
	}}, nil
}

func (v *volume) List(dir string) ([]string, error) {
	names, err := v.FS.List(dir)
	slices.Sort(names)
	return names, err
}

func (v *volume) GetDiskUsage(string) (vfs.DiskUsage, error) {
	const size = 100 << 30
	free := v.p.machine.Disk.FreeMiB << 20
	if free == 0 {
		free = size / 2
	}
	return vfs.DiskUsage{AvailBytes: free, TotalBytes: size, UsedBytes: size - free}, nil
}

// copyTo copies the volume as a power failure leaves it: each unsynchronized part survives with a chance of keep percent.
func (v *volume) copyTo(to string, keep int) {
	from := v.p.dir
	copyDir(to, from)
	must(filepath.Walk(from, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		copied := to + path[len(from):]
		switch d := v.find(info); {
		case d == nil || rand.IntN(100) < keep:
			return nil
		case !d.listed && d.path == path:
			return os.Remove(copied)
		default:
			return os.Truncate(copied, d.synced)
		}
	}))
}

func copyDir(to, from string) { must(os.CopyFS(to, os.DirFS(from))) }

// file replaces fsync.
type file struct {
	vfs.File
	fsync func()
}

func (f file) Sync() error                  { f.fsync(); return nil }
func (f file) SyncData() error              { return f.Sync() }
func (file) SyncTo(int64) (bool, error)     { return false, nil }
func (file) Preallocate(int64, int64) error { return nil }

// controlLog applies the machine's Disk to bbolt, which does not use a vfs.FS.
type controlLog struct {
	*raftboltdb.BoltStore
	v *volume
}

func (l *controlLog) StoreLogs(logs []*raft.Log) error {
	l.v.fsync()
	return l.BoltStore.StoreLogs(logs)
}

func (l *controlLog) DeleteRange(first, last uint64) error {
	l.v.fsync()
	return l.BoltStore.DeleteRange(first, last)
}

func (l *controlLog) Set(key, value []byte) error {
	l.v.fsync()
	return l.BoltStore.Set(key, value)
}

package simulation

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"muster/cmd/internal/node/options"
	"muster/cmd/internal/nodetest"
	"muster/replication"
)

// drive is a nodetest.Storage with real files, on which the CLI's commands work. It needs the runtime overlay: no
// goroutine may write during a copy, and time must pass while Pebble holds a mutex during an fsync.
type drive struct {
	host    *nodetest.Host
	dir     string // changes when a process ends, so that its remaining goroutines cannot write to the disk
	dirs    int
	image   string  // directory of the last VM snapshot
	mounted *volume // nil while no node runs
}

func newDrive(host *nodetest.Host) *drive {
	d := &drive{host: host}
	d.use(d.newDir())
	must(os.MkdirAll(d.dir, 0o700))
	return d
}

func (d *drive) newDir() string {
	d.dirs++
	return fmt.Sprintf("%s/%d", d.host.Address, d.dirs)
}

func (d *drive) use(dir string) {
	d.dir, d.host.Data = dir, filepath.Join(dir, "data")
}

func (d *drive) Mount(p *nodetest.Process, o *options.Options) {
	d.mounted = &volume{FS: vfs.Default, p: p, dir: d.dir}
	path := filepath.Join(replication.LogDir(d.host.Data, replication.ControlLog), "log.db")
	o.FS = d.mounted
	o.Logs = func(name string) options.LogStore {
		if name != replication.ControlLog { // only bbolt does not use a vfs.FS
			return nil
		}
		bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, NoSync: true, MsgpackUseNewTimeFormat: true})
		must(err)
		return p.Log(name, bolt)
	}
}

func (d *drive) Crash(keep int) {
	d.use(d.newDir())
	d.mounted.copyTo(d.dir, keep)
	d.mounted = nil
}

// takeImage takes a VM snapshot.
func (d *drive) takeImage() {
	d.image = d.newDir()
	if d.mounted != nil {
		d.mounted.copyTo(d.image, 0)
	} else {
		copyDir(d.image, d.dir)
	}
}

func (d *drive) restoreImage() {
	d.use(d.newDir())
	copyDir(d.dir, d.image)
}

// volume is one process's file system. It applies the host's Disk and tracks what a power failure can lose.
// Renames, deletions and the files that the product writes through package os are durable at once.
type volume struct {
	vfs.FS
	p       *nodetest.Process
	dir     string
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

func (v *volume) fsync() { v.p.Sync("") }

func (v *volume) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := v.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	must(err)
	d := &durability{info: info, path: filepath.Clean(name)}
	v.written = append(v.written, d)
	must(os.Link(name, fmt.Sprintf("%s.pinned-%d", v.dir, len(v.written)))) // or a later file could get its inode number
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
	free := v.p.Host.Disk().FreeMiB << 20
	if free == 0 {
		free = size / 2
	}
	return vfs.DiskUsage{AvailBytes: free, TotalBytes: size, UsedBytes: size - free}, nil
}

// copyTo copies the volume as a power failure leaves it: each unsynchronized part survives with a chance of keep percent.
func (v *volume) copyTo(to string, keep int) {
	from := v.dir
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

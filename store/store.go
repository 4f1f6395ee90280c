// Package store implements fsm.Store, the state machines' ordered key-value store, on Pebble. cmd opens one store per
// log. Package replication checkpoints it for snapshots and replaces it with a received snapshot. The router's presence
// store uses the underlying Pebble database directly.
//
// Invariants: a batch is atomic. Writes are not synced: after a crash the state machine replays the log from the
// store's applied index, so a log may be truncated only up to what Flush has made durable. Replace is atomic. The row
// cache and the reused iterators are transparent: they always agree with the store, and readers see batches in order.
package store

import (
	"bytes"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"muster/fsm"
	"muster/internal/fault"
)

// Sizes that keep an idle store small; a node has two or three of them.
const (
	DefaultCache = 8 << 20 // bytes of block cache if Options names none
	memTable     = 4 << 20 // bytes of one memtable if Options names none; two may exist while one is flushed
	blockBytes   = 8 << 10 // of a table: larger ones cost less to write and more to read a row from
	maxOpenFiles = 256     // table files kept open
	filterBits   = 10      // Bloom filter bits for each key: one read in a hundred is wasted
)

// clusteredFiles are the target sizes of files in level 0 and the two levels below it. With Pebble's defaults, one
// flushed file spans most of a store of up to 64 MiB, so an import rewrites the whole store after every second flush.
// Small files leave out the ranges in which nothing was written. Deeper levels have the default sizes.
var clusteredFiles = [...]int64{512 << 10, 1 << 20, 8 << 20}

// format is the version of Pebble's files that a store is written in. It is named
// and not FormatNewest, because a newer one migrates a store when it is opened, for
// good: a node whose release is taken back could not read its data any more, and an
// update of the library would do that unasked. This is what every release so far
// writes. Raise it only in a release whose predecessor reads the new one already.
const format = pebble.FormatValueSeparation

const markerName = "generation" // names the subdirectory that is in force

// Options say how to open a store. The zero value is a writable store on disk.
type Options struct {
	FS            vfs.FS       // nil: the disk
	CacheBytes    int64        // block cache; 0: DefaultCache
	MaxCacheBytes int64        // to which SetCacheBytes can grow the block cache; 0: CacheBytes
	MemTable      uint64       // bytes gathered in memory for one table: more is less to compact; it grows to that under load. 0: 4 MiB
	WriteBuffer   int          // bytes of batches that are merged in memory before Pebble gets them; 0: none
	Clustered     bool         // bulk writes go to a few key ranges, not to all: see clusteredFiles
	ReadOnly      bool         // refuse writes; the directory is left as it is
	Logger        *slog.Logger // nil: errors only go to the default logger

	// Fatal hears that the store cannot go on: a file is damaged, or a write
	// failed. It comes from any goroutine, Pebble's own too, and should end the
	// process. nil, or when it returns: damage is the reader's error, a failed write panics.
	Fatal func(*fault.Error)

	// Late is called by whoever reads or writes rows after Close, on its own goroutine. A machine cannot go on
	// without its store and panics; with runtime.Goexit only the goroutine ends that outlived the store. When
	// it returns, or is nil, the caller gets an error.
	Late func()
}

// DB is an open store. It is safe for concurrent use.
type DB struct {
	dir    string
	opts   Options
	marker *atomicfs.Marker // nil: dir itself is the database (a checkpoint)
	mu     sync.RWMutex     // guards cur and closed
	cur    *generation
	closed bool

	retiring sync.WaitGroup // generations that were replaced and are still read
	freshWAL atomic.Bool    // see walFS
}

var _ fsm.Store = (*DB)(nil)

// Open opens the store in dir and creates it if there is none. A directory
// written by Checkpoint can be opened too, but not replaced.
func Open(dir string, opts Options) (*DB, error) {
	if opts.FS == nil {
		opts.FS = vfs.Default
	}
	if opts.CacheBytes == 0 {
		opts.CacheBytes = DefaultCache
	}
	if opts.MemTable == 0 {
		opts.MemTable = memTable
	}
	if opts.Logger == nil {
		opts.Logger = slog.Default()
	}
	d := &DB{dir: dir, opts: opts}
	path, err := d.locate()
	if err != nil {
		return nil, openFailed(dir, err)
	}
	if d.cur, err = d.openAt(path); err != nil {
		return nil, openFailed(dir, err)
	}
	if d.marker != nil && !opts.ReadOnly {
		d.sweep(path)
	}
	return d, nil
}

// locate finds the directory of the database in force.
func (d *DB) locate() (string, error) {
	fs := d.opts.FS
	if !d.opts.ReadOnly {
		if err := makeDir(fs, d.dir); err != nil {
			return "", err
		}
	}
	if desc, err := pebble.Peek(d.dir, fs); err == nil && desc.Exists {
		return d.dir, nil
	}
	if d.opts.ReadOnly {
		name, err := atomicfs.ReadMarker(fs, d.dir, markerName)
		return fs.PathJoin(d.dir, name), err
	}
	marker, name, err := atomicfs.LocateMarker(fs, d.dir, markerName)
	if err != nil {
		return "", err
	}
	d.marker = marker
	if name == "" {
		name = "gen-1"
		if err := fs.MkdirAll(fs.PathJoin(d.dir, name), 0o700); err != nil {
			return "", err
		}
		if err := marker.Move(name); err != nil { // syncs dir, too
			return "", err
		}
	}
	return fs.PathJoin(d.dir, name), nil
}

// makeDir creates dir durably: without its entry in the parent, all that is synced inside is lost with it.
func makeDir(fs vfs.FS, dir string) error {
	if _, err := fs.Stat(dir); err == nil {
		return nil
	}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return syncDir(fs, fs.PathDir(dir))
}

// syncDir makes the entries of a directory durable.
func syncDir(fs vfs.FS, dir string) error {
	f, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		_ = f.Close()
		return err
	}
	return f.Close()
}

func (d *DB) openAt(path string) (g *generation, err error) {
	defer func() {
		if p := recover(); p != nil { // what Pebble finds wrong with its manifest it calls fatal
			err = fmt.Errorf("%w: %v", errDamaged, p)
		}
	}()
	cache := &blockCache{Cache: pebble.NewCache(max(d.opts.CacheBytes, d.opts.MaxCacheBytes))}
	cache.resize(d.opts.CacheBytes)
	defer cache.Unref()
	po := &pebble.Options{
		FS: walFS{d.opts.FS, &d.freshWAL}, Cache: cache.Cache, ReadOnly: d.opts.ReadOnly, Logger: d.quiet(), EventListener: d.listener(path),
		MemTableSize: d.opts.MemTable, MaxOpenFiles: maxOpenFiles,
		FormatMajorVersion: format,
	}
	for i := range po.Levels {
		po.Levels[i].BlockSize = blockBytes
		po.Levels[i].FilterPolicy = bloom.FilterPolicy(filterBits) // most reads before a write find nothing
	}
	if d.opts.Clustered {
		copy(po.TargetFileSizes[:], clusteredFiles[:])
	}
	po.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionFastest })
	// The default scheduler polls ten times a second for a change of the compaction concurrency, which is always 1 here.
	po.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	p, err := pebble.Open(path, po)
	if err != nil {
		return nil, err
	}
	return &generation{pebble: p, path: path, blocks: cache, rows: newRows(rowBytes)}, nil
}

// use returns the generation in force; the caller must release it.
func (d *DB) use() (*generation, error) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if d.closed {
		return nil, d.isClosed()
	}
	d.cur.users.Add(1)
	return d.cur, nil
}

func (d *DB) isClosed() error {
	return fault.New(fault.Unavailable, "store.use", d.dir, "the node's local database is closed, usually because the node is stopping")
}

// useRows is use for the machine above.
func (d *DB) useRows() (*generation, error) {
	g, err := d.use()
	if err != nil && d.opts.Late != nil {
		d.opts.Late()
	}
	return g, err
}

// Get implements fsm.StoreReader.
func (d *DB) Get(key []byte) ([]byte, bool, error) {
	g, err := d.useRows()
	if err != nil {
		return nil, false, err
	}
	defer g.users.Done()
	return g.get(key)
}

// Scan implements fsm.StoreReader.
func (d *DB) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	g, err := d.useRows()
	if err != nil {
		return err
	}
	defer g.users.Done()
	if err := g.drain(); err != nil {
		return fault.Wrap(err, fault.Internal, "store.scan", d.dir)
	}
	return g.scan(lower, upper, fn)
}

// ScanBack implements fsm.StoreReader.
func (d *DB) ScanBack(lower, upper []byte, fn func(key, value []byte) bool) error {
	g, err := d.useRows()
	if err != nil {
		return err
	}
	defer g.users.Done()
	if err := g.drain(); err != nil {
		return fault.Wrap(err, fault.Internal, "store.scan", d.dir)
	}
	return g.iterate(lower, upper, g.rows.seq.Load(), (*pebble.Iterator).Last, (*pebble.Iterator).Prev, fn)
}

// Apply implements fsm.Store.
func (d *DB) Apply(ops []fsm.Op) error {
	g, err := d.useRows()
	if err != nil {
		return err
	}
	defer g.users.Done()
	return fault.Wrap(g.apply(ops, d.opts.WriteBuffer), fault.Internal, "store.apply", d.dir)
}

// Snapshot implements fsm.Store.
func (d *DB) Snapshot() (fsm.StoreSnapshot, error) {
	g, err := d.use()
	if err != nil {
		return nil, err
	}
	if err := g.drain(); err != nil {
		g.users.Done()
		return nil, fault.Wrap(err, fault.Internal, "store.snapshot", d.dir)
	}
	return &snapshot{g: g, snap: g.pebble.NewSnapshot(), fs: d.opts.FS}, nil
}

// Flush makes all writes so far durable.
func (d *DB) Flush() error {
	g, err := d.use()
	if err != nil {
		return err
	}
	defer g.users.Done()
	return fault.Wrap(g.sync(), fault.Internal, "store.flush", d.dir)
}

// Checkpoint writes a consistent copy to dir, which must not exist and should
// be on the same file system: files are hard-linked, which takes milliseconds.
func (d *DB) Checkpoint(dir string) error {
	g, err := d.use()
	if err != nil {
		return err
	}
	defer g.users.Done()
	if err = g.drain(); err == nil {
		err = g.pebble.Checkpoint(dir, pebble.WithFlushedWAL())
	}
	return fault.Wrap(err, fault.Internal, "store.checkpoint", dir)
}

// DiskUsage returns how many bytes the store takes on disk, with its write-ahead
// log. What was deleted counts until it was compacted away.
func (d *DB) DiskUsage() uint64 {
	g, err := d.use()
	if err != nil {
		return 0
	}
	defer g.users.Done()
	return g.pebble.Metrics().DiskSpaceUsage()
}

// DiskUsageOf estimates the bytes on disk of the keys with a prefix, without what is not flushed yet.
func (d *DB) DiskUsageOf(prefix string) uint64 {
	g, err := d.use()
	if err != nil {
		return 0
	}
	defer g.users.Done()
	bytes, _ := g.pebble.EstimateDiskUsage([]byte(prefix), []byte(prefix+"\xff")) // 0 on failure
	return bytes
}

// Pebble returns the database in force, for callers that need more than
// fsm.Store. It is no longer valid after Replace or Close. A caller that writes rows to it must not use Get or Scan.
func (d *DB) Pebble() *pebble.DB {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.cur.pebble
}

// Close flushes and closes the store, once all snapshots and scans have ended.
func (d *DB) Close() error {
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return nil
	}
	d.closed = true
	cur := d.cur
	d.mu.Unlock()
	cur.users.Wait()
	d.retiring.Wait()
	var err error
	if !d.opts.ReadOnly {
		err = cur.sync()
	}
	if cerr := cur.close(); err == nil {
		err = cerr
	}
	if d.marker != nil {
		if cerr := d.marker.Close(); err == nil {
			err = cerr
		}
	}
	return fault.Wrap(err, fault.Internal, "store.close", d.dir)
}

func get(r pebble.Reader, key []byte) ([]byte, bool, error) {
	v, closer, err := r.Get(key)
	if err == pebble.ErrNotFound {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, fault.Wrap(err, fault.Internal, "store.get", "")
	}
	out := append(make([]byte, 0, len(v)), v...)
	return out, true, fault.Wrap(closer.Close(), fault.Internal, "store.get", "")
}

func scan(r pebble.Reader, lower, upper []byte, fn func(key, value []byte) bool) error {
	return iterate(r, lower, upper, (*pebble.Iterator).First, (*pebble.Iterator).Next, fn)
}

func scanBack(r pebble.Reader, lower, upper []byte, fn func(key, value []byte) bool) error {
	return iterate(r, lower, upper, (*pebble.Iterator).Last, (*pebble.Iterator).Prev, fn)
}

func iterate(r pebble.Reader, lower, upper []byte, begin, next func(*pebble.Iterator) bool, fn func(key, value []byte) bool) error {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: bytes.Clone(lower), UpperBound: bytes.Clone(upper)})
	if err != nil {
		return fault.Wrap(err, fault.Internal, "store.scan", "")
	}
	defer it.Close()
	return visit(it, begin, next, fn)
}

func visit(it *pebble.Iterator, begin, next func(*pebble.Iterator) bool, fn func(key, value []byte) bool) error {
	for ok := begin(it); ok; ok = next(it) {
		v, err := it.ValueAndErr()
		if err != nil {
			return fault.Wrap(err, fault.Internal, "store.scan", "")
		}
		if !fn(it.Key(), v) {
			break
		}
	}
	return fault.Wrap(it.Error(), fault.Internal, "store.scan", "")
}

package replication

import (
	"errors"
	"os"
	"path/filepath"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"muster/internal/storage/smallfile"
)

// boltLog is a log store on bbolt whose file can be rewritten while Raft uses it. bbolt leaves deleted records in its
// free pages.
type boltLog struct {
	path string

	mu     sync.RWMutex // held for writing while db is replaced or closed
	db     *raftboltdb.BoltStore
	closed bool
}

func openBoltLog(path string) (*boltLog, error) {
	db, err := openBolt(path)
	if err != nil {
		return nil, err
	}
	return &boltLog{path: path, db: db}, nil
}

// rewrite replaces the file by a copy without free pages. Both have the same records and votes, so a crash may leave
// either. If the file cannot be opened again, the store stays closed and its next write ends the process.
func (b *boltLog) rewrite() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return bbolterrors.ErrDatabaseNotOpen
	}
	if err := b.db.Close(); err != nil {
		return err
	}

	copied := b.path + ".new"
	failure := copyBolt(b.path, copied)
	if failure == nil {
		failure = os.Rename(copied, b.path)
	}

	if failure != nil {
		_ = os.Remove(copied) // it may have filled the disk
	} else if err := smallfile.SyncDir(vfs.Default, filepath.Dir(b.path)); err != nil {
		return err // no record may be acknowledged from a file whose name a power loss could take back
	}

	db, err := openBolt(b.path)
	if err != nil {
		return err
	}
	b.db = db
	return failure
}

func copyBolt(from, to string) (err error) {
	defer recoverCorruption(from, 0, &err)()
	if err := os.RemoveAll(to); err != nil { // left by a crash
		return err
	}

	source, err := bbolt.Open(from, 0o600, &bbolt.Options{ReadOnly: true, Timeout: boltLockWait})
	if err != nil {
		return err
	}
	defer source.Close()

	target, err := bbolt.Open(to, 0o600, &bbolt.Options{Timeout: boltLockWait, NoFreelistSync: true})
	if err != nil {
		return err
	}
	err = bbolt.Compact(target, source, 0)
	return errors.Join(err, target.Close())
}

// Close closes the file.
func (b *boltLog) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	return b.db.Close()
}

// FirstIndex implements raft.LogStore.
func (b *boltLog) FirstIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.FirstIndex()
}

// LastIndex implements raft.LogStore.
func (b *boltLog) LastIndex() (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.LastIndex()
}

// GetLog implements raft.LogStore.
func (b *boltLog) GetLog(index uint64, out *raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.GetLog(index, out)
}

// StoreLog implements raft.LogStore.
func (b *boltLog) StoreLog(l *raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.StoreLog(l)
}

// StoreLogs implements raft.LogStore.
func (b *boltLog) StoreLogs(logs []*raft.Log) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.StoreLogs(logs)
}

// DeleteRange implements raft.LogStore.
func (b *boltLog) DeleteRange(lo, hi uint64) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.DeleteRange(lo, hi)
}

// Set implements raft.StableStore.
func (b *boltLog) Set(key, val []byte) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.Set(key, val)
}

// Get implements raft.StableStore.
func (b *boltLog) Get(key []byte) ([]byte, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.Get(key)
}

// SetUint64 implements raft.StableStore.
func (b *boltLog) SetUint64(key []byte, val uint64) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.SetUint64(key, val)
}

// GetUint64 implements raft.StableStore.
func (b *boltLog) GetUint64(key []byte) (uint64, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.db.GetUint64(key)
}

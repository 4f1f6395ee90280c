package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/internal/storage/smallfile"
	"muster/replication/pki"
)

// A deduplicated backup stores its SSTables in the pool, under IDs that derive from their content. Its .mbk file holds
// the manifest and the checkpoints' other files.

func sstableID(clusterKey pki.Secret, digest []byte) string {
	return hex.EncodeToString(derive(clusterKey, "sstable", string(digest)))[:backupstore.IDSize-len(backupstore.SSTableSuffix)] + backupstore.SSTableSuffix
}

func isSSTableID(id string) bool {
	return len(id) == backupstore.IDSize && strings.HasSuffix(id, backupstore.SSTableSuffix) && strings.Trim(id, "0123456789abcdef") == ""
}

// copySSTable copies a local SSTable to w and returns its pool ID.
func copySSTable(w io.Writer, clusterKey pki.Secret, path string, size int64) (string, error) {
	sum := sha256.New()
	err := copyIn(io.MultiWriter(w, sum), path, size)
	return sstableID(clusterKey, sum.Sum(nil)), err
}

// sstable is a pooled file of a checkpoint.
type sstable struct {
	id, path string
	size     int64
}

// sstables returns the backup's pooled files, with their paths in dirs.
func (m *Manifest) sstables(dirs folders) (all []sstable) {
	for i, dir := range dirs.of(m) {
		state := m.parts()[i]
		for _, f := range state.Files {
			if id := state.Pooled[f.Name]; id != "" {
				all = append(all, sstable{id, filepath.Join(dir, f.Name), f.Size})
			}
		}
	}
	return all
}

// idCacheFile, in Source.Temp, caches the pool IDs of the last backup's SSTables, so that the next one reads only new
// files. Without it, they are all read again.
const idCacheFile = "sstable-ids.json"

func (j *job) idCache() string { return filepath.Join(j.src.Temp, idCacheFile) }

// identifySSTables enters the pool ID of every SSTable in the manifest.
func (j *job) identifySSTables() error {
	key := j.src.Identity.ClusterKey
	cached, current := map[string]string{}, map[string]string{}
	_ = smallfile.ReadJSON(vfs.Default, j.idCache(), &cached)
	for i, dir := range j.dirs.of(&j.m.Manifest) {
		state := j.m.parts()[i]
		state.Pooled = map[string]string{}
		for _, f := range state.Files {
			if filepath.Ext(f.Name) != ".sst" {
				continue
			}
			path := filepath.Join(dir, f.Name)
			info, err := os.Stat(path)
			if err != nil {
				return err
			}
			// Names repeat after a snapshot transfer. The checkpoint's hard link has the original's modification time.
			stamp := fmt.Sprintf("%s %d %s %d %d", PoolOf(key), i, f.Name, f.Size, info.ModTime().UnixNano())
			id := cached[stamp]
			if !isSSTableID(id) {
				if id, err = copySSTable(io.Discard, key, path, f.Size); err != nil {
					return err
				}
			}
			state.Pooled[f.Name], current[stamp] = id, id
			if err := j.meter.advance(identifyShare(f.Size)); err != nil {
				return err
			}
		}
	}
	doc, _ := json.Marshal(current) // strings
	_ = smallfile.WriteAtomic(vfs.Default, j.idCache(), doc)
	return nil
}

// identifyShare is the part of an SSTable's size that counts as progress when its ID is known.
func identifyShare(size int64) int64 { return size / 4 }

// storeSSTables uploads the SSTables that the pool lacks.
func (j *job) storeSSTables(pool *poolWriter, progress *meter) error {
	for _, t := range j.m.sstables(j.dirs) {
		err := pool.ensure(progress.ctx, t.id, t.size, func(w io.Writer) error {
			id, err := copySSTable(w, pool.key, t.path, t.size)
			if err == nil && id != t.id {
				_ = os.Remove(j.idCache())
				return fault.New(fault.Internal, "backup.write", t.path,
					"the SSTable "+filepath.Base(t.path)+" has changed on this node's disk, so no backup was written; check the disk")
			}
			return err
		})
		if err == nil {
			err = progress.advance(t.size - identifyShare(t.size))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

var errNeedsPool = fault.New(fault.NotAcceptable, "backup.read", "", textBackupNeedsPool.Text())

// fetchSSTables completes the unpacked checkpoints from the pool. It continues after a lost SSTable, to find them all.
func (b *unpacked) fetchSSTables(in Input) error {
	var lost []string
	onlyMessages := true
	for _, t := range b.m.sstables(b.dirs) {
		done := b.meter.done + t.size
		err := b.downloads.provide(b.key, t, func(path string) error {
			return b.poolReader(in).read(b.meter.ctx, t.id, func(r io.Reader) error { return copyOut(io.TeeReader(r, b.meter), path, t.size) })
		})
		if lostObject(err) {
			lost = append(lost, t.id)
			onlyMessages = onlyMessages && filepath.Dir(t.path) == b.dirs.message
		} else if err != nil {
			return err
		}
		if err := b.meter.advance(done - b.meter.done); err != nil {
			return err
		}
	}
	return b.offerRest(lostSSTables(b.key, lost...), onlyMessages)
}

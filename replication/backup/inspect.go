package backup

import (
	"context"
	"hash/maphash"
	"maps"
	"path"
	"strings"

	"muster/internal/storage/backupstore"
)

// inspectionBytes bounds what one inspection reads of objects that may have changed; the next one continues. After a
// repository was copied without its modification times, that is all of them.
const inspectionBytes = 256 << 20

// inspectionMemory lets an inspection of an unchanged repository read next to nothing.
type inspectionMemory struct {
	store   string
	seed    maphash.Seed
	listing map[uint64]uint64 // hashes of the previous listing: name → size and modification time
	changed map[string]bool   // objects that two listings have shown differently, and segments that the first one lacked
	settled map[string]bool   // see backupstore.Survey
	indexes map[backupstore.Object][]string
	read    readings
}

// compare notes how a listing differs from the previous one.
func (m *inspectionMemory) compare(store string, objects map[string]backupstore.Object) {
	if m.store != store {
		*m = inspectionMemory{
			store:   store,
			seed:    maphash.MakeSeed(),
			changed: map[string]bool{},
			settled: map[string]bool{},
			indexes: map[backupstore.Object][]string{},
			read:    readings{},
		}
	}

	listing, unchanged := make(map[uint64]uint64, len(objects)), 0
	for name, o := range objects {
		if strings.HasPrefix(path.Base(name), ".") { // temporary
			continue
		}
		key := maphash.String(m.seed, name)
		listing[key] = maphash.Comparable(m.seed, [2]int64{o.Size, o.Modified.UnixNano()})
		if before, known := m.listing[key]; before == listing[key] {
			unchanged++
		} else if known || m.listing != nil && path.Ext(name) == ".seg" { // nothing records a segment's size
			m.changed[name] = true
		}
	}
	if unchanged < len(m.listing) {
		clear(m.settled)
	}

	m.listing = listing
	maps.DeleteFunc(m.changed, func(name string, _ bool) bool { return objects[name].Name == "" })
	maps.DeleteFunc(m.indexes, func(o backupstore.Object, _ []string) bool { return objects[o.Name] != o })
	maps.DeleteFunc(m.read, func(k readingKey, r reading) bool { return objects[k.object.Name] != k.object || !r.lasts() })
}

// Inspect compares what the restores from this cluster's backups need with a store's listing. It reads only new segments
// and objects that the listing puts in doubt. Call it from a single goroutine.
//
// A concurrent expiry can look like damage, but not in two successive surveys.
func (a *Archiver) Inspect(ctx context.Context, s backupstore.Store, v *backupstore.Survey, passphrase string) backupstore.Findings {
	m := &a.inspected
	m.compare(s.String(), v.Objects)
	v.Indexes, v.Settled = m.indexes, m.settled

	j := a.newJudge(s, v, passphrase)
	j.readings, j.budget = m.read, inspectionBytes
	j.doubts = func(n backupstore.Need) bool {
		return m.changed[n.Name] || v.Objects[n.Name].Modified.After(n.Referenced)
	}
	found := j.run(ctx)

	for _, b := range v.Own() {
		if found.Damaged[b.Name].Problem == "" && found.Unknown[b.Name] == nil {
			m.settled[PoolOf(j.pool.key).Index(b.Name)] = true
		}
	}
	return found
}

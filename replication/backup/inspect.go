package backup

import (
	"context"
	"hash/maphash"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// inspectionBytes bounds what one inspection reads of objects that may have changed; the next one continues. After a
// repository was copied without its modification times, that is all of them.
const inspectionBytes = 256 << 20

// inspectionMemory lets an inspection of an unchanged repository read next to nothing.
type inspectionMemory struct {
	store   string
	seed    maphash.Seed
	listing map[uint64]uint64 // hashes of the previous listing: name → size and modification time
	changed map[string]bool   // objects that two listings have shown differently
	settled map[string]bool   // see backupstore.Survey
	indexes map[backupstore.Object][]string
	read    map[backupstore.Object]reading
}

// reading is what an inspection has learned from an object's content.
type reading struct {
	damaged bool
	omitted int64    // uploaded files that a full backup lacks
	stored  []string // uploaded files of a segment
	until   int64    // the last moment that a segment restores, in Unix time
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
			read:    map[backupstore.Object]reading{},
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
		} else if known {
			m.changed[name] = true
		}
	}
	if unchanged < len(m.listing) {
		clear(m.settled)
	}

	m.listing = listing
	maps.DeleteFunc(m.changed, func(name string, _ bool) bool { return objects[name].Name == "" })
	maps.DeleteFunc(m.indexes, func(o backupstore.Object, _ []string) bool { return objects[o.Name] != o })
	maps.DeleteFunc(m.read, func(o backupstore.Object, _ reading) bool { return objects[o.Name] != o })
}

// Inspect compares what the restores from this cluster's backups need with a store's listing, and returns the damage by
// backup. It reads only objects that the listing puts in doubt. Call it from a single goroutine.
//
// A concurrent expiry can look like damage, but not in two successive surveys.
func (a *Archiver) Inspect(ctx context.Context, s backupstore.Store, v *backupstore.Survey, passphrase string) (map[string]backupstore.Damage, error) {
	a.inspected.compare(s.String(), v.Objects)
	v.Indexes, v.Settled = a.inspected.indexes, a.inspected.settled
	in := inspection{
		poolReader:  poolReader{store: s, key: a.identity.ClusterKey},
		memory:      &a.inspected,
		survey:      v,
		passphrase:  passphrase,
		fingerprint: a.Fingerprint(passphrase),
	}

	damaged := map[string]backupstore.Damage{}
	for _, b := range v.Backups {
		_, linked := v.BaseOf(b.Name)
		stored := linked || b.Kind != ""
		if !stored || b.Owner != backupfile.Tag(a.identity.ClusterID) {
			continue
		}

		d, err := in.backup(ctx, b)
		if err != nil {
			return nil, err
		}
		if d.Problem != "" {
			d.Listed = true
			damaged[b.Name] = d
		}
	}
	return damaged, nil
}

// inspection is one call of Inspect.
type inspection struct {
	poolReader
	memory      *inspectionMemory
	survey      *backupstore.Survey
	passphrase  string
	fingerprint uint32
	bytes       int64 // read so far
}

// backup returns the earliest damage of a backup and of the log up to the next one.
func (in *inspection) backup(ctx context.Context, b backupfile.File) (d backupstore.Damage, err error) {
	var absent int64 // uploaded files of the full backup
	err = in.survey.Needs(ctx, b, in.survey.Reach(b), func(n backupstore.Need) (err error) {
		lost := n.Lost
		switch {
		case d.Broken:
			return nil
		case !lost:
			lost, err = in.spoiled(ctx, n)
		case n.Role == backupstore.UploadedFile && n.Segment.Sequence != 0:
			lost, err = in.wasStored(ctx, n)
		}
		if lost && err == nil && n.Role == backupstore.UploadedFile && n.Segment.Sequence == 0 {
			absent++
			lost, err = in.exceedsOmitted(ctx, b, absent)
		}
		if !lost || err != nil {
			return err
		}

		found, err := in.damage(ctx, b, n)
		if found.Broken || d.Problem == "" {
			d = found
		}
		return err
	})

	if err == nil && d.Problem == "" && in.bytes < inspectionBytes {
		in.memory.settled[PoolOf(in.key).Index(b.Name)] = true
	}
	return d, err
}

// damage describes what the loss of an object does to a backup.
func (in *inspection) damage(ctx context.Context, b backupfile.File, n backupstore.Need) (d backupstore.Damage, err error) {
	d = backupstore.Damage{Problem: textChainLost.Text(n.Name), Broken: n.Role != backupstore.UploadedFile}
	if n.Role == backupstore.PoolIndex {
		d.Broken, err = backupstore.Deduplicated(ctx, in.store, b.Name)
	}
	if n.Before.Sequence == 0 {
		return d, err
	}

	r, err := in.readOnce(ctx, segmentNeed(n.Before))
	base, _ := in.survey.BaseOf(b.Name)
	switch until := max(r.until, n.Before.After); {
	case until >= in.survey.Reach(b): // only the next backup needs the object
		return backupstore.Damage{}, err
	case until >= base.From:
		d.Until = time.Unix(until, 0).UTC()
		d.Problem = textChainBroken.Text(d.Problem, moment(d.Until))
	}
	return d, err
}

func segmentNeed(g backupstore.Segment) backupstore.Need {
	return backupstore.Need{Name: g.Name(), Role: backupstore.LogSegment, Segment: g}
}

// spoiled reads a listed object if it may have changed since it was written, and reports whether it is damaged.
func (in *inspection) spoiled(ctx context.Context, n backupstore.Need) (bool, error) {
	o := in.survey.Objects[n.Name]
	r, known := in.memory.read[o]
	doubtful := in.memory.changed[n.Name] || o.Modified.After(n.Referenced)
	switch {
	case n.Role == backupstore.PoolIndex: // Needs has read it
		return false, nil
	case o.Size < sealedSize(0):
		return true, nil
	case known, !doubtful, in.bytes >= inspectionBytes:
		return r.damaged, nil
	}

	r, err := in.readOnce(ctx, n)
	return r.damaged, err
}

// exceedsOmitted reports whether a full backup lacks more uploaded files than it has left out.
func (in *inspection) exceedsOmitted(ctx context.Context, b backupfile.File, absent int64) (bool, error) {
	if receipt, recorded := in.survey.Receipt(b); recorded {
		return absent > receipt.Omitted, nil
	}
	r, err := in.readOnce(ctx, backupstore.Need{Name: b.Name, Role: backupstore.FullBackup})
	return absent > r.omitted, err
}

// wasStored reports whether a segment has stored an uploaded file that its index lists.
func (in *inspection) wasStored(ctx context.Context, n backupstore.Need) (bool, error) {
	r, err := in.readOnce(ctx, segmentNeed(n.Segment))
	return slices.Contains(r.stored, path.Base(n.Name)), err
}

func (in *inspection) readOnce(ctx context.Context, n backupstore.Need) (r reading, err error) {
	o := in.survey.Objects[n.Name]
	if r, known := in.memory.read[o]; known {
		return r, nil
	}

	in.bytes += o.Size
	switch n.Role {
	case backupstore.FullBackup:
		r.omitted, err = in.readBackup(ctx, o)
	case backupstore.LogSegment:
		var s *segment
		if s, err = readSegment(ctx, in.store, in.key, n.Segment); err == nil {
			r.stored, r.until = s.Stored, s.lastPoint().From
		}
	default:
		err = in.authenticate(ctx, path.Base(n.Name))
	}

	r.damaged = lostObject(err) || fault.Is(err, fault.BadRequest)
	if err != nil && !r.damaged {
		return r, err
	}
	if !fault.Is(err, fault.NotFound) { // the file may come back as it was
		in.memory.read[o] = r
	}
	return r, nil
}

// readBackup returns the number of uploaded files that a backup has left out. It authenticates the file if that has
// changed, unless it has another passphrase.
func (in *inspection) readBackup(ctx context.Context, o backupstore.Object) (omitted int64, err error) {
	var m *sealedManifest
	if in.memory.changed[o.Name] {
		m, err = authenticate(ctx, in.store, o.Name, in.passphrase)
	} else {
		m, err = storedManifest(ctx, in.store, o.Name, pki.Secret(in.passphrase))
	}

	base, _ := in.survey.BaseOf(o.Name)
	if Classify(err) == backupfile.Locked && base.Passphrase != in.fingerprint {
		return 0, nil
	}
	if err != nil || m.Uploads == nil {
		return 0, err
	}
	return m.Uploads.Omitted, nil
}

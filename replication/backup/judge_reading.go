package backup

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"io"
	"path"
	"slices"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// maxFailures is the number of unreadable objects in a row after which a judge takes the store to be down.
const maxFailures = 3

// reading is what a judge has learned from an object.
type reading struct {
	err error // see verdictOf

	stored []string // uploaded files of a segment
	until  int64    // the last moment that a segment restores, in Unix time

	pooled     bool   // a full backup's manifest refers to the pool
	sstableSum uint32 // of the IDs in that manifest
	omitted    backupstore.Omissions
}

// readings lets a judge read each object once, although backups share them.
type readings map[readingKey]reading

type readingKey struct {
	object    backupstore.Object
	omissions bool // only those of a full backup were read
}

// object returns what the listing says about an object or, if it is in doubt, what its content does.
func (j *judge) object(ctx context.Context, n backupstore.Need) reading {
	o := j.survey.Objects[n.Name]
	r, known := j.readings[readingKey{object: o}]
	switch {
	case n.Lost:
		return reading{err: errCorrupt}
	case n.Role == backupstore.PoolIndex: // Needs has read it
		return reading{}
	case o.Size < sealedSize(0):
		return reading{err: errCorrupt}
	case known, !j.doubts(n):
		return r
	case j.budget <= 0:
		return reading{err: errPostponed}
	}
	return j.read(ctx, n)
}

func (j *judge) once(key readingKey, read func() reading) reading {
	if r, known := j.readings[key]; known {
		return r
	}
	if j.failures >= maxFailures {
		return reading{err: j.Failure}
	}

	r := read()
	if verdictOf(r.err) == unknown && !errors.Is(r.err, errUnverifiable) {
		j.failures++
		j.Failure = cmp.Or(j.Failure, r.err)
	} else {
		j.failures = 0
	}
	j.readings[key] = r
	return r
}

// lasts reports whether a reading holds for as long as the object is listed unchanged.
func (r reading) lasts() bool {
	if verdictOf(r.err) == unknown {
		return errors.Is(r.err, errUnverifiable)
	}
	return !fault.Is(r.err, fault.NotFound) // the file may come back as it was
}

func (j *judge) read(ctx context.Context, n backupstore.Need) reading {
	o := j.survey.Objects[n.Name]
	return j.once(readingKey{object: o}, func() reading {
		j.budget -= o.Size
		switch n.Role {
		case backupstore.FullBackup:
			return j.readBackup(ctx, n.Name)
		case backupstore.LogSegment:
			s, err := readSegment(ctx, j.pool.store, j.pool.key, n.Segment)
			if err != nil {
				return reading{err: err}
			}
			return reading{stored: s.Stored, until: s.lastPoint().From}
		}
		return reading{err: j.pool.authenticate(ctx, path.Base(n.Name))}
	})
}

// readBackup authenticates a backup's file or, if that may have another passphrase, compares it with its checksum.
func (j *judge) readBackup(ctx context.Context, name string) reading {
	if sums := j.survey.Checksums(name); len(sums) > 0 && !j.hasPassphrase(name) {
		return reading{err: compareChecksum(ctx, j.pool.store, name, sums)}
	}

	m, err := authenticate(ctx, j.pool.store, name, j.passphrase)
	if err != nil {
		return j.unopened(name, err)
	}

	var ids []string
	for _, t := range m.sstables(folders{}) {
		ids = append(ids, t.id)
	}
	return reading{pooled: len(ids) > 0 || m.Uploads != nil && !m.embeds(), sstableSum: backupstore.IndexSum(ids)}
}

// readOmissions reads what a backup has left out from its receipt, or else from its manifest.
func (j *judge) readOmissions(ctx context.Context, b backupfile.File) reading {
	return j.once(readingKey{object: j.survey.Objects[b.Name], omissions: true}, func() reading {
		if receipt, recorded := j.survey.Receipt(b); recorded {
			omitted, err := receipt.Omissions(ctx, j.pool.store)
			return reading{omitted: omitted, err: err}
		}

		m, err := storedManifest(ctx, j.pool.store, b.Name, pki.Secret(j.passphrase))
		if err != nil || m.Uploads == nil {
			return j.unopened(b.Name, err)
		}
		return reading{omitted: backupstore.Omissions{Count: m.Uploads.Omitted}}
	})
}

// hasPassphrase reports whether a backup is known to have the judge's passphrase.
func (j *judge) hasPassphrase(backup string) bool {
	base, linked := j.survey.BaseOf(backup)
	return linked && base.Passphrase == j.fingerprint
}

// unopened keeps another passphrase from counting as damage.
func (j *judge) unopened(backup string, err error) reading {
	if errors.Is(err, errLocked) && !j.hasPassphrase(backup) {
		err = errUnverifiable
	}
	return reading{err: err}
}

func compareChecksum(ctx context.Context, s backupstore.Store, name string, sums []uint32) error {
	r, _, err := s.Get(ctx, name)
	if err != nil {
		return err
	}
	defer r.Close()

	sum := crc32.NewIEEE()
	if err := drain(ctx, io.TeeReader(r, sum)); err != nil {
		return err
	}
	if !slices.Contains(sums, sum.Sum32()) {
		return errDigest
	}
	return nil
}

// authenticate checks a backup's integrity by decrypting all of it, and returns its manifest. It writes nothing to
// disk.
func authenticate(ctx context.Context, s backupstore.Store, name, passphrase string) (*sealedManifest, error) {
	r, _, err := s.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	o, err := newOpener(r, pki.Secret(passphrase))
	if err != nil {
		return nil, err
	}
	m, err := readManifest(o)
	if err != nil {
		return nil, err
	}
	return m, drain(ctx, o)
}

func drain(ctx context.Context, r io.Reader) error {
	_, err := io.Copy(&meter{ctx: ctx}, r)
	return err
}

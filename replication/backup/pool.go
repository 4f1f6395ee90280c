package backup

import (
	"context"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"io"
	"strings"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/outside"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
	"muster/store"
)

// The backups in a backup store share one directory of SSTables and uploaded files, the pool. The pool's file names and encryption
// keys derive from the cluster key, which backups contain only in their encrypted manifests. The pool therefore reveals
// no download URL, and a new passphrase does not invalidate it.
//
// A pooled file is encrypted in the same format as a backup, but has its own magic string, and random bytes in place of
// the Argon2 parameters.

const (
	poolMagic     = "MUSTERUP\x01"
	fipsPoolMagic = "MUSTERUP\x02" // see fips_cipher.go
)

func derive(clusterKey pki.Secret, parts ...string) []byte {
	mac := hmac.New(sha256.New, clusterKey)
	mac.Write([]byte("muster backup pool\x00" + strings.Join(parts, "\x00")))
	return mac.Sum(nil)
}

// PoolOf derives from a cluster key the name of the directory in which that cluster's backups share files.
func PoolOf(clusterKey pki.Secret) backupstore.Pool {
	return backupstore.Pool("muster-files-" + hex.EncodeToString(derive(clusterKey, "name")[:6]))
}

func poolID(clusterKey pki.Secret, u Upload) string {
	return hex.EncodeToString(derive(clusterKey, "id", u.Name, string(u.Digest))[:backupstore.IDSize/2])
}

func poolCipher(clusterKey pki.Secret, id string, header []byte) (cipher.AEAD, error) {
	key := derive(clusterKey, "key", id, string(header))
	if string(header[:len(fipsPoolMagic)]) == fipsPoolMagic {
		return newCTRHMAC(key)
	}
	return newGCM(key)
}

// Store writes a backup to a backup store. Uploaded files, and with src.Deduplicate the SSTables, go into the pool, unless
// intact copies are there.
func Store(ctx context.Context, to backupstore.Store, name string, passphrase pki.Secret, src Source, progress Progress) (*Manifest, error) {
	j, err := start(ctx, passphrase, src, progress)
	defer j.close()
	if err != nil {
		return nil, err
	}
	if err := j.link(ctx, to, name); err != nil {
		return nil, writeFault(err)
	}
	if src.Deduplicate {
		if err := j.identifySSTables(); err != nil {
			return nil, writeFault(err)
		}
	}
	if j.m.Uploads != nil || j.m.Deduplicated() {
		err := inspect(j.dirs.control, src.Machines.Control, func(control *fsm.Machine) error { return j.fillPool(to, name, control) })
		if err != nil {
			return nil, writeFault(err)
		}
	}
	size, err := j.finalizeManifest()
	if err == nil {
		err = j.storeFile(to, name, size)
	}
	return &j.m.Manifest, writeFault(err)
}

// storeFile stores the backup's receipt, its file and its checksum.
func (j *job) storeFile(to backupstore.Store, backup string, size int64) error {
	ctx := j.meter.ctx
	r := j.receipt
	r.Backup, r.Size, r.Linked = backup, size, j.m.Continued != nil
	if err := r.Write(ctx, to, j.omitted); err != nil {
		return err
	}

	sum := crc32.NewIEEE()
	err := backupstore.Write(ctx, to, backup, size, func(w io.Writer) error { return j.write(io.MultiWriter(w, sum)) })
	if err == nil {
		_ = backupstore.WriteChecksum(ctx, to, backup, sum.Sum32()) // the backup exists, and its passphrase can verify it
	}
	return err
}

// fillPool stores the backup's SSTables and uploaded files. The index comes first: it protects them from expiry, also
// after an interruption, so the next attempt sends only the rest.
func (j *job) fillPool(to backupstore.Store, backup string, control fsm.Reader) error {
	ctx := j.meter.ctx
	if err := j.writeIndex(to, backup, control); err != nil {
		return err
	}
	pool, err := openPool(ctx, to, j.src.Identity, &j.receipt)
	if err != nil {
		return err
	}
	if err = pool.checkRoom(j.m.sstables(j.dirs)); err == nil {
		err = j.storeSSTables(pool, j.meter)
	}
	if err != nil {
		if outside.ClassOf(err) == outside.Refused || store.Full(err) { // not an interruption: let expiry free the space
			_ = to.Delete(ctx, PoolOf(pool.key).Index(backup))
		}
		return err
	}
	if err := j.storeUploads(pool, control); err != nil {
		return err
	}

	if j.m.Deduplicated() {
		// An expiry that began before the index existed may have deleted an SSTable that was counted as stored.
		if err := pool.list(ctx); err != nil {
			return err
		}
		if err := j.storeSSTables(pool, &meter{ctx: ctx}); err != nil {
			return err
		}
	}

	j.receipt.Lock, err = to.ExtendLocks(ctx, j.receipt.Pool.Index(backup), pool.reused)
	return err
}

func (j *job) writeIndex(to backupstore.Store, backup string, control fsm.Reader) error {
	key := j.src.Identity.ClusterKey
	var ids []string
	for _, t := range j.m.sstables(j.dirs) {
		ids = append(ids, t.id)
	}
	if j.m.Uploads != nil {
		_ = j.src.Machines.Uploads.each(control, func(u Upload) error {
			ids = append(ids, poolID(key, u))
			return nil
		})
	}

	j.receipt.Pool, j.receipt.IndexSum = PoolOf(key), backupstore.IndexSum(ids)
	return backupstore.WriteIndex(j.meter.ctx, to, PoolOf(key).Index(backup), ids)
}

func (j *job) storeUploads(pool *poolWriter, control fsm.Reader) error {
	ctx, set := j.meter.ctx, j.m.Uploads
	if set == nil {
		return nil
	}
	set.Pool = string(PoolOf(pool.key))
	return j.src.Machines.Uploads.each(control, func(u Upload) error {
		id, done := poolID(pool.key, u), j.meter.done+u.Size
		err := pool.ensure(ctx, id, u.Size, func(w io.Writer) error {
			_, err := j.src.OpenUpload.fetch(ctx, io.MultiWriter(w, j.meter), u)
			return err
		})
		if unreadable(err) {
			set.omit(err)
			j.omitted = append(j.omitted, id)
		} else if err != nil {
			return err
		}
		return j.meter.advance(done - j.meter.done)
	})
}

// readPool reads a backup's uploaded files from the shared pool directory and passes them to b.sink. It fails if files
// that the backup stored are now missing or damaged, unless in.AllowMissing is set.
func (b *unpacked) readPool(in Input, control fsm.Reader, uploads Uploads) error {
	pool, from := PoolOf(b.key), in.pool()
	var lost []string // names of the first few missing or damaged files, for the error message
	set := b.m.Uploads
	missing, omitted := 0, in.omissions(b.meter.ctx, set)
	b.meter.total -= set.Bytes
	set.Count, set.Bytes = 0, 0 // count again, because replaying the archived log may have added or deleted files
	_ = uploads.each(control, func(u Upload) error { set.Count, set.Bytes = set.Count+1, set.Bytes+u.Size; return nil })
	b.meter.total += set.Bytes
	err := uploads.each(control, func(u Upload) error {
		id, done := poolID(b.key, u), b.meter.done+u.Size
		err := error(errLocked)
		if b.sink.has(u) {
			err = nil
		} else if from != nil {
			err = b.poolReader(in).read(b.meter.ctx, id, func(r io.Reader) error { return b.sink.put(io.TeeReader(r, b.meter), u) })
		}
		switch {
		case lostObject(err) && (b.omitted[id] || omitted.Excuse(id)):
		case lostObject(err):
			if missing++; len(lost) < 3 {
				lost = append(lost, pool.Object(id))
			}
		case err != nil:
			return readFault(in.Path, err)
		}
		return b.meter.advance(done - b.meter.done)
	})
	if err == nil && missing > 0 && !in.AllowMissing {
		return fault.New(fault.BadRequest, "backup.read", in.Path, fmt.Sprintf("%d of %d uploaded files are missing or damaged in the directory %s, "+
			"which must be next to the backup (for example %s); muster restore --allow-missing-files restores everything else", missing, set.Count, pool, strings.Join(lost, ", ")))
	}
	return err
}

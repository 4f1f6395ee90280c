package backup

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
	"muster/replication/pki"
)

// Bounds of the earlier backup files that a verification reads, from the latest back. Each of them may be a whole copy
// of the database.
const (
	earlierBytes = 1 << 30  // after which it opens no further file
	openingCost  = 16 << 20 // bytes that a file counts in addition, for deriving its key
)

// Verify checks the integrity of this cluster's retained log archive, its latest full backups, their uploaded files, and
// the SSTables of all backups that the log continues.
// It unpacks nothing, so it needs no disk space.
//
// It writes the result, including any damage found, to the backup store. An error means that no result was stored.
func (a *Archiver) Verify(ctx context.Context, s backupstore.Store, passphrase string) error {
	return a.verify(ctx, s, passphrase, map[string]bool{})
}

// VerifyRest is Verify right after a full backup. It leaves out the shared files that the backup has read.
func (a *Archiver) VerifyRest(ctx context.Context, s backupstore.Store, passphrase string) error {
	pool, base := PoolOf(a.identity.ClusterKey), a.Status().Base.Backup
	v, err := backupstore.NewSurvey(ctx, s, backupstore.Owner{ID: a.identity.ClusterID}, pool)
	if err == nil {
		err = v.List(ctx)
	}
	if err != nil {
		return err
	}

	reused, begun := map[string]bool{}, v.Objects[pool.Index(base)].Modified
	for _, b := range v.Backups {
		receipt, recorded := v.Receipt(b) // a release that writes none reads nothing
		if b.Name != base || !recorded || receipt.Omitted > 0 {
			continue
		}
		err = v.Needs(ctx, b, backupstore.OnlyBackup, func(n backupstore.Need) error {
			if !n.Lost && v.Objects[n.Name].Modified.Before(begun) {
				reused[path.Base(n.Name)] = true
			}
			return nil
		})
	}
	if err != nil {
		return err
	}
	return a.verify(ctx, s, passphrase, reused)
}

// filesToRead selects the latest base backup, and earlier ones within earlierBytes.
func (a *Archiver) filesToRead(latestFirst []backupfile.File, catalog backupstore.Catalog, latest string) map[string]bool {
	selected, bytes := map[string]bool{latest: true}, int64(0)
	for _, b := range latestFirst {
		base, _ := catalog.BaseOf(b.Name)
		if base.Timeline.Of(a.identity.ClusterID) && !selected[b.Name] && bytes < earlierBytes {
			selected[b.Name] = true
			bytes += b.Bytes + openingCost
		}
	}
	return selected
}

// verify takes the IDs of pooled objects that are known to be intact.
func (a *Archiver) verify(ctx context.Context, s backupstore.Store, passphrase string, intact map[string]bool) error {
	key, status := a.identity.ClusterKey, a.Status()
	backups, catalog, err := backupstore.Inventory(ctx, s)
	if err != nil {
		return err
	}
	before, err := catalog.ReadVerification(ctx, s, a.identity.ClusterID)
	if err != nil {
		return err
	}
	now, err := a.now()
	if err != nil {
		return err
	}
	result := backupstore.Verification{Time: now, Base: status.Base.Backup, Damaged: map[string]backupstore.Damage{}}
	selected := a.filesToRead(backups, catalog, status.Base.Backup)
	for _, t := range catalog.Timelines(a.identity.ClusterID) {
		chain, err := openChain(ctx, s, key, t)
		if err != nil {
			return err
		}
		bases := catalog.BasesOf(t, chain.head)
		for i, b := range bases {
			v := verifier{poolReader: poolReader{s, key, true}, intact: intact}
			if err := v.segments(ctx, chain.from(b), bases[i+1:]); err != nil {
				return err
			}
			earlier, suspect := before.Damaged[b.Backup]
			if earlier.Unpacked || b.Passphrase != a.Fingerprint(passphrase) { // it cannot be checked again
				if earlier.Broken && earlier.Until.IsZero() {
					v.damage = earlier
				}
			} else if suspect || selected[b.Backup] {
				if err := v.base(ctx, b, passphrase); err != nil {
					return err
				}
			}
			if err := v.sstables(ctx, b.Backup); err != nil {
				return err
			}
			if v.damage.Problem != "" {
				result.Damaged[b.Backup] = v.damage
			}
		}
	}
	if _, catalog, err = backupstore.Inventory(ctx, s); err != nil {
		return err
	}
	current, err := catalog.ReadVerification(ctx, s, a.identity.ClusterID)
	if err != nil {
		return err
	}
	for name, d := range current.Damaged {
		_, found := result.Damaged[name]
		checked := !d.Listed && d.Found.After(before.Damaged[name].Found) // manually, meanwhile
		onlyListed := d.Listed && !found
		if checked || onlyListed {
			result.Damaged[name] = d
		}
	}
	return result.Write(ctx, s, a.identity.ClusterID)
}

// verifier looks for damage in one full backup and in the log that was archived after that backup.
type verifier struct {
	poolReader
	intact map[string]bool // results by ID: backups share files, and each is read once
	damage backupstore.Damage
}

// segments checks the archive segments after a full backup, and their uploaded files. It stops at the time of the next
// full backup, later[0], if there is one.
func (v *verifier) segments(ctx context.Context, chain *chainReader, later []backupstore.Base) error {
	for len(later) == 0 || chain.until.Unix() < later[0].From {
		s, err := chain.next(ctx)
		if broken, ok := errors.AsType[*brokenChain](err); ok {
			v.damage = backupstore.Damage{Problem: broken.Error(), Broken: true, Until: broken.until}
			return nil
		}
		if s == nil {
			return err
		}
		if err := v.files(ctx, s.Stored, 0); err != nil {
			return err
		}
	}
	return nil
}

// files checks the integrity of the backed-up uploaded files with the given IDs. The last argument is the number of
// files that the backup left out; that many may be missing without counting as damage.
func (v *verifier) files(ctx context.Context, ids []string, omitted int64) error {
	for _, id := range ids {
		if v.intact[id] {
			continue
		}
		name := PoolOf(v.key).Object(id)
		switch err := v.authenticate(ctx, id); {
		case err == nil:
			v.intact[id] = true
		case lostObject(err) && omitted > 0: // the pool may have a damaged copy of a file that was left out
			omitted--
		case lostObject(err):
			v.lost(name)
		default:
			return err
		}
	}
	return nil
}

// index returns the IDs in a backup's index that belong to SSTables, or else the others.
func (v *verifier) index(ctx context.Context, backup string, sstables bool) (ids []string, err error) {
	err = backupstore.ReadIndex(ctx, v.store, PoolOf(v.key).Index(backup), func(id string) {
		if isSSTableID(id) == sstables {
			ids = append(ids, id)
		}
	})
	return ids, err
}

// sstables checks the pooled SSTables of a backup, whatever its passphrase.
func (v *verifier) sstables(ctx context.Context, backup string) error {
	if pooled, err := backupstore.Deduplicated(ctx, v.store, backup); err != nil || !pooled {
		return err
	}
	ids, err := v.index(ctx, backup, true)
	if lostIndex(err) || err == nil && len(ids) == 0 {
		v.damage = indexDamage(v.key, backup)
		return nil
	} else if err != nil {
		return err
	}
	var lost []string
	for _, id := range ids {
		if _, known := v.intact[id]; !known {
			err := v.authenticate(ctx, id)
			if err != nil && !lostObject(err) {
				return err
			}
			v.intact[id] = err == nil
		}
		if !v.intact[id] {
			lost = append(lost, id)
		}
	}
	if err := lostSSTables(v.key, lost...); err != nil && !v.damage.Unpacked {
		v.damage = backupstore.Damage{Problem: fault.Explain(err), Broken: true}
	}
	return nil
}

func (v *verifier) lost(name string) {
	if v.damage.Problem == "" {
		v.damage.Problem = textChainLost.Text(name)
	}
}

func (v *verifier) base(ctx context.Context, b backupstore.Base, passphrase string) error {
	m, err := authenticate(ctx, v.store, b.Backup, passphrase)
	if lostObject(err) || fault.Is(err, fault.BadRequest) {
		v.damage = backupstore.Damage{Problem: fault.Explain(err), Broken: true}
		return nil
	}
	if err != nil {
		return err
	}
	if m.Deduplicated() { // the index is not authenticated, but expiry and verification rely on it
		listed, err := v.index(ctx, b.Backup, true)
		if err != nil && !lostIndex(err) {
			return err
		}
		if !slices.EqualFunc(m.sstables(folders{}), listed, func(t sstable, id string) bool { return t.id == id }) {
			v.damage = indexDamage(v.key, b.Backup)
		}
	}
	if m.Uploads == nil {
		return nil
	}
	ids, err := v.index(ctx, b.Backup, false)
	if lostIndex(err) {
		v.lost(PoolOf(v.key).Index(b.Backup))
	} else if err != nil {
		return err
	}
	return v.files(ctx, ids, m.Uploads.Omitted)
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

package backupstore

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
)

const recordDir = RepositoryDir + "/catalog"

// Record is the catalog's entry for a full backup. It is written first, and takes effect when the backup exists.
type Record struct {
	Backup string
	Kind   backupfile.Kind
	Owner  string // tag of the cluster ID; "": unknown
	Taken  time.Time

	pool Pool // in which the backup has an index, or noPool; "": it is not known to be complete
}

const noPool Pool = "none"

// promised reports whether a record is that of a complete scheduled backup from after a time.
func (r Record) promised(since time.Time) bool {
	return r.pool != "" && r.Kind == backupfile.Scheduled && r.Taken.After(since)
}

func (r Record) name() string {
	return fmt.Sprintf("%s/%d_%s_%s_%s_%s", recordDir, r.Taken.Unix(), r.Kind, r.Owner, r.pool, strings.TrimSuffix(r.Backup, backupfile.Ending))
}

func parseRecord(name string) (Record, bool) {
	fields := strings.SplitN(path.Base(name), "_", 5)
	if len(fields) < 5 {
		return Record{}, false
	}
	taken, err := strconv.ParseInt(fields[0], 10, 64)
	r := Record{Backup: fields[4] + backupfile.Ending, Kind: backupfile.Kind(fields[1]), Owner: fields[2], Taken: time.Unix(taken, 0).UTC(), pool: Pool(fields[3])}
	return r, err == nil && r.Kind != "" && isHex(r.Owner) && backupfile.Valid(r.Backup) && r.name() == name
}

// Write adds the record to the catalog.
func (r Record) Write(ctx context.Context, s Store) error { return putEmpty(ctx, s, r.name()) }

// Complete records that a backup is stored, and whether it has an index in the pool, so that the loss of either is noticed.
func (r Record) Complete(ctx context.Context, s Store, pool Pool) error {
	indexed, err := Exists(ctx, s, pool.Index(r.Backup))
	if err != nil {
		return err
	}
	if r.pool = noPool; indexed {
		r.pool = pool
	}
	return r.Write(ctx, s)
}

// Exists reports whether a store has an object.
func Exists(ctx context.Context, s Store, name string) (bool, error) {
	r, _, err := s.Get(ctx, name)
	if fault.Is(err, fault.NotFound) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	r.Close()
	return true, nil
}

// Lost returns the cluster's scheduled backups from after a time that the catalog lists and the store lacks, the oldest first.
func (c Catalog) Lost(ctx context.Context, s Store, owner Owner, since time.Time) (names []string, err error) {
	for _, r := range c.records {
		if c.stored[r.Backup] || !r.promised(since) || owner.Foreign(backupfile.File{Owner: r.Owner}) {
			continue
		}
		if stored, err := Exists(ctx, s, r.Backup); err != nil { // it may be newer than the listing
			return nil, err
		} else if !stored {
			names = append(names, r.Backup)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// Inventory returns a store's backups, the latest first, and its catalog. A backup without a record has no Kind.
func Inventory(ctx context.Context, s Store) ([]backupfile.File, Catalog, error) {
	all, err := Backups(ctx, s)
	if err != nil {
		return all, Catalog{}, err
	}
	c, err := readCatalog(ctx, s, all)
	if err != nil {
		return all, c, err
	}
	byBackup := map[string]Record{}
	err = s.List(ctx, recordDir, false, func(o Object) {
		if r, ok := parseReceipt(o.Name); ok {
			c.receipts[r.Backup] = append(c.receipts[r.Backup], r)
			c.pools[r.Backup] = cmp.Or(r.Pool, noPool)
		}
		if backup, sum, ok := parseChecksum(o.Name); ok {
			c.checksums[backup] = append(c.checksums[backup], sum)
		}
		if r, ok := parseRecord(o.Name); ok {
			c.pools[r.Backup] = cmp.Or(c.pools[r.Backup], r.pool)
			if c.records = append(c.records, r); byBackup[r.Backup].Kind != backupfile.Manual {
				byBackup[r.Backup] = r
			}
		}
	})
	for i, b := range all {
		r, ok := byBackup[b.Name]
		if !ok {
			r = c.guessRecord(b)
		}
		all[i].Kind, all[i].Owner, all[i].Taken = r.Kind, r.Owner, r.Taken

		receipt, recorded := c.Receipt(b)
		all[i].LockUnknown = receipt.Lock == LockUnknown
		emptyIndex := recorded && receipt.IndexSum == IndexSum(nil)
		if pool := c.pools[b.Name]; pool != noPool && !emptyIndex {
			all[i].Needs = string(pool)
		}
	}
	return all, c, err
}

// BaseOf returns the link of a backup to the archived log.
func (c Catalog) BaseOf(backup string) (Base, bool) {
	i := slices.IndexFunc(c.Bases, func(b Base) bool { return b.Backup == backup })
	if i < 0 {
		return Base{}, false
	}
	return c.Bases[i], true
}

package backupstore

import (
	"context"
	"hash/crc32"
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
)

// Survey is the listing of a repository, against which Needs checks a restore.
type Survey struct {
	Catalog
	Backups []backupfile.File // the latest first
	Objects map[string]Object // the backups, the pool and the cluster's segments; by name

	// Indexes, if not nil, retains the content of small indexes from one survey to the next.
	Indexes map[Object][]string
	// Settled names indexes of full backups whose files Needs leaves out, because the caller has checked them before.
	Settled map[string]bool

	store  Store
	owner  Owner
	pool   Pool
	heads  map[Timeline]Head // zero: missing or damaged
	chains map[Timeline]Chain
}

// smallIndex is the largest index that Survey.Indexes retains, in bytes. It admits those of segments, which are many.
const smallIndex = 16 << 10

// NewSurvey lists the backups and the catalog of a repository, the archived log of the owner's ID, and the pool.
func NewSurvey(ctx context.Context, s Store, owner Owner, pool Pool) (v *Survey, err error) {
	v = &Survey{
		Objects: map[string]Object{},
		store:   s,
		owner:   owner,
		pool:    pool,
		heads:   map[Timeline]Head{},
		chains:  map[Timeline]Chain{},
	}
	v.Backups, v.Catalog, err = Inventory(ctx, s)
	if err != nil {
		return nil, err
	}

	for _, b := range v.Backups {
		v.add(Object{b.Name, b.Bytes, b.Written})
	}
	return v, v.list(ctx)
}

func (v *Survey) add(o Object) {
	o.Modified = o.Modified.UTC() // so that objects can be compared
	v.Objects[o.Name] = o
}

// list adds the archived log and the pool. Writers store an object before whatever refers to it,
// and a survey reads in the opposite order, so a backup in progress never looks like a loss.
func (v *Survey) list(ctx context.Context) error {
	for _, t := range v.Timelines(v.owner.ID) {
		head, err := t.ReadHead(ctx, v.store)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}

		v.heads[t] = head
		if v.chains[t], err = t.listChain(ctx, v.store, head, v.add); err != nil {
			return err
		}
	}

	return v.store.List(ctx, string(v.pool), true, v.add)
}

// afterLog reports whether log archiving is known to have ended well before a time.
func (v *Survey) afterLog(t time.Time) bool {
	for _, head := range v.heads {
		if head.Written.IsZero() || recent(head.Written, t) {
			return false
		}
	}
	return len(v.heads) > 0
}

// readIndex returns the IDs in a listed index.
func (v *Survey) readIndex(ctx context.Context, index Object) ([]string, error) {
	ids, cached := v.Indexes[index]
	if cached {
		return ids, nil
	}

	err := ReadIndex(ctx, v.store, index.Name, func(id string) { ids = append(ids, id) })
	if err == nil && v.Indexes != nil && index.Size <= smallIndex {
		v.Indexes[index] = ids
	}
	return ids, err
}

// IndexSum returns the checksum of an index's IDs, for Receipt.IndexSum.
func IndexSum(ids []string) (sum uint32) {
	for _, id := range ids {
		sum = crc32.Update(sum, crc32.IEEETable, []byte(id))
	}
	return sum
}

// Own returns the backups that nodes with the owner's ID have stored or adopted, the latest first.
func (v *Survey) Own() []backupfile.File {
	own := slices.DeleteFunc(slices.Clone(v.Backups), func(b backupfile.File) bool {
		_, linked := v.BaseOf(b.Name)
		return !linked && b.Kind == "" || b.Owner != backupfile.Tag(v.owner.ID)
	})
	slices.SortStableFunc(own, func(a, b backupfile.File) int { return b.Taken.Compare(a.Taken) })
	return own
}

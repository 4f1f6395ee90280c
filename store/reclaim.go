package store

import (
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"muster/internal/fault"
)

const (
	minGarbage   = 1 << 20 // bytes that a table's tombstones must free to be worth a compaction
	overlapRatio = 10      // Pebble ends a table when it overlaps this many tables of the next level
)

// Garbage describes the deleted rows that still take space in the store's tables. The sizes are Pebble's estimates.
type Garbage struct {
	Bytes int64 // 0: nothing is worth a compaction
	Room  int64 // free bytes that Reclaim needs
	Store int64 // size of all tables, in bytes

	table pebble.SSTableInfo // whose tombstones free the most
}

// Garbage returns what Reclaim can free. Deletions count from shortly after they have reached a table.
func (d *DB) Garbage() (found Garbage, err error) {
	g, err := d.use()
	if err != nil {
		return found, err
	}
	defer g.users.Done()

	levels, err := g.pebble.SSTables()
	if err != nil {
		return found, fault.Wrap(err, fault.CodeOf(err), "store.reclaim", d.dir)
	}

	var largest, most int64
	for _, t := range slices.Concat(levels...) {
		found.Store += int64(t.Size)
		largest = max(largest, int64(t.Size))
	}
	for _, t := range slices.Concat(levels[:len(levels)-1]...) {
		frees := int64(t.TableStats.PointDeletionsBytesEstimate + t.TableStats.RangeDeletionsBytesEstimate)
		if frees < minGarbage {
			continue
		}
		found.Bytes += frees
		if frees > most {
			most, found.table = frees, t
		}
	}

	found.Bytes = min(found.Bytes, found.Store)
	found.Room = max(largest, overlapRatio*largest-most)
	return found, nil
}

// Reclaim compacts the table whose tombstones free the most. With no garbage, it moves the latest deletions into a table.
func (d *DB) Reclaim(ctx context.Context, garbage Garbage) error {
	g, err := d.use()
	if err != nil {
		return err
	}
	defer g.users.Done()

	if garbage.Bytes == 0 {
		err = g.pebble.Flush()
	} else {
		start, end := firstKeyOf(garbage.table)
		err = g.pebble.Compact(ctx, start, end, false)
	}
	return fault.Wrap(err, fault.CodeOf(err), "store.reclaim", d.dir)
}

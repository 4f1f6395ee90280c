package gramindex

import (
	"errors"
	"path"
	"slices"
)

// Rows reads a table from a key on, in order. For each row it calls admit, and stops if that returns false. Otherwise it
// adds the row to f, unless f is nil.
type Rows func(from Key, f *Filter, admit func(Key) bool)

// Count returns the number of rows in a range, up to a limit.
func (rows Rows) Count(r Range, limit uint64) (n uint64) {
	rows(r.From, nil, func(k Key) bool {
		if !k.less(r.To) {
			return false
		}

		n++
		return n < limit
	})
	return n
}

// Shape bounds blocks and segments.
type Shape struct {
	BlockRows     int // at which a block ends even if its filter is not full
	SegmentBlocks int // at most 64
}

// DefaultShape is the shape outside tests.
var DefaultShape = Shape{BlockRows: 256, SegmentBlocks: maxBlocks}

// Builder writes a series from the rows of its view. One Builder may work on a series at a time, with a view that is
// not older than its predecessor's. Each call reads about one segment's rows.
type Builder struct {
	Series
	Shape
	Rows Rows
}

// Extend indexes the next rows, and reports whether there may be more. Rows that do not fill a block are left for later.
func (b Builder) Extend() (more bool, err error) {
	seg := newSegment(Key{})
	if firsts := b.Segments(); len(firsts) > 0 {
		last := firsts[len(firsts)-1]
		seg, err = b.load(last)
		if err != nil {
			return true, b.Files.Remove(b.path(last))
		}
	}
	if seg.blocks() >= b.SegmentBlocks {
		seg = newSegment(seg.end())
	}

	before := seg.blocks()
	b.fill(seg, End)
	if seg.blocks() == before {
		return false, nil
	}
	return seg.blocks() == b.SegmentBlocks, b.save(seg)
}

// fill adds blocks to a segment until it is full or reaches a limit. Unless that is End, the last block may be short.
func (b Builder) fill(seg *segment, limit Key) {
	var (
		filter Filter
		rows   int
		last   Key
	)
	b.Rows(seg.end(), &filter, func(k Key) bool {
		if !k.less(limit) {
			return false
		}

		if rows >= b.BlockRows || filter.set >= filterFull {
			seg.addBlock(&filter, rows, last.next())
			filter.reset()
			rows = 0
		}
		if seg.blocks() == b.SegmentBlocks {
			return false
		}

		rows++
		last = k
		return true
	})

	if rows > 0 && limit != End {
		seg.addBlock(&filter, rows, limit)
	}
}

// Refresh rewrites or removes a segment if it is damaged or has traces of deleted rows. Call Extend after refreshing
// the last segment.
func (b Builder) Refresh(first Key) error {
	seg, err := b.load(first)
	if err == nil && b.Rows.Count(Range{first, seg.end()}, seg.rows) == seg.rows {
		return nil
	}

	firsts := b.Segments()
	i := slices.Index(firsts, first)
	if i < 0 || i == len(firsts)-1 {
		return b.Files.Remove(b.path(first))
	}

	seg = newSegment(first)
	b.fill(seg, firsts[i+1])
	if seg.blocks() == 0 {
		return b.Files.Remove(b.path(first))
	}
	return b.save(seg)
}

// Trim removes the first segment if its rows are gone, and reports whether it did.
func (b Builder) Trim() (bool, error) {
	firsts := b.Segments()
	if len(firsts) < 2 || b.Rows.Count(Range{firsts[0], firsts[1]}, 1) > 0 {
		return false, nil
	}
	return true, b.Files.Remove(b.path(firsts[0]))
}

// RemoveLeftovers removes the files of interrupted writes.
func (b Builder) RemoveLeftovers() (err error) {
	for _, name := range b.Files.List(b.Dir) {
		if _, ok := parseFileName(name); !ok {
			err = errors.Join(err, b.Files.Remove(path.Join(b.Dir, name)))
		}
	}
	return err
}

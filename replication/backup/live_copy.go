package backup

import (
	"context"
	"slices"
	"time"

	"muster/internal/storage/backupstore"
)

// A copy of a repository in use has each directory as of another moment. Its head may be ahead of its segments, and
// its segments ahead of its pool.

// longestCopy is the most that a restore leaves out without being asked to.
const longestCopy = time.Hour

// endOfCopy returns the last restore point that such a copy has completely, and the first object that it lacks. That is
// "" if the log's end is complete. A gap before the end is damage, which the replay reports.
func (c *chainReader) endOfCopy(ctx context.Context, uploads bool) (end backupstore.Point, lacks string, err error) {
	if len(c.needs) == 0 {
		return end, "", nil
	}

	complete := c.needs
	if last := c.needs[len(c.needs)-1]; last.Lost {
		if last.Role != backupstore.LogSegment || len(c.chain) == 0 || last.Before != c.chain[len(c.chain)-1] {
			return end, "", nil
		}
		complete, lacks = c.needs[:len(c.needs)-1], last.Name
	}

	if uploads {
		i, file, err := c.firstUncopiedUpload(ctx, complete)
		if err != nil {
			return end, "", err
		}
		if file != "" {
			complete, lacks = complete[:i], file
		}
	}
	if lacks == "" {
		return end, "", nil
	}

	for _, n := range slices.Backward(complete) {
		s, err := readSegment(ctx, c.store, c.key, n.Segment)
		if err != nil {
			return end, "", err
		}
		if p := s.lastPoint(); p.From >= c.base.From {
			return p, lacks, nil
		}
	}
	return end, lacks, nil
}

// firstUncopiedUpload returns the first segment that lacks an uploaded file, if the pool is older than the log: it
// then also lacks the index of the last segment with files. A file that is missing otherwise must not cost the
// messages after it.
func (c *chainReader) firstUncopiedUpload(ctx context.Context, log []backupstore.Need) (first int, file string, _ error) {
	pool, older := PoolOf(c.key), false
	for i, n := range slices.Backward(log) {
		s, err := readSegment(ctx, c.store, c.key, n.Segment)
		if err != nil {
			return 0, "", err
		}
		if len(s.Stored) > 0 && !older {
			if indexed, err := backupstore.Exists(ctx, c.store, pool.Index(n.Segment.IndexName())); indexed || err != nil {
				return 0, "", err
			}
			older = true
		}

		for _, id := range s.Stored {
			if copied, err := backupstore.Exists(ctx, c.store, pool.Object(id)); err != nil {
				return 0, "", err
			} else if !copied {
				first, file = i, pool.Object(id)
			}
		}
	}
	return first, file, nil
}

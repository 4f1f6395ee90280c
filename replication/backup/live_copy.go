package backup

import (
	"context"
	"slices"
	"time"

	"muster/internal/storage/backupstore"
)

// A copy of a repository in use has each directory as of another moment. Its head may be ahead of its segments, and
// its segments ahead of its pool. Only the modification time of a directory tells that from the loss of a file, so in
// any other kind of store, whatever is missing is lost.

// longestCopy is the most that a restore leaves out without being asked to.
const longestCopy = time.Hour

// endOfCopy returns the last restore point that such a copy has completely, and the first object that it lacks. That is
// "" if the log's end is complete. Any other gap is damage, which the replay reports.
func (c *chainReader) endOfCopy(ctx context.Context, uploads bool) (end backupstore.Point, lacks string, err error) {
	dir, local := c.store.(backupstore.Directory)
	if !local || len(c.needs) == 0 {
		return end, "", nil
	}

	complete := c.needs
	if last := c.needs[len(c.needs)-1]; last.Lost {
		atEnd := last.Role == backupstore.LogSegment && len(c.chain) > 0 && last.Before == c.chain[len(c.chain)-1]
		if !atEnd || !dir.Predates(last.Name, c.head.Written) {
			return end, "", nil
		}
		complete, lacks = c.needs[:len(c.needs)-1], last.Name
	}

	if uploads {
		i, file, err := c.firstUncopiedUpload(ctx, dir, complete)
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

// firstUncopiedUpload returns the first segment within longestCopy of the log's end that is newer than the copy of the
// pool, and the uploaded file that shows it. A file that is missing otherwise must not cost the messages after it.
func (c *chainReader) firstUncopiedUpload(ctx context.Context, dir backupstore.Directory, log []backupstore.Need) (int, string, error) {
	oldest := c.head.Point.Time().Add(-longestCopy).Unix()
	for i, n := range log {
		if max(n.Segment.After, c.base.From) < oldest {
			continue
		}
		s, err := readSegment(ctx, dir, c.key, n.Segment)
		if err != nil {
			return 0, "", err
		}

		archived := time.Unix(max(s.lastPoint().To, n.Segment.After)+1, 0)
		for _, id := range s.Stored {
			file := PoolOf(c.key).Object(id)
			if copied, err := backupstore.Exists(ctx, dir, file); err != nil || !copied && dir.Predates(file, archived) {
				return i, file, err
			}
		}
	}
	return 0, "", nil
}

package replication

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/internal/process/pause"
)

// Intervals and limits for log compaction and disk usage measurement.
const (
	housekeepInterval = time.Second      // interval between checks of the log's size
	diskUsageInterval = 10 * time.Second // interval for measuring the log directory and deleting old records that are no longer needed
	snapshotRetry     = 30 * time.Second // delay before retrying a failed snapshot
	maxTrailing       = 1 << 18          // maximum number of recent records kept after a snapshot, even if more would fit into Timing.TrailingBytes
	recordCost        = 64               // overhead counted per record, in bytes
)

// logSizes tracks the sizes of the log's most recent records.
type logSizes struct {
	mu    sync.Mutex
	first uint64  // log index of the first tracked record, ends[0]
	begin int64   // cumulative size of the records before the first tracked one, in bytes
	ends  []int64 // cumulative size in bytes up to and including each tracked record
}

// add records the size of a record. After a gap in the indexes it drops the earlier sizes, since a snapshot covers
// those records.
func (s *logSizes) add(index uint64, data int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	end := s.begin
	if n := uint64(len(s.ends)); n == 0 || index != s.first+n {
		if n > 0 && index >= s.first && index < s.first+n { // the tail is being overwritten
			s.ends = s.ends[:index-s.first]
		} else {
			s.first, s.ends = index, s.ends[:0]
		}
	}
	if len(s.ends) > 0 {
		end = s.ends[len(s.ends)-1]
	}
	s.ends = append(s.ends, end+int64(data+recordCost))
}

// deleteRange drops the records lo to hi, which must be a prefix or a suffix of the log.
func (s *logSizes) deleteRange(lo, hi uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := uint64(len(s.ends))
	switch {
	case n == 0 || hi < s.first || lo >= s.first+n:
	case lo <= s.first:
		gone := min(hi-s.first+1, n)
		s.begin = s.ends[gone-1]
		s.ends, s.first = slices.Clone(s.ends[gone:]), s.first+gone
	default:
		s.ends = s.ends[:lo-s.first]
	}
}

func (s *logSizes) end() int64 {
	if len(s.ends) == 0 {
		return s.begin
	}
	return s.ends[len(s.ends)-1]
}

// after returns the total size in bytes of the records after the given index.
func (s *logSizes) after(index uint64) int64 { return s.between(index, math.MaxUint64) }

// between returns the total size in bytes of the records with lo < index <= hi.
func (s *logSizes) between(lo, hi uint64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.upTo(hi) - s.upTo(lo)
}

func (s *logSizes) upTo(index uint64) int64 {
	switch {
	case index < s.first:
		return s.begin
	case index >= s.first+uint64(len(s.ends)):
		return s.end()
	}
	return s.ends[index-s.first]
}

// newest returns how many of the most recent records fit into limit bytes.
func (s *logSizes) newest(limit int64) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := s.end() - limit
	if from <= s.begin {
		return len(s.ends)
	}
	return len(s.ends) - 1 - sort.Search(len(s.ends), func(i int) bool { return s.ends[i] >= from })
}

// housekeep periodically enforces Timing's byte limits on the log and measures its disk usage.
func (g *Group) housekeep() {
	var measured, failed time.Time
	for {
		now := time.Now()
		if now.Sub(measured) >= diskUsageInterval {
			measured = now
			g.compactOrWarn(0)
			g.measureDisk()
		}
		g.staging.dropIfPassed(g.Applied())
		if now.Sub(failed) >= snapshotRetry {
			if err := g.boundLog(); err != nil && g.ctx.Err() == nil {
				failed = now
				g.cfg.Logger.Warn("snapshot_failed", "log", g.cfg.Name, "err", err)
			}
		}
		select {
		case <-pause.Tick(housekeepInterval):
		case <-g.ctx.Done():
			return
		}
	}
}

// boundLog limits the log's size in bytes. It takes a snapshot once the records since the previous snapshot total
// Timing.SnapshotBytes. Compaction then keeps Timing.TrailingBytes. The Raft library's limit on the number of records
// is not enough, because a record can be a hundred bytes or a megabyte.
func (g *Group) boundLog() error {
	t := g.cfg.Timing
	if t.SnapshotBytes == 0 || g.cfg.Machine.Halted() != nil {
		return nil
	}
	if g.log.sizes.after(g.snaps.covered()) < t.SnapshotBytes {
		return nil
	}
	g.bounded.Store(true)
	ctx, cancel := context.WithTimeout(g.ctx, time.Minute)
	defer cancel()
	return g.Snapshot(ctx)
}

// trailingStart returns the first index that stays in the log after a snapshot, even if nobody has asked to retain
// records. The snapshot's last record always stays, so that replication can continue from that record after the next
// snapshot. Records that Scrub has expired do not stay.
func (g *Group) trailingStart(snapshot uint64) uint64 {
	last, trailing := g.raft.LastIndex(), g.cfg.Timing.TrailingLogs
	if g.bounded.Load() {
		trailing = min(uint64(g.log.sizes.newest(g.cfg.Timing.TrailingBytes)), maxTrailing)
	}
	return min(snapshot, max(last+1-min(trailing, last), g.retention.expired.Load()+1))
}

func (g *Group) compactOrWarn(snapshot uint64) {
	if err := g.compact(snapshot); err != nil && g.ctx.Err() == nil {
		g.cfg.Logger.Warn("log_compaction_failed", "log", g.cfg.Name, "err", err)
	}
}

// measureDisk records the size of the log directory.
func (g *Group) measureDisk() { g.diskBytes.Store(folderSize(g.cfg.FS, g.cfg.Dir, map[string]bool{})) }

// folderSize sums the sizes of the files below dir. An SSTable that is hard-linked from both the state and a snapshot
// counts once.
func folderSize(fs vfs.FS, dir string, seen map[string]bool) (total int64) {
	names, err := fs.List(dir)
	if err != nil {
		return 0 // the directory was deleted during the walk
	}
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		st, err := fs.Stat(path)
		switch {
		case err != nil:
		case st.IsDir():
			total += folderSize(fs, path, seen)
		case strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".blob"):
			if key := fmt.Sprint(name, "/", st.Size()); !seen[key] {
				seen[key] = true
				total += st.Size()
			}
		default:
			total += st.Size()
		}
	}
	return total
}

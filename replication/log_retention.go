package replication

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/internal/storage/smallfile"
)

// After a snapshot, compaction always keeps the most recent records, called the trailing log. It deletes the older
// records that the snapshot covers, unless there is a hold on them. A hold is a request to keep records for an absent
// member, a snapshot transfer or a caller of RetainFrom.
//
// The older records are tracked as index ranges (segments), one per snapshot. Memory use and startup time therefore do
// not depend on the number of records.

const (
	// MaxRetention is the longest time for which compaction of old records can be postponed. The limit exists because
	// those records still contain messages that were deleted from the state.
	MaxRetention = 30 * 24 * time.Hour

	transferIdleLimit = time.Hour       // how long a stalled snapshot transfer protects its snapshot and the later records from deletion
	segmentsFile      = "retained.json" // file in the log directory that lists the ranges of old records still kept
)

// segment is a range of old, committed records that compaction deletes as a unit once nobody needs them. Each segment
// starts where the previous one ends.
type segment struct {
	Last  uint64    `json:"last"`
	Bytes int64     `json:"bytes"`
	Since time.Time `json:"since"` // when compaction would have deleted these records if nobody still needed them
}

// hold is a request to keep the log records from an index on, so that compaction does not delete them.
type hold struct {
	holder  string
	from    uint64
	partial bool          // true if the requester wants the remaining records even after the first ones were deleted
	renewed time.Time     // when the node that needs the records last made progress; zero if unknown
	timeout time.Duration // how long the records are kept while the node that needs them makes no progress
}

// needs reports whether h asks to keep any record of s, the log's oldest range of records. The argument first is the
// log's first index.
func (h hold) needs(s segment, first uint64) bool {
	return h.from <= s.Last && (h.partial || h.from >= first)
}

func (h hold) expired(s segment) bool {
	return time.Since(s.Since) >= MaxRetention || time.Since(s.Since) >= h.timeout && time.Since(h.renewed) >= h.timeout
}

// memberProgress is what a member last reported about its copy of the log.
type memberProgress struct {
	committed, last uint64
	copyIndex       uint64
	copied          int64
}

// timed is a value with the time of its last change.
type timed[T any] struct {
	value T
	at    time.Time
}

// retention tracks the old log records that compaction has not deleted yet, and who still needs them.
type retention struct {
	turn      chan struct{} // semaphore that is held during a compaction; guards the segments field
	segments  []segment     // oldest first
	restarted bool          // true if the log was in use before Open, so requests to keep records may have been lost in the restart
	expired   atomic.Uint64 // the trailing log starts after this index

	mu        sync.Mutex
	external  map[string]uint64
	reported  map[uint32]timed[memberProgress]
	transfers map[uint32]timed[uint64]
	bytes     int64
	overrun   []string // members and RetainFrom callers that still lack records which were deleted to save space
}

// openRetention loads the list of old record ranges whose compaction was postponed, and returns the last index in that
// list. Startup need not scan the log up to that index. If the list cannot be read, the result is 0.
func (g *Group) openRetention() (end uint64) {
	r := &retention{turn: make(chan struct{}, 1), restarted: g.cfg.Machine.Applied() > 0, external: map[string]uint64{},
		reported: map[uint32]timed[memberProgress]{}, transfers: map[uint32]timed[uint64]{}}
	g.retention = r
	var stored []segment
	if smallfile.ReadJSON(g.cfg.FS, g.cfg.FS.PathJoin(g.cfg.Dir, segmentsFile), &stored) != nil {
		return 0
	}
	for _, s := range stored {
		if s.Last > end && s.Last < g.snaps.covered() {
			r.segments, end = append(r.segments, s), s.Last
		}
	}
	return end
}

// RetainFrom protects this node's records from compaction, starting at the given index. Limits.LogBudget and
// MaxRetention still apply. Index 0 withdraws the request. The holder argument names the caller and is shown to
// administrators.
//
// Requests are not persisted. After Open, the caller must repeat its request within Limits.StartupHold.
func (g *Group) RetainFrom(holder string, index uint64) {
	r := g.retention
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.external[holder] = index; index == 0 {
		delete(r.external, holder)
	}
}

// holdForTransfer protects the records starting at the given index from compaction, because this node is bringing the
// given node up to date.
func (r *retention) holdForTransfer(node uint32, index uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.transfers[node] = timed[uint64]{index, time.Now()}
}

// observe records how far a member has replicated the log, which decides the records that are kept for that member.
func (r *retention) observe(s Status) {
	p := memberProgress{max(s.Commit, s.Applied, s.SnapshotIndex), s.LastLog, s.CopyIndex, s.Copied}
	r.mu.Lock()
	defer r.mu.Unlock()
	if old, known := r.reported[s.Node]; !known || old.value != p {
		r.reported[s.Node] = timed[memberProgress]{p, time.Now()}
	}
}

// holds returns the current requests to keep old records. The argument first is the log's first index.
func (g *Group) holds(limits Limits, first uint64) (all []hold) {
	r, members := g.retention, g.members()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.restarted && time.Since(g.opened) < limits.StartupHold {
		all = append(all, hold{partial: true, timeout: MaxRetention})
	}
	for holder, index := range r.external {
		all = append(all, hold{holder: holder, from: index, partial: true, timeout: MaxRetention})
	}
	maps.DeleteFunc(r.transfers, func(_ uint32, t timed[uint64]) bool { return time.Since(t.at) >= transferIdleLimit })
	for _, m := range members {
		if m.ID == g.cfg.NodeID {
			continue
		}
		name := cmp.Or(m.Name, fmt.Sprint("node ", m.ID))
		report, known := r.reported[m.ID]
		p := report.value
		if t, ok := r.transfers[m.ID]; ok {
			all = append(all, hold{holder: name, from: max(t.value, p.committed), timeout: MaxRetention})
		}
		if !known {
			p.committed = g.watermarks.get(m.ID).Index
		}
		// After a restart, a member reports a commit index that is too low. Replication can still resume from the
		// member's last record, so consider that index too.
		from := max(p.committed, min(p.last, first), 1)
		if from < first {
			from = p.copyIndex
		}
		all = append(all, hold{holder: name, from: from, renewed: report.at, timeout: limits.Absence})
	}
	return all
}

// compact deletes the old log records that nobody needs any more. The argument is the index of a snapshot that was just
// taken, or 0 for a periodic check.
func (g *Group) compact(snapshot uint64) error {
	r := g.retention
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-g.ctx.Done():
		return nil
	}
	first, err := g.log.FirstIndex()
	if err != nil {
		return err
	}
	before := r.segments
	all := slices.Clone(before)
	if end := g.trailingStart(snapshot); end > 1 && (len(all) == 0 || end-1 > all[len(all)-1].Last) {
		all = append(all, segment{Last: end - 1, Bytes: g.log.sizes.between(0, end-1), Since: time.Now()})
		g.log.sizes.deleteRange(0, end-1)
	}
	all = slices.DeleteFunc(all, func(s segment) bool { return first == 0 || s.Last < first }) // drop the ranges whose records were discarded when a received snapshot was installed
	r.segments = all
	if n := g.releasable(all, first); n > 0 {
		if err := g.log.discard(first, all[n-1].Last, all[n-1].Last); err != nil {
			return err
		}
		r.segments = all[n:]
		_ = g.cached.DeleteRange(1, 0) // an empty range only clears the cache
	}
	if slices.Equal(before, r.segments) {
		return nil
	}
	text, _ := json.Marshal(r.segments) // cannot fail: numbers and times only
	return smallfile.WriteDurable(g.cfg.FS, g.cfg.FS.PathJoin(g.cfg.Dir, segmentsFile), text)
}

// releasable returns how many of the oldest record ranges to delete, because nobody needs them or they exceed a time or
// space limit. It also updates the values for Status.RetainedBytes and Status.OverBudget.
func (g *Group) releasable(segments []segment, first uint64) (n int) {
	var bytes int64
	for _, s := range segments {
		bytes += s.Bytes
	}
	r, limits := g.retention, g.cfg.Limits()
	budget := limits.LogBudget
	if limits.Disk != nil {
		budget = min(budget, bytes+limits.Disk.ForLog)
	}
	holds := g.holds(limits, first)
	_, overrun := r.status()
	for _, s := range segments {
		claims := slices.DeleteFunc(slices.Clone(holds), func(h hold) bool { return !h.needs(s, first) || h.timeout == 0 })
		if bytes <= budget && slices.ContainsFunc(claims, func(h hold) bool { return !h.expired(s) }) {
			break
		}
		for _, h := range claims {
			if h.holder == "" || limits.LogBudget == 0 || slices.Contains(overrun, h.holder) {
				continue
			}
			g.cfg.Logger.Warn("log_retention_ended", "log", g.cfg.Name, "holder", h.holder, "bytes", bytes, "budget", budget, "expired", h.expired(s))
			if !h.expired(s) {
				overrun = append(overrun, h.holder)
			}
		}
		n, first, bytes = n+1, s.Last+1, bytes-s.Bytes
	}
	overrun = slices.DeleteFunc(overrun, func(holder string) bool {
		return !slices.ContainsFunc(holds, func(h hold) bool { return h.holder == holder }) ||
			slices.ContainsFunc(holds, func(h hold) bool { return h.holder == holder && h.from >= first })
	})
	slices.Sort(overrun)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bytes, r.overrun = bytes, overrun
	return n
}

// status returns Status.RetainedBytes and Status.OverBudget.
func (r *retention) status() (bytes int64, overrun []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.bytes, slices.Clone(r.overrun)
}

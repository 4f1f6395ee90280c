package backup

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/replication"
	"muster/replication/pki"
)

// Log is a Raft log as the archiver reads it (replication.Group).
type Log interface {
	Applied() uint64
	ReadIndex(ctx context.Context) (uint64, error)
	WaitIndex(ctx context.Context, index uint64) error
	ReadCommitted(first, last uint64, fn func(replication.Record) bool) error
	CommittedTerm(index uint64) (uint64, error)
	RetainFrom(holder string, index uint64)
}

// Archiver continuously copies the committed records of the control log and the message log to a backup store, for
// point-in-time restores. The log archive uses these terms:
//   - A segment is one stored object with consecutive records of both logs.
//   - A timeline is a sequence of segments without gaps. After a gap, a new timeline starts.
//   - The head is a stored object that records where a timeline ends and which node wrote last.
//   - A base backup is a full backup onto which a timeline's records can be replayed.
//   - A cut is a pair of indexes, one per log. A restore point is a consistent cut with its time.
//
// Every node runs an Archiver. While the node that last wrote the head is active, the others stand by. Otherwise
// another node continues from the head.
//
// Archive, Expect, Retain and Release must be called from a single goroutine.
type Archiver struct {
	logs     [2]Log
	identity *pki.Identity
	now      func() (time.Time, error)
	uploads  uploadCopier

	known     backupstore.Timeline // the latest that the store must have
	inspected inspectionMemory

	stuck      time.Time // since when this node has been unable to continue the log archive without a gap
	stuckAt    uint64    // the archive's Head.ID when this node got stuck; a different ID restarts the wait
	lastForked time.Time // when this node last started a new archive history (timeline) because its logs conflicted with the archive

	marking chan struct{} // locks points; held while waiting for quorum, where a mutex would stop a test's virtual clock
	points  []backupstore.Point

	mu     sync.Mutex
	status backupstore.LogStatus
}

// NewArchiver returns a node's Archiver. The function now fails while the node's clock is wrong. The last argument
// reads uploaded files, and is nil if the node has no file store.
func NewArchiver(control, message Log, identity *pki.Identity, now func() (time.Time, error), uploads Uploads, open OpenUpload) *Archiver {
	return &Archiver{logs: [2]Log{control, message}, identity: identity, now: now, marking: make(chan struct{}, 1),
		uploads: uploadCopier{key: identity.ClusterKey, added: uploads.Added, open: open, copied: map[string]uint64{}, failed: map[string]addedUpload{}}}
}

// Status returns the state of the log archive as of the latest call of Archive.
func (a *Archiver) Status() backupstore.LogStatus {
	a.mu.Lock()
	status := a.status
	a.mu.Unlock()

	status.Unreadable, status.Copying = a.uploads.backlog()
	return status
}

func (a *Archiver) update(fn func(*backupstore.LogStatus)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fn(&a.status)
}

// Retain protects both logs from compaction until Archive has found out which records are already archived. The disk
// limit for old records (replication.Limits.LogBudget) still applies.
func (a *Archiver) Retain() { a.retain(backupstore.Cut{1, 1}) }

// Expect names a timeline that was archived to the store, so that its loss counts as a gap, also after a restart.
func (a *Archiver) Expect(t backupstore.Timeline) {
	if t.Of(a.identity.ClusterID) {
		a.known = max(a.known, t)
	}
}

// Release ends archiving. It lets both logs be compacted again and clears the cached state of the backup store.
func (a *Archiver) Release() {
	a.retain(backupstore.Cut{})
	a.known = ""
	a.update(func(s *backupstore.LogStatus) {
		*s = backupstore.LogStatus{Segments: s.Segments, Bytes: s.Bytes, Busy: s.Busy}
	})
	a.uploads.reset()
}

func (a *Archiver) retain(from backupstore.Cut) {
	for i, l := range a.logs {
		l.RetainFrom("backup", from[i])
	}
}

// Fingerprint returns a keyed hash of a backup passphrase. The hash shows whether a backup uses that passphrase,
// without revealing the passphrase to readers of the backup store.
func (a *Archiver) Fingerprint(passphrase string) uint32 {
	return binary.BigEndian.Uint32(derive(a.identity.ClusterKey, "passphrase", passphrase))
}

// Archive copies the committed records that are not archived yet to the backup store. It leaves that work to another
// node if that node wrote to the archive within the takeover duration. The files argument is that of CopyUploads.
func (a *Archiver) Archive(ctx context.Context, to backupstore.Store, takeover time.Duration, files bool) error {
	begun := time.Now()
	now, err := a.now()
	if err != nil {
		return err
	}
	r := &round{Archiver: a, store: to, takeover: takeover, begun: now}
	if err = r.open(ctx); err == nil {
		if r.publish(); !r.standby() {
			err = r.extend(ctx, files)
		}
	}
	if err == nil {
		a.stuck = time.Time{}
		a.uploads.allowRetry()
	}
	if gap, ok := errors.AsType[gapError](err); ok {
		if err = r.startTimeline(ctx, gap); err == nil {
			r.publish()
		}
	}
	if r.wrote {
		a.update(func(s *backupstore.LogStatus) { s.Busy += time.Since(begun) })
	}
	return err
}

// round holds the working state of one call of Archive.
type round struct {
	*Archiver
	store    backupstore.Store
	takeover time.Duration
	begun    time.Time

	catalog  backupstore.Catalog
	verified backupstore.Verification
	timeline backupstore.Timeline // the cluster's latest gapless history in the log archive; "" if there is none
	head     backupstore.Head
	goal     backupstore.Point // log positions to archive up to; determined after the archive's current end was read
	wrote    bool
}

// standby reports whether another node is archiving to this store.
func (r *round) standby() bool {
	return r.head.Node != r.identity.NodeID && r.begun.Sub(r.head.Written).Abs() < r.takeover
}

// publish updates Archiver.Status with the archive's current end. It also lets the archived records be compacted, and
// drops their restore points from memory.
func (r *round) publish() {
	r.Expect(r.timeline)
	r.retain(backupstore.Cut{controlLog: r.head.FilesCopied(), messageLog: r.head.End[messageLog]})
	r.pendingPoints(r.head.Point, backupstore.Cut{})
	var base backupstore.Base
	if all := r.catalog.BasesOf(r.timeline, r.head); len(all) > 0 {
		base = all[len(all)-1]
	}
	r.update(func(s *backupstore.LogStatus) {
		s.Store, s.Timeline, s.Head, s.Base, s.Verification = r.store.String(), r.timeline, r.head, base, r.verified
	})
}

// extend writes archive segments until the archive reaches r.goal. If there are no new records, it still writes one
// segment, which holds only restore points.
func (r *round) extend(ctx context.Context, files bool) error {
	files = files || r.Status().Base.Files
	for {
		points := r.pendingPoints(r.head.Point, r.goal.Cut)
		if len(points) == 0 {
			points = append(points, r.goal)
		}
		s, next, err := r.fill(points)
		if err != nil {
			return compactedGap(err)
		}
		if won, err := r.commit(ctx, s, next, files); err != nil || !won {
			return err
		}
		if r.publish(); next.Point.Cut == r.goal.Cut && len(points) < segmentPoints {
			return nil
		}
	}
}

// fill builds the next archive segment. It adds the unarchived records up to each restore point in turn, until the
// segment is full. It also returns the archive's new end position.
func (r *round) fill(points []backupstore.Point) (*segment, backupstore.Head, error) {
	s, next, size := &segment{Format: segmentFormat}, r.head, 0
	var last [2]replication.Record // each log's last non-empty record in this segment
	for _, p := range points {
		s.Points = append(s.Points, p)
		for i, l := range r.logs {
			err := l.ReadCommitted(next.End[i]+1, p.Cut[i], func(record replication.Record) bool {
				if size >= segmentBytes {
					return false
				}
				s.records[i], size = append(s.records[i], record.Data), size+len(record.Data)+recordOverhead
				if next.End[i], next.Terms[i] = record.Index, record.Term; record.Data != nil {
					last[i] = record
				}
				return true
			})
			if err != nil {
				return nil, next, err
			}
		}
		if !next.End.Covers(p.Cut) {
			break
		}
		next.Point = p
	}
	for i, record := range last {
		if record.Data != nil {
			next.Anchors[i] = anchorOf(r.identity.ClusterKey, record.Index, record.Data)
		}
	}
	s.End = next.End
	return s, next, nil
}

// commit adds a segment to the log archive. It stores the index of its uploaded files, then the segment, and finally the
// archive's new end position. It returns false if another node has extended the archive meanwhile.
func (r *round) commit(ctx context.Context, s *segment, next backupstore.Head, files bool) (won bool, err error) {
	name := backupstore.Segment{Timeline: r.timeline, Sequence: r.head.Sequence + 1, Start: r.head.End, ID: randomID(), Previous: r.head.ID}
	if r.head.Sequence > 0 {
		name.After = r.head.Point.From
	}
	next.Uncopied = r.uploads.name(s, r.head, files)
	if ids := slices.Concat(s.Stored, s.Omitted); files && len(ids) > 0 {
		if err := backupstore.WriteIndex(ctx, r.store, PoolOf(r.identity.ClusterKey).Index(name.IndexName()), ids); err != nil {
			return false, err
		}
	}
	size, err := s.write(ctx, r.store, r.identity.ClusterKey, name.Name())
	if err != nil {
		return false, err
	}
	if current, err := r.timeline.ReadHead(ctx, r.store); err != nil || current.ID != r.head.ID {
		return false, err
	}
	if err := r.checkLastSegment(ctx); err != nil {
		return false, err
	}
	next.Sequence, next.ID, next.Last, next.Node = name.Sequence, name.ID, name.Name(), r.identity.NodeID
	if next.Written, err = r.now(); err != nil {
		return false, err
	}
	if err := r.timeline.WriteHead(ctx, r.store, next); err != nil {
		return false, err
	}
	r.head, r.wrote = next, true
	r.uploads.archived(s)
	r.update(func(s *backupstore.LogStatus) { s.Segments, s.Bytes = s.Segments+1, s.Bytes+size })
	return true, nil
}

func randomID() uint64 { return binary.BigEndian.Uint64(pki.NewSecret(8)) }

// open reads the cursor and sets the goal. It returns a gapError if this node's logs do not continue the timeline.
func (r *round) open(ctx context.Context) (err error) {
	if _, r.catalog, err = backupstore.Inventory(ctx, r.store); err != nil {
		return err
	}
	if r.verified, err = r.catalog.ReadVerification(ctx, r.store, r.identity.ClusterID); err != nil {
		return err
	}
	if all := r.catalog.Timelines(r.identity.ClusterID); len(all) > 0 {
		r.timeline = all[len(all)-1]
		if r.head, err = r.timeline.ReadHead(ctx, r.store); err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	if r.goal, err = r.markPoint(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	if err := r.logs[messageLog].WaitIndex(ctx, r.goal.Cut[messageLog]); err != nil {
		return err
	}
	return r.checkContinuity()
}

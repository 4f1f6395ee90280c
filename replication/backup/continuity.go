package backup

import (
	"context"
	"encoding/hex"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/replication"
	"muster/replication/pki"
)

// gapError says why this node cannot continue the log archive without a gap. Its text is empty if nothing has been
// archived yet.
type gapError string

func (e gapError) Error() string { return string(e) }
func (e gapError) Unwrap() error {
	return fault.New(fault.Unavailable, "backup.archive", "", string(e))
}

var (
	gapCompacted = gapError(textGapCompacted.Text())
	gapDiverged  = gapError(textGapDiverged.Text())
	gapDeleted   = gapError(textGapDeleted.Text())
	gapCursor    = gapError(textGapCursor.Text())
)

const (
	// forkPause limits how often a node starts a new archive history (timeline) because its logs conflict with the
	// archive. Without the limit, two running copies of a cluster would keep superseding each other's timelines, and
	// the retention policy would soon delete every older backup.
	forkPause = time.Hour
	// anchorSearch is how many records anchorsAt searches backward to find a non-empty one.
	anchorSearch = 256
)

func compactedGap(err error) error {
	if fault.Is(err, fault.Gone) {
		return gapCompacted
	}
	return err
}

func anchorOf(key pki.Secret, index uint64, record []byte) backupstore.Anchor {
	return backupstore.Anchor{Index: index, Sum: hex.EncodeToString(derive(key, "record", string(record))[:16])}
}

// anchorsAt returns, for each log, the index and hash of the last non-empty record at or before the given index. These
// anchors show whether a log and the archive have the same history. An anchor is zero if no such record is found.
func (a *Archiver) anchorsAt(cut backupstore.Cut) (anchors [2]backupstore.Anchor, err error) {
	for i, l := range a.logs {
		for index := cut[i]; index > 0 && cut[i]-index < anchorSearch && anchors[i].Index == 0; index-- {
			err := l.ReadCommitted(index, index, func(r replication.Record) bool {
				if r.Data != nil {
					anchors[i] = anchorOf(a.identity.ClusterKey, index, r.Data)
				}
				return true
			})
			if fault.Is(err, fault.Gone) {
				break
			} else if err != nil {
				return anchors, err
			}
		}
	}
	return anchors, nil
}

// checkContinuity returns a gapError unless the archived records are a prefix of this node's logs.
func (r *round) checkContinuity() error {
	switch {
	case r.timeline == "" && r.known == "":
		return gapError("")
	case r.head.Written.IsZero(), r.timeline < r.known:
		return gapCursor
	case !r.goal.Cut.Covers(r.head.End):
		return gapDiverged
	}
	anchors, err := r.anchorsAt(r.head.End)
	if err != nil {
		return err
	}
	for i, l := range r.logs {
		term, err := l.CommittedTerm(r.head.End[i])
		if err != nil {
			return compactedGap(err)
		}
		if have, want := anchors[i], r.head.Anchors[i]; term != r.head.Terms[i] || have.Index != 0 && want.Index != 0 && have != want {
			return gapDiverged
		}
	}
	return nil
}

// checkLastSegment returns a gapError if the segment that the head names is gone, as after its directory was deleted.
func (r *round) checkLastSegment(ctx context.Context) error {
	if r.head.Last == "" {
		return nil
	}
	last, _, err := r.store.Get(ctx, r.head.Last)
	if fault.Is(err, fault.NotFound) {
		return gapDeleted
	} else if err == nil {
		last.Close()
	}
	return err
}

// startTimeline starts a new gapless history (timeline) in the log archive, at r.goal. Nothing can be restored from the
// new timeline until a full backup is linked to it.
func (r *round) startTimeline(ctx context.Context, gap gapError) (err error) {
	r.update(func(s *backupstore.LogStatus) { s.Timeline = "" })
	now := r.begun
	if r.stuck.IsZero() || r.stuckAt != r.head.ID {
		r.stuck, r.stuckAt = now, r.head.ID
	}
	wait := r.timeline != "" && r.head.Node != r.identity.NodeID && now.Sub(r.stuck) < 2*r.takeover // another node may still be able to continue the archive without a gap
	if gap == gapDiverged {
		wait = now.Sub(r.lastForked) < forkPause
	}
	if wait {
		return gap
	}
	cut := r.goal.Cut
	h := backupstore.Head{Start: cut, Started: now, Gap: string(gap), ID: randomID(), End: cut, Point: r.goal, Node: r.identity.NodeID, Written: now}
	if h.Anchors, err = r.anchorsAt(cut); err != nil {
		return err
	}
	for i, l := range r.logs {
		if h.Terms[i], err = l.CommittedTerm(cut[i]); err != nil {
			return err
		}
	}
	r.timeline = backupstore.NewTimeline(r.identity.ClusterID, max(r.timeline, r.known))
	if r.head, err = r.timeline.ReadHead(ctx, r.store); err == nil { // another node has already started the new timeline
		if r.goal, err = r.markPoint(ctx); err != nil {
			return err
		}
		return r.checkContinuity()
	} else if !fault.Is(err, fault.NotFound) {
		return err
	}
	if err := r.timeline.WriteHead(ctx, r.store, h); err != nil {
		return err
	}
	r.uploads.reset()
	if r.head = h; gap == gapDiverged {
		r.lastForked = now
	}
	return nil
}

// Continuation is the part of a backup's manifest that identifies the archived log which can be replayed onto the
// backup.
type Continuation struct {
	backupstore.Base
	Anchors [2]backupstore.Anchor `json:"anchors"`
}

// link registers the backup as a starting point for replaying the archived log. It does nothing unless the logs are
// being archived to the same backup store.
func (j *job) link(ctx context.Context, to backupstore.Store, name string) (err error) {
	a := j.src.Archiver
	if a == nil || j.m.Messages == nil || j.m.Alone {
		return nil
	}
	status, cut := a.Status(), backupstore.Cut{j.m.Index, j.m.Messages.Index}
	now, err := a.now()
	if err != nil || status.Timeline == "" || status.Store != to.String() || !cut.Covers(status.Head.Start) {
		return nil
	}
	c := &Continuation{Timeline: status.Timeline, Cut: cut, From: now.Unix() + 1,
		Files: j.m.Uploads != nil, Passphrase: a.Fingerprint(string(j.passphrase)), Backup: name}
	if c.Anchors, err = a.anchorsAt(cut); err != nil {
		return err
	}
	j.m.Continued = c
	return to.Put(ctx, c.Name(), 0, strings.NewReader(""))
}

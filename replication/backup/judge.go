package backup

import (
	"cmp"
	"context"
	"errors"
	"math"
	"path"
	"slices"
	"time"

	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
)

// judge decides whether backups are intact, by going through what their restores need. An inspection and a
// verification differ only in the objects that they doubt.
type judge struct {
	backupstore.Findings
	pool        poolReader
	survey      *backupstore.Survey
	passphrase  string
	fingerprint uint32

	doubts   func(backupstore.Need) bool // whether a listed object must be read
	budget   int64                       // bytes after which it reads no further object
	readings readings
	failures int // of the store, in a row
}

func (a *Archiver) newJudge(s backupstore.Store, v *backupstore.Survey, passphrase string) *judge {
	return &judge{
		Damaged: map[string]backupstore.Damage{}, Unknown: map[string]error{},
		pool:        poolReader{store: s, key: a.identity.ClusterKey},
		survey:      v,
		passphrase:  passphrase,
		fingerprint: a.Fingerprint(passphrase),
		budget:      math.MaxInt64,
		readings:    readings{},
	}
}

// run judges each of the cluster's backups, with the log up to the next one.
func (j *judge) run(ctx context.Context) backupstore.Findings {
	for _, b := range j.survey.Own() {
		t := trial{judge: j, backup: b}
		t.base, t.linked = j.survey.BaseOf(b.Name)
		err := j.survey.Needs(ctx, b, j.survey.Reach(b), func(n backupstore.Need) error {
			t.examine(ctx, n)
			return ctx.Err()
		})

		if err != nil {
			t.leaveOpen(err)
		} else {
			t.compareIndex(ctx)
		}
	}
	return j.Findings
}

// trial is the judgment of one backup.
type trial struct {
	*judge
	backup backupfile.File
	base   backupstore.Base
	linked bool

	indexed  bool                   // it has an index
	sstables []string               // IDs in that index
	omitted  *backupstore.Omissions // nil: not needed so far
}

// examine records the verdict on one object.
func (t *trial) examine(ctx context.Context, n backupstore.Need) {
	switch {
	case n.InLog() && t.Damaged[t.backup.Name].Broken: // no restore gets this far
		return
	case n.Role == backupstore.PoolIndex:
		t.indexed = true
	case n.Role == backupstore.SSTable:
		t.sstables = append(t.sstables, path.Base(n.Name))
	}

	r := t.object(ctx, n)
	if n.Role == backupstore.UploadedFile && verdictOf(r.err) == damaged {
		r.err = t.unlessOmitted(ctx, n, r.err)
	}
	switch verdictOf(r.err) {
	case unknown:
		t.leaveOpen(r.err)
	case damaged:
		t.recordLoss(ctx, n)
	case intact:
		t.examineUploads(ctx, n, r.stored)
	}
}

// examineUploads covers the files of a segment that was read, in case its index is lost.
func (t *trial) examineUploads(ctx context.Context, segment backupstore.Need, ids []string) {
	if !t.base.Files {
		return
	}
	for _, id := range ids {
		name := PoolOf(t.pool.key).Object(id)
		_, listed := t.survey.Objects[name]
		t.examine(ctx, backupstore.Need{Name: name, Role: backupstore.UploadedFile, Lost: !listed,
			Segment: segment.Segment, Referenced: t.survey.Objects[segment.Name].Modified})
	}
}

// unlessOmitted returns the loss of an uploaded file if it was ever stored, or the reason why that is unknown.
func (t *trial) unlessOmitted(ctx context.Context, n backupstore.Need, loss error) error {
	id := path.Base(n.Name)
	if n.InLog() {
		r := t.read(ctx, segmentNeed(n.Segment))
		if slices.Contains(r.stored, id) {
			return loss
		}
		return r.err
	}

	if t.omitted == nil {
		r := t.readOmissions(ctx, t.backup)
		if r.err != nil {
			return r.err
		}
		t.omitted = &r.omitted
	}
	excusable := n.Lost || t.omitted.IDs != nil // a mere number does not explain a damaged file
	if excusable && t.omitted.Excuse(id) {
		return nil
	}
	return loss
}

// compareIndex compares the index with the manifest, if both were read. A restore goes by the manifest, and the index
// of a backup without a receipt has no checksum.
func (t *trial) compareIndex(ctx context.Context) {
	index, r := PoolOf(t.pool.key).Index(t.backup.Name), t.readings[readingKey{object: t.survey.Objects[t.backup.Name]}]
	matches := t.indexed && r.sstableSum == backupstore.IndexSum(t.sstables)
	if r.pooled && !t.survey.Settled[index] && !matches {
		t.recordLoss(ctx, backupstore.Need{Name: index, Role: backupstore.PoolIndex})
	}
}

// leaveOpen records that a part of the backup has no verdict.
func (t *trial) leaveOpen(why error) {
	t.Unknown[t.backup.Name] = cmp.Or(t.Unknown[t.backup.Name], why)
	if errors.Is(why, errPostponed) {
		t.Postponed = true
	} else if !errors.Is(why, errUnverifiable) {
		t.Failure = cmp.Or(t.Failure, why)
	}
}

// recordLoss records what the loss of an object does to the backup.
func (t *trial) recordLoss(ctx context.Context, n backupstore.Need) {
	d := backupstore.Damage{Problem: textChainLost.Text(n.Name), Broken: n.Role != backupstore.UploadedFile, Unlinked: !t.linked}
	switch n.Role {
	case backupstore.PoolIndex:
		var err error
		if d.Broken, err = backupstore.Deduplicated(ctx, t.pool.store, t.backup.Name); err != nil {
			t.leaveOpen(err)
		}
	case backupstore.LogSegment, backupstore.LogHead:
		until := t.endOf(ctx, n.Before)
		if until >= t.survey.Reach(t.backup) { // only the next backup needs the object
			return
		}
		if until >= t.base.From {
			d.Until = time.Unix(until, 0).UTC()
		}
		d.Problem = brokenAt(n.Name, t.base, d.Until).Error()
	}
	t.Damaged[t.backup.Name] = t.Damaged[t.backup.Name].Worse(d)
}

// endOf returns the last moment that is known to be restorable with a segment, in Unix time.
func (t *trial) endOf(ctx context.Context, g backupstore.Segment) int64 {
	if g.Sequence == 0 {
		return 0
	}
	r := t.read(ctx, segmentNeed(g))
	if verdictOf(r.err) == unknown {
		t.leaveOpen(r.err)
	}
	return max(r.until, g.After)
}

func segmentNeed(g backupstore.Segment) backupstore.Need {
	return backupstore.Need{Name: g.Name(), Role: backupstore.LogSegment, Segment: g}
}

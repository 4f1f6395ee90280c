package backupstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/storage/backupfile"
)

// Role says what an object is to a restore.
type Role int

// The roles.
const (
	FullBackup Role = iota
	PoolIndex       // of a full backup; it protects the backup's shared files from expiry
	SSTable
	UploadedFile
	LogLink
	LogHead
	LogSegment
)

// Need is an object that a restore needs.
type Need struct {
	Name    string // a pattern if a lost object's name is unknown
	Role    Role
	Lost    bool    // it is missing, or differs from the backup's receipt
	Segment Segment // that it is or belongs to; zero for the parts of the full backup

	// Before is the segment that precedes a part of the log; zero: none.
	Before Segment
	// Referenced is when the object that refers to it was written, by the store's clock. If it is younger than that,
	// something has changed it.
	Referenced time.Time
}

// InLog reports whether only the replay of the archived log needs the object.
func (n Need) InLog() bool { return n.Role >= LogLink || n.Segment.Sequence != 0 }

// Moments for Needs, besides Unix times.
const (
	OnlyBackup int64 = 0
	EndOfLog   int64 = math.MaxInt64
)

// Needs calls visit for everything that a restore from a backup to a moment needs, up to the first gap in the archived log.
// It includes the uploaded files that no node could supply, which Omissions and the segments name.
func (v *Survey) Needs(ctx context.Context, b backupfile.File, until int64, visit func(Need) error) error {
	receipt, recorded := v.Receipt(b)
	err := visit(Need{Name: b.Name, Role: FullBackup, Lost: recorded && receipt.Size != b.Bytes, Referenced: b.Written})
	if err == nil {
		err = v.visitShared(ctx, b, visit)
	}
	if err != nil || until == OnlyBackup {
		return err
	}
	return v.visitLog(ctx, b, until, visit)
}

// visitLog visits the archived log after a backup, and the uploaded files that it adds.
func (v *Survey) visitLog(ctx context.Context, b backupfile.File, until int64, visit func(Need) error) error {
	if v.lacksLink(b) {
		return visit(Need{Name: baseDir + "/*_" + strings.TrimSuffix(b.Name, backupfile.Ending), Role: LogLink, Lost: true})
	}
	base, _ := v.BaseOf(b.Name)
	head, listed := v.heads[base.Timeline]
	if !listed || !base.Cut.Covers(head.Start) {
		return nil
	}

	log := v.chains[base.Timeline].Needs(base, head, until)
	for i, n := range log {
		if i+1 < len(log) {
			n.Referenced = v.Objects[log[i+1].Name].Modified
		}
		if err := visit(n); err != nil {
			return err
		}

		index, ok := v.Objects[v.pool.Index(n.Segment.IndexName())]
		if !ok || !base.Files {
			continue
		}
		ids, err := v.readIndex(ctx, index)
		if err != nil && !lostIndex(err) { // a restore finds the files without it, and expiry spares them
			return err
		}
		if err := v.visitPooled(ids, n.Segment, v.Objects[n.Name].Modified, visit); err != nil {
			return err
		}
	}
	return nil
}

// Reach returns the last moment that is restored from a backup rather than from the next one.
func (v *Survey) Reach(b backupfile.File) int64 {
	base, _ := v.BaseOf(b.Name)
	for _, next := range v.Bases {
		if next.Timeline == base.Timeline && next.From > base.From {
			return next.From
		}
	}
	return EndOfLog
}

func lostIndex(err error) bool { return fault.Is(err, fault.NotFound) || errors.Is(err, errBadIndex) }

// visitShared visits a full backup's index and the files that it lists.
func (v *Survey) visitShared(ctx context.Context, b backupfile.File, visit func(Need) error) (err error) {
	need := Need{Name: v.pool.Index(b.Name), Role: PoolIndex}
	index, listed := v.Objects[need.Name]
	if !listed {
		need.Lost = v.pools[b.Name] == v.pool
		if v.pools[b.Name] == "" && !v.owner.Foreign(b) { // it may have been renamed
			need.Lost, err = Deduplicated(ctx, v.store, b.Name)
		}
		if !need.Lost {
			return err
		}
	}
	if need.Lost || v.Settled[need.Name] {
		return visit(need)
	}

	ids, err := v.readIndex(ctx, index)
	switch receipt, recorded := v.Receipt(b); {
	case lostIndex(err):
		need.Lost, err = true, nil
	case err != nil:
	case recorded:
		need.Lost = receipt.IndexSum != IndexSum(ids)
	case len(ids) == 0:
		need.Lost, err = Deduplicated(ctx, v.store, b.Name)
	}
	if err == nil {
		err = visit(need)
	}
	if err != nil || need.Lost {
		return err
	}
	return v.visitPooled(ids, Segment{}, b.Written, visit)
}

func (v *Survey) visitPooled(ids []string, of Segment, referenced time.Time, visit func(Need) error) error {
	for _, id := range ids {
		name, role := v.pool.Object(id), UploadedFile
		if strings.HasSuffix(id, SSTableSuffix) {
			role = SSTable
		}
		_, listed := v.Objects[name]
		if err := visit(Need{Name: name, Role: role, Lost: !listed, Segment: of, Referenced: referenced}); err != nil {
			return err
		}
	}
	return nil
}

// Needs is the part of Survey.Needs that a restore replays: the segments from a base backup to a moment, in order. If
// a segment or the head is lost, that is the last element.
func (c Chain) Needs(b Base, h Head, until int64) (all []Need) {
	var last Segment
	gap := func(sequence uint64) []Need {
		name := fmt.Sprintf("%s/%010d-*.seg", b.Timeline.Dir(), sequence)
		return append(all, Need{Name: name, Role: LogSegment, Lost: true, Before: last})
	}

	for _, g := range c.From(b) {
		switch {
		case last.Sequence == 0 && !b.Cut.Covers(g.Start):
			return gap(g.Sequence - 1)
		case last.Sequence != 0 && g.Previous != last.ID:
			return gap(last.Sequence + 1)
		case g.After >= until:
			return all
		}
		all = append(all, Need{Name: g.Name(), Role: LogSegment, Segment: g, Before: last})
		last = g
	}

	switch {
	case h.Written.IsZero():
		return append(all, Need{Name: b.Timeline.HeadName(), Role: LogHead, Lost: true, Before: last})
	case last.Sequence < h.Sequence:
		return gap(last.Sequence + 1)
	}
	return all
}

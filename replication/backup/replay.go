package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/storage/backupstore"
)

// Replay says whether the archived log is applied to a backup.
type Replay int

// The replay modes.
const (
	NoReplay          Replay = iota
	ReplayIfPresent          // unless the store has nothing of the backup's timeline
	ReplayIfContinued        // unless the backup names no timeline
	ReplayRequired

	replayRevocations // restore only the full backup, but read the archived log for revocations if it is there
)

// LogReport describes the replay of the archived log.
type LogReport struct {
	From     time.Time `json:"from"`  // earliest time that can be restored from this backup
	Until    time.Time `json:"until"` // time up to which the archived log was applied
	Segments int       `json:"segments"`
	// RevocationsOnly is true if the log was not replayed, but only searched for later revocations.
	RevocationsOnly bool `json:"-"`
	// Estimated is true if no log indexes (restore point) were recorded for the requested second. The records to apply
	// were then chosen by their entries' timestamps.
	Estimated bool `json:"estimated,omitempty"`
	// Lacks is the object for want of which the restore ends before the archived log does, as in a copy of a repository
	// in use. Archived is then the end of that log.
	Lacks    string    `json:"lacks,omitempty"`
	Archived time.Time `json:"archived,omitzero"`

	Undone      []Undone  `json:"undone,omitempty"`  // the later revocations
	Changes     []Undone  `json:"changes,omitempty"` // every later change, by its audit entry or log entry
	UndoneUntil time.Time `json:"undone_until"`      // end of the period that both lists cover; later changes are unknown
	Problem     string    `json:"problem,omitempty"` // error that stopped the reading of records after the restored time, so the lists may be incomplete
}

// Undone is a change, such as a revocation, that was made after the restored time. Unless the restore has repeated it,
// an administrator may need to.
type Undone struct {
	Time     time.Time `json:"time"`
	Subject  string    `json:"subject"`
	Change   string    `json:"change"`
	Repeated bool      `json:"repeated,omitempty"`
	By       string    `json:"by,omitempty"` // who made the change; empty for a revocation and for a total
}

func replayFault(text string) error { return fault.New(fault.BadRequest, "backup.replay", "", text) }

// planReplay finds the archived log that follows the backup. It fails if that log does not cover in.Until, so that a
// wrong time is rejected before the backup is unpacked.
func (b *unpacked) planReplay(ctx context.Context, in Input) error {
	c := b.m.Continued
	if in.Replay == NoReplay {
		return nil
	}
	if c != nil && in.pool() != nil && b.m.Messages != nil {
		chain, err := openChain(ctx, in.pool(), b.key, c.Timeline)
		if err != nil && in.Replay != replayRevocations {
			return err
		}
		if err == nil && (len(chain.chain) > 0 || !chain.head.Written.IsZero()) && !c.Expired(ctx, in.pool(), chain.chain) {
			b.chain = chain.from(c.Base)
		}
	}
	baseOnly := "; without --until, the file " + in.Path + " restores only the full backup of " + moment(b.m.Created)
	switch {
	case b.chain == nil && (in.Replay == ReplayRequired || in.Replay == ReplayIfContinued && c != nil):
		return replayFault("no archived log for this backup is in the directory " + backupstore.LogDir + " next to it" + baseOnly)
	case b.chain == nil, in.Until.IsZero():
	case in.Until.Unix() < c.From:
		return replayFault("the first restorable moment of this backup is " + moment(time.Unix(c.From, 0)) + "; use an earlier backup")
	case b.chain.head.Written.IsZero():
	case b.chain.head.Point.From < c.From:
		return replayFault("no log was archived after this backup" + baseOnly)
	case b.chain.head.Point.From < in.Until.Unix():
		return replayFault(endsEarly(in.Until, b.chain.head.Point.Time()).Error())
	}
	return nil
}

func endsEarly(target, until time.Time) error {
	return &brokenChain{"the archived log ends before " + moment(target), until}
}

// target decides which archived records to apply in order to restore a requested time. It uses the nearest restore
// points (recorded log indexes) before and after that time, t.floor and t.ceiling.
//
// Records up to t.floor are applied, and records after t.ceiling are not. Records in between are chosen by their
// entries' timestamps. Both points are equal if one was recorded at exactly the requested time.
type target struct {
	until          time.Time
	floor, ceiling backupstore.Point
	passed         bool // true once a restore point after the requested time was seen, so the floor field is final
	bounded        bool // true once a restore point at or after the requested time was seen, so the ceiling field is final
}

func (t *target) observe(points []backupstore.Point) {
	for _, p := range points {
		if t.bounded {
			return
		}
		if t.passed = t.passed || p.To > t.until.Unix(); !t.passed && p.Cut.Covers(t.floor.Cut) {
			t.floor = p
		}
		t.ceiling, t.bounded = p, p.From >= t.until.Unix()
	}
}

func (t *target) includes(log int, index uint64, record []byte) (bool, error) {
	switch {
	case index <= t.floor.Cut[log]:
		return true, nil
	case index > t.ceiling.Cut[log] || proposedAt(record).After(t.until):
		return false, nil
	case dependent(record):
		return false, replayFault(fmt.Sprintf("no node recorded a restore point at %s, and a change to both logs was in progress; the nearest restorable moments are %s and %s",
			moment(t.until), moment(proposedAt(record).Add(-time.Nanosecond)), moment(time.Unix(t.ceiling.To, 0))))
	}
	return true, nil
}

// replayer applies the archived log to the state machines unpacked from a backup.
type replayer struct {
	*unpacked
	machines Machines
	target   target
	states   [2]*replayState
	report   LogReport
	files    *poolReader // checks each segment's uploaded files; if nil, only files that exist at the restored time are read, after the replay

	restored *fsm.View     // the control log's state at the requested time; nil until the replay passes that time
	later    *laterChanges // of the records after that time
	reached  bool          // all segments up to the requested time are applied
}

// replay applies the archived log to the unpacked state machines and updates their manifest. The result is the state at
// in.Until, or at the archive's end if in.Until is zero.
func (b *unpacked) replay(ctx context.Context, in Input, machines Machines, allFiles bool) (err error) {
	if b.chain == nil {
		return nil
	}
	base := b.m.Continued.Base
	r := &replayer{unpacked: b, machines: machines, report: LogReport{From: time.Unix(base.From, 0).UTC()},
		target: target{until: in.Until.Truncate(time.Second), floor: backupstore.Point{Cut: base.Cut}}}
	if last := b.chain.head.Point; in.Replay == replayRevocations {
		r.target, r.reached = target{bounded: true}, true
		r.report.RevocationsOnly = true
	} else if in.Until.IsZero() {
		r.target = target{until: last.Time(), floor: last, ceiling: last, bounded: true}
		if err := r.allowForCopy(ctx, in); err != nil {
			return readFault(in.Path, err)
		}
	}
	if b.omitted = map[string]bool{}; allFiles {
		r.files = new(b.poolReader(in))
	}
	defer r.close()
	for i, open := range []OpenMachine{machines.Control, machines.Message}[:len(b.m.parts())] {
		if r.states[i], err = openReplayState(b.dirs.of(&b.m.Manifest)[i], open, b.m.parts()[i]); err != nil {
			return err
		}
	}
	r.later = watchLaterChanges(r.states[controlLog].machine, machines, b.repeats)
	err = r.run(ctx, in.Until.IsZero() && r.report.Lacks == "")
	if broken, ok := errors.AsType[*brokenChain](err); ok {
		return &partialDamage{error: broken.Unwrap(), until: broken.until}
	} else if err != nil {
		return readFault(in.Path, err)
	}
	r.report.Until = later(r.target.until.UTC(), b.m.Created)
	r.report.UndoneUntil, r.report.Estimated = later(b.chain.until, r.report.Until), !r.target.floor.Cut.Covers(r.target.ceiling.Cut)
	r.report.Undone, r.report.Changes = r.later.summary, r.later.undone.finish()
	b.revocations = r.later.revocations
	b.replayed = &r.report
	for _, s := range r.states[:len(b.m.parts())] {
		err = errors.Join(err, s.save())
	}
	return err
}

// allowForCopy moves the target of a restore back to the last complete second. A verification stays strict: its
// caller can still repeat the copy.
func (r *replayer) allowForCopy(ctx context.Context, in Input) error {
	if !r.restoring() {
		return nil
	}
	end, lacks, err := r.chain.endOfCopy(ctx, r.pooled() && !in.AllowMissing)
	if lostObject(err) { // the replay names the segment
		return nil
	} else if lacks == "" {
		return err
	}

	if r.chain.head.Point.Time().Sub(later(end.Time(), time.Unix(r.chain.base.From, 0))) > longestCopy {
		return nil // the replay reports what is missing
	}

	r.report.Lacks, r.report.Archived = lacks, r.chain.head.Point.Time()
	r.target = target{until: end.Time(), floor: end, ceiling: end, bounded: true}
	r.reached = end.From == 0 // only the full backup is complete
	return nil
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (r *replayer) close() {
	if r.restored != nil {
		_ = r.restored.Close()
	}
	for _, s := range r.states {
		if s != nil {
			s.close()
		}
	}
}

// run processes all archive segments after the backup. Segments after the requested time serve only to find the later
// changes, so a failure to read them only shortens that list. If toEnd is true, every segment is required.
func (r *replayer) run(ctx context.Context, toEnd bool) error {
	for {
		s, err := r.chain.next(ctx)
		if s != nil {
			err = r.applySegment(s)
		}
		switch {
		case err != nil && r.reached && ctx.Err() == nil:
			r.report.Problem = fault.Explain(err)
			return nil
		case s == nil && err == nil && !r.reached && !toEnd:
			return endsEarly(r.target.until, r.chain.until)
		case s == nil || err != nil:
			return err
		case r.reached:
			continue
		}
		if err := r.noteFiles(ctx, s); err != nil {
			return err
		}
		r.report.Segments++
		r.reached = !toEnd && r.target.bounded && s.End.Covers(r.target.ceiling.Cut)
	}
}

func (r *replayer) applySegment(s *segment) error {
	r.target.observe(s.Points)
	for i, records := range s.records {
		for n, record := range records {
			if err := r.apply(i, r.chain.last.Start[i]+1+uint64(n), record); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *replayer) noteFiles(ctx context.Context, s *segment) error {
	if !r.pooled() {
		return nil
	}
	for _, id := range s.Omitted {
		r.omitted[id] = true
	}
	for _, id := range s.Stored {
		delete(r.omitted, id)
	}
	if r.files == nil {
		return nil
	}

	for _, id := range s.Stored {
		if err := r.files.authenticate(ctx, id); lostObject(err) {
			problem := textChainLost.Text(PoolOf(r.key).Object(id))
			return filesDamage(replayFault("the uploaded file " + problem + "; muster restore --allow-missing-files restores everything else"))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// apply applies one archived record. Before a log's first record after the requested time, it saves that log's state as
// the result. Later records of the control log are still applied, but only to find the later changes.
func (r *replayer) apply(log int, index uint64, record []byte) error {
	s := r.states[log]
	if anchor := r.m.Continued.Anchors[log]; index == anchor.Index && anchorOf(r.key, index, record) != anchor {
		return &brokenChain{defect: "the archived log belongs to another history of this cluster"}
	}
	if s == nil || index <= s.machine.Applied() {
		return nil
	}
	if !s.saved {
		included, err := r.target.includes(log, index, record)
		if err == nil && !included {
			if err = s.save(); err == nil && log == controlLog {
				r.restored, err = s.machine.View()
			}
		}
		if err != nil {
			return err
		}
	}
	if s.saved && log == messageLog {
		return nil
	}

	results, err := s.apply(index, record)
	if err == nil && s.saved {
		err = r.later.observe(r.restored, entriesOf(record), results)
	}
	return err
}

package backup

import (
	"context"
	"slices"
	"time"

	"muster/fsm/fsmpb"
	"muster/internal/fault"
	"muster/internal/storage/backupstore"
	"muster/log"
	"muster/replication"
)

const (
	maxPoints     = 2 * 24 * 60 * 60 // maximum restore points buffered while the backup store is unreachable (two days' worth, 5 MiB)
	pointAttempts = 10               // maximum attempts to read mutually consistent commit indexes of the two logs
	quorumTimeout = 5 * time.Second  // timeout for reading both logs' commit indexes, and for waiting until this node has applied them
)

// dependentKinds lists the entry types that act on or confirm a change committed in the other Raft log. A restore must
// not include such an entry without that change.
var dependentKinds = []log.Kind{
	log.MessageVersion, log.MessageRename, log.MessagePurge, log.MessageEndHold, log.MessageFence,
	log.UserRenamed, log.UserPurged, log.UserDepart, log.UserAdmit, log.MoveUpdate, log.ComplianceHold, log.ComplianceFact, log.TimeRepair,
}

// entriesOf decodes a record's entries, and returns none if the record is malformed. The error can be ignored here,
// because applying such a record halts the replay.
func entriesOf(record []byte) []*log.Entry {
	entries, _ := log.Decode(record)
	return entries
}

// dependent reports whether a record has one of the dependentKinds, also inside a compare-and-swap entry.
func dependent(record []byte) bool {
	return slices.ContainsFunc(entriesOf(record), func(e *log.Entry) bool {
		if e.Kind != log.ChangeIf {
			return slices.Contains(dependentKinds, e.Kind)
		}
		var wrapped fsmpb.If
		return e.Unmarshal(&wrapped) == nil && dependent(wrapped.Changes)
	})
}

// proposedAt returns the latest timestamp among a record's entries. Each timestamp comes from the clock of the node
// that proposed the entry.
func proposedAt(record []byte) (at time.Time) {
	for _, e := range entriesOf(record) {
		if e.Time.After(at) {
			at = e.Time
		}
	}
	return at
}

// MarkPoint records a restore point: the current time with the commit indexes of both logs. Call it at the start of
// each second. Both logs must have a quorum.
func (a *Archiver) MarkPoint(ctx context.Context) error {
	_, err := a.markPoint(ctx)
	return err
}

func (a *Archiver) markPoint(ctx context.Context) (p backupstore.Point, err error) {
	a.marking <- struct{}{}
	defer func() { <-a.marking }()
	from, err := a.now()
	if err != nil {
		return p, err
	}
	if p.Cut, err = a.consistentCut(ctx); err != nil {
		return p, err
	}
	to, err := a.now()
	if err != nil {
		return p, err
	}
	p.From, p.To = from.Unix(), to.Unix()
	a.points = append(a.points[max(0, len(a.points)+1-maxPoints):], p)
	return p, nil
}

// consistentCut returns a commit index for each log, such that no included record depends on an excluded record of the
// other log.
//
// It reads the control log's index, then the message log's, then the control log's again. The second control index
// covers everything that the included message records depend on. But a control record between the two readings may
// depend on a later message record (see dependentKinds). In that case consistentCut tries again.
func (a *Archiver) consistentCut(ctx context.Context) (cut backupstore.Cut, err error) {
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	control := a.logs[controlLog]
	if cut[controlLog], err = control.ReadIndex(ctx); err != nil {
		return cut, err
	}
	for range pointAttempts {
		before, consistent := cut[controlLog], true
		for _, i := range []int{messageLog, controlLog} {
			if cut[i], err = a.logs[i].ReadIndex(ctx); err != nil {
				return cut, err
			}
		}
		if err := control.WaitIndex(ctx, cut[controlLog]); err != nil {
			return cut, err
		}
		err = control.ReadCommitted(before+1, cut[controlLog], func(r replication.Record) bool {
			consistent = !dependent(r.Data)
			return consistent
		})
		if err != nil || consistent {
			return cut, err
		}
	}
	return cut, fault.New(fault.Unavailable, "backup.archive", "", "no consistent restore point was found during a bulk change, such as an import; log archiving tries again")
}

// pendingPoints returns the oldest restore points that still need archiving: at most segmentPoints, and none beyond the
// log indexes in upTo. It first discards the buffered points that are not newer than the given archived point.
func (a *Archiver) pendingPoints(archived backupstore.Point, upTo backupstore.Cut) (points []backupstore.Point) {
	a.marking <- struct{}{}
	defer func() { <-a.marking }()
	a.points = slices.DeleteFunc(a.points, func(p backupstore.Point) bool {
		return !p.Cut.Covers(archived.Cut) || p.Cut == archived.Cut && p.From <= archived.From
	})
	for _, p := range a.points[:min(len(a.points), segmentPoints)] {
		if upTo.Covers(p.Cut) {
			points = append(points, p)
		}
	}
	return points
}

package state

import (
	"slices"
	"time"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/fsm/user"
)

var (
	releaseAhead   = fsm.RedateObstacle("hold-release", "the release of a legal hold is dated in the future")
	recordingAhead = fsm.RedateObstacle("recording", "a change of compliance.enabled is dated in the future")
)

// EachPostdated calls fn for the records that are dated after now, in order of position, until it returns false.
func EachPostdated(r fsm.Reader, now time.Time, fn func(*Record) bool) {
	eachIndexed(r, index.Range(r, "").From(Position{Time: now.Add(time.Microsecond)}.key("")), fn)
}

// Redate changes a record's time. The module of the message archive calls it, so that a record keeps the time of its message.
func Redate(tx *fsm.Tx, r *Record, to time.Time) {
	pb := Records.Value(tx, r.Number)
	pb.Time = to.UnixMicro()
	Records.Put(tx, r.Number, pb)
	for _, s := range r.subjects() {
		index.Delete(tx, r.Position().key(s))
		index.Add(tx, Position{to, r.Number}.key(s))
	}
}

// redate restarts the grace periods and ends the memberships that are dated in the future.
func redate(tx *fsm.Tx, now time.Time) (bool, error) {
	gapAhead := func(g Gap) bool { return g.Start.After(now) || g.End.After(now) }
	switch {
	case renamedAfter(tx, now):
		return false, tx.CannotRedate(user.HolderChangeAhead)
	case released.Range(tx).Any(func(h *compliancepb.Hold) bool { return h.Time > now.UnixNano() }): // it would cover a new hold of that name
		return false, tx.CannotRedate(releaseAhead)
	case slices.ContainsFunc(Gaps(tx, RecordingOff), gapAhead): // it would hide the next gaps
		return false, tx.CannotRedate(recordingAhead)
	}
	LimitTable.Range(tx).Update(tx, func(l *compliancepb.Limit) bool { return fsm.Lower(now.UnixNano(), &l.Since) })
	for key, was := range members.All(tx) {
		m := was
		for _, t := range []*time.Time{&m.Until, &m.From, &m.Since} {
			if t.After(now) && !t.Equal(never) {
				*t = now
			}
		}
		if m != was {
			members.Put(tx, key, m)
		}
	}
	return false, nil
}

func renamedAfter(r fsm.Reader, now time.Time) bool {
	for key, old := range formerNames.All(r) {
		if old != "" && renames.DecodeKey(key).Time > now.UnixNano() {
			return true
		}
	}
	return false
}

package state

import (
	"encoding/binary"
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
	all := fsm.Prefix("")
	r.Scan(index, all, slices.Concat(all, Position{Time: now.Add(time.Microsecond)}.key()), func(k, _ []byte) bool {
		record, ok := Get(r, binary.BigEndian.Uint64(k[len(k)-8:]))
		return !ok || fn(&record)
	})
}

// Redate changes a record's time. The module of the message archive calls it, so that a record keeps the time of its message.
func Redate(tx *fsm.Tx, r *Record, to time.Time) {
	var pb compliancepb.Record
	fsm.Load(tx, Records, numberKey(r.Number), &pb)
	pb.Time = to.UnixMicro()
	tx.Save(Records, numberKey(r.Number), &pb)
	for _, s := range r.subjects() {
		tx.Delete(index, append(fsm.Prefix(s), r.Position().key()...))
		tx.Put(index, append(fsm.Prefix(s), Position{to, r.Number}.key()...), nil)
	}
}

// redate restarts the grace periods and ends the memberships that are dated in the future.
func redate(tx *fsm.Tx, now time.Time) (bool, error) {
	gapAhead := func(g Gap) bool { return g.Start.After(now) || g.End.After(now) }
	switch {
	case renamedAfter(tx, now):
		return false, tx.CannotRedate(user.HolderChangeAhead)
	case fsm.AnyRow(tx, released, func(h *compliancepb.Hold) bool { return h.Time > now.UnixNano() }): // it would cover a new hold of that name
		return false, tx.CannotRedate(releaseAhead)
	case slices.ContainsFunc(Gaps(tx, RecordingOff), gapAhead): // it would hide the next gaps
		return false, tx.CannotRedate(recordingAhead)
	}
	fsm.UpdateRows(tx, LimitTable, func(l *compliancepb.Limit) bool { return fsm.Lower(now.UnixNano(), &l.Since) })
	tx.Scan(members, nil, nil, func(k, v []byte) bool {
		key := fsm.SplitKey(k)
		was := memberOf(key[1], v)
		m := was
		for _, t := range []*time.Time{&m.Until, &m.From, &m.Since} {
			if t.After(now) && !t.Equal(never) {
				*t = now
			}
		}
		if m != was {
			m.save(tx, key[0])
		}
		return true
	})
	return false, nil
}

func renamedAfter(r fsm.Reader, now time.Time) (found bool) {
	r.Scan(formerNames, nil, nil, func(k, old []byte) bool {
		found = len(old) > 0 && int64(binary.BigEndian.Uint64(k[len(k)-8:])) > now.UnixNano()
		return !found
	})
	return found
}

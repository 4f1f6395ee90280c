package state

import (
	"slices"
	"time"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/log"
)

// ExtendedSince is the cluster version that introduces stored gaps, and the record types from History on.
const ExtendedSince log.ClusterVersion = 6

// maxGaps is the number of stored gaps of one kind. Beyond it, the two oldest become one.
const maxGaps = 1000

// GapTable has the stored gaps.
var GapTable = fsm.NewTable[gapKey, *compliancepb.Gap]("compliance.gaps", fsm.Impersonal).Since(ExtendedSince)

type gapKey struct {
	Kind  string
	Start int64
}

// GapKind says why records are missing. The values are stored.
type GapKind string

// The kinds.
const (
	RecordingOff        GapKind = "recording-off"
	AcceptedLoss        GapKind = "accepted-loss"
	RecordingFailed     GapKind = "recording-failed"
	RecordsExpired      GapKind = "expired"
	ClusterRestored     GapKind = "restored"
	RestoreUnverified   GapKind = "restored-unverified"
	RolledBack          GapKind = "rolled-back"
	TextUnindexed       GapKind = "text-unindexed"
	HistoryUnrecorded   GapKind = "history-unrecorded"
	DatabaseUnreachable GapKind = "database-unreachable"
	DatabaseRemoved     GapKind = "database-removed"
	RoomsUnreachable    GapKind = "rooms-unreachable"
)

// Gap is a time range in which the record is known to be incomplete.
type Gap struct {
	Kind       GapKind
	Start, End time.Time // zero: unbounded
}

// Affects reports whether a query's result may be incomplete because of the gap.
func (g Gap) Affects(q *Query) bool {
	switch {
	case g.Kind == TextUnindexed && len(q.Words) == 0,
		g.Kind == HistoryUnrecorded && (len(q.Participant) == 0 || !q.WantsBroadcasts()):
		return false
	}
	return (g.End.IsZero() || !g.End.Before(q.Start)) && (q.End.IsZero() || g.Start.Before(q.End))
}

// GapEntry stores a gap, or ends or extends the one with the same kind and start. Faults: BadRequest.
func GapEntry(g Gap) *log.Entry {
	nanoseconds := func(t time.Time) int64 {
		if t.IsZero() {
			return 0
		}
		return max(t.UnixNano(), 1)
	}
	return log.New(log.ComplianceGap, &compliancepb.Gap{Kind: string(g.Kind), Start: nanoseconds(g.Start), End: nanoseconds(g.End)})
}

// Gaps returns the stored gaps of a kind, oldest first.
func Gaps(control fsm.Reader, kind GapKind) (all []Gap) {
	for g := range GapTable.Values(control, string(kind)) {
		all = append(all, Gap{kind, timeOf(g.Start), timeOf(g.End)})
	}
	return all
}

func putGap(tx *fsm.Tx, body *compliancepb.Gap) error {
	switch GapKind(body.Kind) {
	case RecordingOff, AcceptedLoss, RecordingFailed, RecordsExpired, RolledBack:
	default:
		return fault.New(fault.BadRequest, "compliance.gap", "", "this kind of gap is not stored")
	}
	key := gapKey{body.Kind, body.Start}
	GapTable.Put(tx, key, &compliancepb.Gap{Kind: body.Kind, Start: body.Start, End: max(body.End, GapTable.Value(tx, key).End)})
	if keys := slices.Collect(GapTable.Keys(tx, body.Kind)); len(keys) > maxGaps {
		first := GapTable.Value(tx, keys[0])
		first.End = max(first.End, GapTable.Value(tx, keys[1]).End)
		GapTable.Put(tx, keys[0], first)
		GapTable.Delete(tx, keys[1])
	}
	return nil
}

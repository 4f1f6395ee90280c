package compliance

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/admin/complianceapi"
	"muster/internal/phrase"
	"muster/router"
)

const (
	installation = 24 * time.Hour   // after creating a cluster, in which switching recording on leaves no gap unless there are messages
	gapsEvery    = 10 * time.Second // between two looks for gaps to store
)

var (
	textGaps = phrase.New("compliance.gaps", "Incomplete: the time range includes periods for which compliance records are known to be missing.")

	gapReasons = map[state.GapKind]phrase.Phrase{
		state.RecordingOff:        phrase.New("compliance.gap-off", "Recording was off. Only users and rooms under a legal hold were recorded."),
		state.AcceptedLoss:        phrase.New("compliance.gap-loss", "The external database lost records, and an administrator accepted the loss."),
		state.RecordingFailed:     phrase.New("compliance.gap-failed", "A node could not record some room joins, leaves, downloads or blocked messages."),
		state.RecordsExpired:      phrase.New("compliance.gap-expired", "Records past their retention period are deleted, unless a legal hold covers them."),
		state.ClusterRestored:     phrase.New("compliance.gap-restored", "The cluster was restored from a backup that lacks these records."),
		state.RestoreUnverified:   phrase.New("compliance.gap-unverified", "The cluster was restored from an earlier backup. Recording gaps and user renames in this time are unknown, and records that had not reached the external database are lost. Also search for any other JID that a participant had."),
		state.RolledBack:          phrase.New("compliance.gap-rolled-back", "The cluster was rolled back to an earlier state, such as VM snapshots. Recording gaps and user renames in this time are unknown, and records that had not reached the external database are lost. Also search for any other JID that a participant had."),
		state.TextUnindexed:       phrase.New("compliance.gap-unindexed", "The external database is reindexing records that an earlier release exported. Until it has finished, a text search can miss text in XML attributes and words that contain formatting. Search again later, or without text."),
		state.HistoryUnrecorded:   phrase.New("compliance.gap-history", "Before cluster version 6, it was not recorded who retrieved a room's history. Room messages that the participant read only as history are missing. Search by room to include them."),
		state.DatabaseUnreachable: phrase.New("compliance.gap-unreachable", "The external database could not be searched."),
		state.DatabaseRemoved:     phrase.New("compliance.gap-removed", "Records were moved to an external database that is no longer configured."),
		state.RoomsUnreachable:    phrase.New("compliance.gap-rooms", "A node did not respond, so the results may lack messages that the user received in rooms joined long ago. Try again."),
	}
)

// gaps is a list, oldest first.
type gaps []state.Gap

// storedGaps are those that only a change of the settings or of state.GapTable changes.
type storedGaps struct{ off, accepted, others []state.Gap }

func readGaps(control fsm.Reader) storedGaps {
	return storedGaps{offPeriods(control), state.Gaps(control, state.AcceptedLoss),
		slices.Concat(state.Gaps(control, state.RecordingFailed), state.Gaps(control, state.RolledBack))}
}

// forgetGaps has the next search read the stored gaps again.
func (f *Feature) forgetGaps() {
	read := sync.OnceValue(func() storedGaps { return readGaps(f.r.State()) })
	f.storedGaps.Store(&read)
}

// knownGaps asks the external store for its gaps too, if it answers quickly. A download fails while it is unreachable.
func (f *Feature) knownGaps(ctx context.Context) gaps {
	s, page := f.source(), state.Page{}
	if s.external != nil {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		page, _ = s.external.Search(ctx, state.Query{Reverse: true, Max: 1})
	}
	return gapsOf(f.r.State(), s, page.Gaps...)
}

// gapsOf returns the known gaps. reported are those that reading has revealed, or zero.
func gapsOf(control fsm.Reader, s source, reported ...state.Gap) gaps {
	var stored storedGaps
	if s.storedGaps != nil {
		stored = s.storedGaps()
	} else {
		stored = readGaps(control)
	}
	off, accepted := stored.off, stored.accepted
	expired := expiredGap(control, off, time.Now())
	if len(off) > 0 && wasInstallation(control, s.messages, off[0]) {
		off = off[1:]
	}
	all := slices.Concat(off, accepted, expired, stored.others, restoreGaps(control, s))
	if info, _ := cluster.Get(control); !info.Upgraded.IsZero() {
		all = append(all, state.Gap{Kind: state.HistoryUnrecorded, End: info.Upgraded})
	}
	for _, g := range reported {
		if g.Kind == state.RoomsUnreachable && len(expired) == 0 {
			continue // no join has expired
		}
		if g.Kind != "" && !slices.Contains(all, g) && (g.Kind != state.AcceptedLoss || len(accepted) == 0) { // a stored gap is more exact
			all = append(all, g)
		}
	}
	if s.partial() && !slices.ContainsFunc(all, func(g state.Gap) bool { return g.Kind == state.DatabaseUnreachable }) {
		all = append(all, s.movedGap(state.DatabaseRemoved))
	}
	slices.SortStableFunc(all, func(a, b state.Gap) int { return a.Start.Compare(b.Start) })
	return all
}

// within returns the gaps that affect a query.
func (all gaps) within(q *state.Query) (lines []complianceapi.GapLine) {
	for _, g := range all {
		if g.Affects(q) {
			lines = append(lines, complianceapi.GapLine{Kind: string(g.Kind), Since: g.Start.UTC(), Until: g.End.UTC(), Reason: gapReasons[g.Kind].Text()})
		}
	}
	return lines
}

// movedGap returns the time range of the records that only the external store has.
func (s source) movedGap(kind state.GapKind) state.Gap {
	g := state.Gap{Kind: kind}
	state.Each(s.messages, state.ExportCursor(s.messages).Dropped, func(r *state.Record) bool {
		if !r.Preserved {
			g.End = r.Time
		}
		return r.Preserved
	})
	return g
}

// offPeriods returns when recording was off: the stored gaps, continued from the settings history.
func offPeriods(control fsm.Reader) []state.Gap {
	all, known := state.Gaps(control, state.RecordingOff), time.Time{}
	if n := len(all) - 1; n >= 0 {
		if known = all[n].End; known.IsZero() {
			known = all[n].Start
		}
	}
	isOn := func(value *string) bool { return value != nil && *value == "true" }
	for _, c := range slices.Backward(config.History(control)) {
		switch n := len(all) - 1; {
		case c.Name != "compliance.enabled" || !c.Time.After(known) || isOn(c.Before) == isOn(c.After):
		case isOn(c.Before):
			all = append(all, state.Gap{Kind: state.RecordingOff, Start: c.Time.UTC()})
		case n >= 0 && all[n].End.IsZero():
			all[n].End = c.Time.UTC()
		default: // the history no longer has the start
			all = append(all, state.Gap{Kind: state.RecordingOff, Start: known, End: c.Time.UTC()})
		}
	}
	if n := len(all) - 1; !state.Enabled.Get(control, 0) && (n < 0 || !all[n].End.IsZero()) {
		all = append(all, state.Gap{Kind: state.RecordingOff})
		if n >= 0 {
			all[n+1].Start = all[n].End
		}
	}
	return all
}

// wasInstallation reports whether a period without recording is known to have ended before the cluster was used.
// Only a message log that has run since then, under ExtendedSince or later, knows of every message that it has deleted.
func wasInstallation(control, messages fsm.Reader, g state.Gap) bool {
	info, _ := cluster.Get(control)
	if !info.Upgraded.IsZero() || len(restore.Get(control).Sources) > 0 ||
		!g.Start.IsZero() || g.End.IsZero() || g.End.Sub(info.Created) >= installation {
		return false
	}
	earliest, used := message.Earliest(messages)
	return !used || !earliest.Before(g.End)
}

// expiredGap returns the time range that the shortest present or former retention period has passed, if it has records.
func expiredGap(control fsm.Reader, off []state.Gap, now time.Time) []state.Gap {
	var horizon, began time.Time
	guard := state.NewGuard(control, nil, now)
	if shortest, expires := guard.Shortest(); expires {
		horizon = guard.Now().Add(-shortest)
	}
	if stored := state.Gaps(control, state.RecordsExpired); len(stored) > 0 && stored[0].End.After(horizon) {
		horizon = stored[0].End
	}
	if info, _ := cluster.Get(control); len(restore.Get(control).Sources) == 0 {
		began = info.Created
	}
	if len(off) > 0 && off[0].Start.IsZero() && !off[0].End.IsZero() {
		began = off[0].End
	}
	if !horizon.After(began) {
		return nil
	}
	return []state.Gap{{Kind: state.RecordsExpired, End: horizon}}
}

// restoreGaps returns the time from each restored backup to its restore. An external store keeps the records of that time,
// but not its gaps and renames.
func restoreGaps(control fsm.Reader, s source) (all []state.Gap) {
	info := restore.Get(control)
	for i := 0; i < len(info.Sources); i++ {
		g := state.Gap{Kind: state.ClusterRestored, Start: info.Sources[i].Taken, End: info.Restored}
		if i+1 < len(info.Sources) {
			g.End = info.Sources[i+1].Taken // it was restored before that
		}
		if s.external != nil {
			g.Kind = state.RestoreUnverified
		} else if len(state.Search(s.messages, state.Query{End: g.Start.Add(time.Second), Max: 1}, 1).Records) == 0 {
			g.Start = time.Time{} // a backup without messages
		}
		all = append(all, g)
	}
	return all
}

// gapKeeping is the job that stores what the settings history and a longer retention period would forget.
func (f *Feature) gapKeeping() router.Job {
	var expired []state.Gap
	return router.Job{Name: "compliance-gaps", Every: gapsEvery, MaxRetry: gapsEvery, Delayed: true, Event: "compliance_maintenance_interrupted",
		Begin: func() func() { return func() { expired = nil } },
		Step: func(ctx context.Context) (_ bool, err error) {
			var unstored []state.Gap
			unstored, expired = unstoredGaps(f.r.State(), expired, time.Now())
			for _, g := range unstored {
				err = cmp.Or(f.r.Propose(ctx, state.GapEntry(g)), err)
			}
			return false, err
		}}
}

// unstoredGaps returns the gaps to store. expired is what retention has reached, for the next call: it is stored once a
// day, and when a longer period takes effect.
func unstoredGaps(control fsm.Reader, before []state.Gap, now time.Time) (all, expired []state.Gap) {
	off, stored := offPeriods(control), state.Gaps(control, state.RecordingOff)
	for _, g := range off {
		if g != (state.Gap{Kind: state.RecordingOff}) && !slices.Contains(stored, g) {
			all = append(all, g)
		}
	}
	expired, stored = expiredGap(control, off, now), state.Gaps(control, state.RecordsExpired)
	switch {
	case len(before) > 0 && (len(expired) == 0 || expired[0].End.Before(before[0].End)):
		reached := state.Gap{Kind: state.RecordsExpired, End: before[0].End.Add(gapsEvery)}
		return append(all, reached), before
	case len(expired) > 0 && (len(stored) == 0 || expired[0].End.Sub(stored[0].End) > 24*time.Hour):
		all = append(all, expired...)
	}
	return all, expired
}
